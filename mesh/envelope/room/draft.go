package room

import (
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// This file drafts the operations (signed changes) of a room's log. Each operation names as its
// parents the latest operations that its author knew. A draft has no issuer, nonce or time; the
// signer sets those.

// Create drafts the first operation of a room or group. Its issuer is the owner.
func Create(e Edit, group bool) (envelope.Op, error) {
	c := Change{Kind: envelope.OpCreate, Edit: e.tidy(), Group: group}
	if group && e.roomOnly() {
		return envelope.Op{}, errGroup
	}
	if err := c.check(); err != nil {
		return envelope.Op{}, err
	}
	body, err := c.encode(Hash{})
	return envelope.Op{Kind: c.Kind, Body: body}, err
}

var errGroup = refuse(ErrNotAllowed, "a group has neither moderators nor timers for all; make a room")

// Draft returns the operation with which the author makes a change, or an error if the change
// is not allowed.
func (r *Room) Draft(author identity.UserID, c Change) (envelope.Op, error) {
	c.Users = slices.Compact(slices.SortedFunc(slices.Values(c.Users), identity.UserID.Compare))
	c.Edit = c.Edit.tidy()
	if err := c.check(); err != nil {
		return envelope.Op{}, err
	}
	if err := r.permits(author, c); err != nil {
		return envelope.Op{}, err
	}
	return r.draft(c, r.seats[author].grant)
}

// Appoint drafts the operation with which a network admin makes a member the sole owner. Use it
// when the owner is lost, or when the room has two owners.
func (r *Room) Appoint(owner identity.UserID) (envelope.Op, error) {
	if r.Role(owner) == Outside {
		return envelope.Op{}, refuse(ErrNotMember, "the new owner")
	}
	return r.draft(Change{Kind: envelope.OpSetRole, Users: []identity.UserID{owner}, Role: Owner}, nil)
}

// A Petition is an operation from Appoint that waits for an admin's signature. The admin does
// not need the room's log.
type Petition struct {
	Title string // the room's original title
	Op    envelope.Op
}

// ReadPetition rebuilds the operation of Appoint from its parts, so that the admin cannot be
// tricked into signing anything else. firstOp is the room's first operation, which holds the
// title. The room's ID is that operation's hash, which authenticates the title.
func ReadPetition(network identity.NetworkID, firstOp []byte, owner identity.UserID, parents []Hash) (p Petition, err error) {
	s, err := envelope.ParseSignedOp(network, firstOp)
	if err != nil {
		return p, err
	}
	first, _, err := parseBody(s.Kind, s.Body)
	if err != nil {
		return p, err
	}
	if s.Kind != envelope.OpCreate || len(parents) == 0 || len(parents) > envelope.MaxOpParents {
		return p, malformed("a petition")
	}
	p = Petition{*first.Edit.Title, envelope.Op{Kind: envelope.OpSetRole, Conversation: Of(s), Parents: parents}}
	p.Op.Body, err = Change{Users: []identity.UserID{owner}, Role: Owner}.encode(Hash{})
	return p, err
}

// Appointed returns the user whom an admin's operation makes the owner.
func Appointed(s envelope.SignedOp) (identity.UserID, error) {
	o, err := newOp(s, Signer{Admin: true})
	if err != nil {
		return identity.UserID{}, err
	}
	return o.Users[0], nil
}

// maxOpWeight is the highest weight of an operation, its cost against the quotas.
const maxOpWeight = 6

// permits returns an error unless the author may make the change.
func (r *Room) permits(author identity.UserID, c Change) error {
	need, possible := c.needs(r.Group)
	switch {
	case c.Kind == envelope.OpCreate:
		return refuse(ErrNotAllowed, "the room is there already")
	case r.Role(author) == Outside:
		return refuse(ErrNotMember, "who makes the change")
	case r.Deleted && !c.idle():
		return ErrDeleted
	case c.Delete && r.Role(author) < Owner:
		return refuse(ErrNotAllowed, "only its owner deletes it for all")
	case !possible:
		return errGroup
	case r.Role(author) < need && need == Owner:
		return refuse(ErrNotAllowed, "only the owner hands a room over")
	case r.Role(author) < need:
		return refuse(ErrNotAllowed, "only moderators change a room")
	case r.userWeights[author]+maxOpWeight > userWeight:
		return errFlood
	case c.Kind == envelope.OpLeave && r.Role(author) == Owner:
		return refuse(ErrOwner, "leave")
	case c.handsOver() && c.Users[0] == author:
		return refuse(ErrNotAllowed, "name another member as the owner")
	}
	return r.permitsNamed(c)
}

// permitsNamed checks the change against each user that it names.
func (r *Room) permitsNamed(c Change) error {
	size := len(r.Members) + len(r.Over)
	for _, u := range c.Users {
		over := slices.ContainsFunc(r.Over, func(s Seat) bool { return s.User == u })
		switch role := r.Role(u); {
		case role == Owner && c.removes():
			return refuse(ErrOwner, "remove")
		case role != Outside, c.Kind == envelope.OpRemove && slices.Contains(r.Unsettled, u):
		case c.Kind == envelope.OpAdd && !over:
			size++
			if size > MaxMembers {
				return refuse(ErrFull, "at most %d", MaxMembers)
			}
		case !over || c.Kind == envelope.OpSetRole:
			return refuse(ErrNotMember, "one who is named")
		}
	}
	return nil
}

// draft builds an operation whose parents are the room's heads, the operations that have no
// descendants yet. The grant is the operation that gave the author its role. draft makes sure
// that the grant is an ancestor of the new operation.
func (r *Room) draft(c Change, grant *op) (envelope.Op, error) {
	if r.totalWeight+maxOpWeight > roomWeight {
		return envelope.Op{}, refuse(ErrWorn, "over %d operations", roomWeight)
	}
	parents := slices.Clone(r.heads[:min(len(r.heads), envelope.MaxOpParents)])
	var grantHash Hash
	if grant != nil {
		grantHash = grant.hash
		if !slices.ContainsFunc(parents, func(p *op) bool { return p == grant || p.follows(grant) }) {
			parents[len(parents)-1] = grant
		}
	}
	body, err := c.encode(grantHash)
	o := envelope.Op{Kind: c.Kind, Conversation: r.ID, Body: body}
	for _, p := range parents {
		o.Parents = append(o.Parents, p.hash)
	}
	return o, err
}
