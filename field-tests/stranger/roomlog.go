package stranger

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// This file keeps a room's log: the graph of signed operations that change its members and
// settings (ROOMS.md, "Terms" and "Which operations are taken"). It omits the weights that
// limit flooding, so a room can have any number of operations.

// A Signer is a public key that may sign operations: a user's device, or an admin.
type Signer struct {
	Key   [32]byte
	User  ID
	Admin bool
}

// A RoomLog holds the operations of one room. It and its argument types are exported for
// package compare, which checks it against the product.
type RoomLog struct {
	network []byte
	id      ID
	signers map[ID]Signer       // by device id
	taken   map[Hash]*operation // accepted operations
	waiting map[Hash]*operation // operations whose parents are missing
	group   bool                // the room is a group, whose members have equal rights
}

// NewRoomLog returns the empty log of a room.
func NewRoomLog(network [32]byte, room ID, signers []Signer) *RoomLog {
	l := &RoomLog{network: network[:], id: room, signers: map[ID]Signer{}, taken: map[Hash]*operation{}, waiting: map[Hash]*operation{}}
	for _, s := range signers {
		l.signers[ID(deviceID(s.Key[:]))] = s
	}
	return l
}

// Add verifies a signed operation and adds it to the log, or holds it until its parents arrive.
// An error's text begins with its failure class, such as "forged".
func (l *RoomLog) Add(raw []byte) error {
	o, err := parseOperation(l.network, raw)
	if err != nil {
		return err
	}
	if o.room() != l.id {
		return fmt.Errorf("%w: of another room", errMalformed)
	}
	var known bool
	o.by, known = l.signers[ID(o.Issuer)]
	if !known {
		return errUnknownSender
	}
	if !verify(o.by.Key[:], "epoch", o.signature, o.hash[:], o.root) {
		return fmt.Errorf("%w: signature", errForged)
	}
	if l.taken[o.hash] != nil {
		return nil
	}
	if !l.hasParents(o) {
		l.waiting[o.hash] = o
		return nil
	}
	return l.take(o)
}

func (l *RoomLog) hasParents(o *operation) bool {
	return !slices.ContainsFunc(o.Parents, func(p []byte) bool { return l.taken[Hash(p)] == nil })
}

// take adds an operation whose parents are present, and then those that waited for it.
func (l *RoomLog) take(o *operation) error {
	o.past = map[*operation]bool{}
	for _, h := range o.Parents {
		p := l.taken[Hash(h)]
		o.parents = append(o.parents, p)
		o.depth = max(o.depth, p.depth+1)
		o.past[p] = true
		maps.Copy(o.past, p.past)
	}
	if err := l.authorize(o); err != nil {
		return err
	}
	l.taken[o.hash] = o
	for h, w := range l.waiting {
		if l.hasParents(w) {
			delete(l.waiting, h)
			_ = l.take(w) // an invalid one is dropped; its Add call has already returned
		}
	}
	return nil
}

// authorize finds the role that o needs and o's grant, the earlier operation that gave the
// issuer a role. It checks that the grant suffices.
func (l *RoomLog) authorize(o *operation) error {
	if (o.Grant == nil) != (o.by.Admin || o.Kind == kindCreate) {
		return fmt.Errorf("%w: all name a grant but a create and an admin's operation", errMalformed)
	}
	if o.by.Admin {
		if !o.handsOver() {
			return fmt.Errorf("%w: an admin only hands over", errForged)
		}
		o.by.User = ID{}
		return nil
	}
	if o.Kind == kindCreate {
		l.group = o.Group
		return nil
	}
	switch {
	case l.group && (o.setsRoomOnly() || o.Kind == kindSetRole && !o.handsOver() || o.Role == roleModerator):
		return fmt.Errorf("%w: a group has no such thing", errForged)
	case o.handsOver():
		o.needs = roleOwner
	case l.group || o.Kind >= kindRekey:
		o.needs = roleMember
	default:
		o.needs = roleModerator
	}
	o.grant = l.taken[Hash(o.Grant)]
	if !o.follows(o.grant) || o.grant.gives(o.by.User) < o.needs {
		return fmt.Errorf("%w: no grant for it", errForged)
	}
	return nil
}

func (o *operation) room() ID {
	if o.Kind == kindCreate {
		return ID(o.hash[:])
	}
	return ID(o.Conversation)
}

// follows reports whether p is an ancestor of o.
func (o *operation) follows(p *operation) bool { return o.past[p] }

// handsOver reports whether o transfers the room's ownership.
func (o *operation) handsOver() bool { return o.Kind == kindSetRole && o.Role == roleOwner }

func (o *operation) isRemoval() bool {
	return o.Kind == kindRemove || o.Kind == kindLeave || o.Kind == kindSetRole && o.Role == roleMember
}

// gives returns the role that o grants to a user, or 0.
func (o *operation) gives(u ID) int {
	switch {
	case o.Kind == kindCreate && u == o.by.User:
		return roleOwner
	case !o.isRemoval() && slices.Contains(o.named, u):
		return o.Role
	case o.handsOver() && !o.by.Admin && u == o.by.User:
		return roleModerator
	}
	return 0
}

// takes reports whether o is a removal that takes the role from u.
func (o *operation) takes(u ID, role int) bool {
	if o.Kind == kindLeave {
		return u == o.by.User
	}
	return o.isRemoval() && slices.Contains(o.named, u) && (o.Kind == kindRemove || role >= roleModerator)
}

func byDepthAndHash(a, b *operation) int {
	return cmp.Or(cmp.Compare(a.depth, b.depth), bytes.Compare(a.hash[:], b.hash[:]))
}
