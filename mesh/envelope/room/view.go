package room

import (
	"cmp"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// A View is the user-visible state of a room. It is computed from a graph of operations (signed
// changes), in which each operation follows those that its issuer knew. It is equal on all
// replicas that know the same operations and Facts.
type View struct {
	ID    envelope.ConversationID
	Group bool
	Settings
	// Deleted is true once the owner has deleted the room. Nobody may write, but the Members
	// still forward and confirm the deletion.
	Deleted bool
	// Members is sorted by user ID. It has several owners only after concurrent transfers of
	// ownership.
	Members []Seat
	// Over lists users whom concurrent additions put beyond MaxMembers. They become members in
	// this order as others leave.
	Over []Seat
	// Steps is the history of changes, each after those that its issuer knew.
	Steps []Step
	// Flooders lists, sorted by ID, the users who exceeded their quota of operations.
	Flooders []identity.UserID
	// Unconfirmed lists, sorted by ID, the users whose latest change is not yet an ancestor of
	// any other user's operation. Another member should confirm that change with an OpMerge. A
	// confirmed change stays valid if its issuer's key is revoked, and a confirmed removal
	// stays valid if its issuer is removed too.
	Unconfirmed []identity.UserID
	// Unsettled lists, sorted by ID, the users who were removed or demoted by somebody who was
	// losing their own role at the same time. The listed users have lost their role, but can
	// still remove others with backdated operations. To stop that, a moderator should remove or
	// demote them again.
	Unsettled []identity.UserID
	// Branches is the number of valid operations that no other follows. One operation can merge
	// envelope.MaxOpParents of them.
	Branches int
}

// A Seat is a user's membership in a room.
type Seat struct {
	User  identity.UserID
	Role  Role
	Since Hash // the operation that added the user
}

// A Step is one change in a room's history, with its author.
type Step struct {
	Change
	Hash  Hash
	By    identity.UserID // zero for an admin
	Sent  uint64          // by the issuer's clock, ms since 1970
	Stood bool            // false if the change is void, because its issuer had lost the right to make it
}

// A Room is a View plus the state needed to draft further operations. It is a snapshot, which
// later operations do not alter.
type Room struct {
	View
	// Fragile lists the operations of revoked keys that are valid here only because this device
	// received them before the revocation (see Facts.Timely). A member should follow them with
	// an OpMerge, which makes them valid everywhere.
	Fragile []Hash

	seats       map[identity.UserID]seat // the members
	ended       map[identity.UserID]Role // the roles that users who left the network would have had
	heads       []*op                    // parents for the next operation, most important first
	userWeights map[identity.UserID]int  // quota used by each member
	totalWeight int                      // quota used in total
}

// A seat is a Seat with its grants, the operations that gave the user a role.
type seat struct {
	Seat
	since, grant *op // the oldest valid grant, and the grant of the current role
}

// Role returns a user's role, which is Outside for a non-member.
func (r *Room) Role(u identity.UserID) Role { return r.seats[u].Role }

// MayWrite reports whether a user may send messages.
func (r *Room) MayWrite(u identity.UserID) bool { return r.writes(r.Role(u)) }

// CouldWrite reports whether a user who is no longer in the network could otherwise send messages.
func (r *Room) CouldWrite(u identity.UserID) bool { return r.writes(r.ended[u]) }

func (r *Room) writes(role Role) bool {
	return !r.Deleted && (role >= Moderator || role == Member && !r.ModeratorsOnly)
}

func (j *judge) room() *Room {
	r := &Room{
		View:  View{ID: j.id, Group: j.ops[0].Group, Settings: j.settings(), Steps: j.steps()},
		seats: map[identity.UserID]seat{}, heads: j.heads(), userWeights: map[identity.UserID]int{}, totalWeight: j.weight,
	}
	r.Branches, r.Unconfirmed = len(r.heads), j.unconfirmed()
	r.Unsettled, r.Fragile = j.unsettled(), j.fragile()
	r.Deleted = slices.ContainsFunc(r.Steps, func(s Step) bool { return s.Delete && s.Stood })
	for i, s := range j.seats() {
		if i >= MaxMembers {
			r.Over = append(r.Over, s.Seat)
			continue
		}
		r.Members = append(r.Members, s.Seat)
		r.seats[s.User] = s
		r.userWeights[s.User] = j.weights[s.User]
	}
	slices.SortFunc(r.Members, func(a, b Seat) int { return a.User.Compare(b.User) })
	r.ended = map[identity.UserID]Role{}
	for u, ended := range j.facts.Ended {
		if ended {
			r.ended[u] = j.seatOf(u, nil).Role
		}
	}
	for u := range j.weights {
		if j.floods(u) {
			r.Flooders = append(r.Flooders, u)
		}
	}
	slices.SortFunc(r.Flooders, identity.UserID.Compare)
	return r
}

// seats returns the memberships of all users with a role: owners first, then in the order of joining.
func (j *judge) seats() (all []seat) {
	for u := range j.grants {
		if s := j.seatOf(u, nil); s.Role != Outside && !j.facts.Ended[u] {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b seat) int {
		return cmp.Or(trueFirst(a.Role == Owner, b.Role == Owner), older(a.since, b.since), a.User.Compare(b.User))
	})
	return all
}

// trueFirst is a comparison that sorts true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// seatOf returns a user's membership. The removals in the set "without" are ignored.
func (j *judge) seatOf(u identity.UserID, without map[*op]bool) (s seat) {
	for _, g := range j.grants[u] {
		role := j.remainingRole(g, u, without)
		if role == Outside {
			continue
		}
		if s.since == nil || older(g, s.since) < 0 {
			s.since = g
		}
		if role > s.Role || role == s.Role && older(g, s.grant) < 0 {
			s.Role, s.grant = role, g
		}
		s.User, s.Since = u, s.since.hash
	}
	return s
}

// remainingRole returns the role that grant g still gives a user after removals. A removal
// overrides every grant that does not follow it.
func (j *judge) remainingRole(g *op, u identity.UserID, without map[*op]bool) Role {
	if j.of(g) != stands {
		return Outside
	}
	role := g.gives(u)
	if role == Owner && j.stillOwns(g) {
		return Owner
	}
	role = min(role, Moderator)
	if j.ops[0].Group {
		role = Member
	}
	for _, r := range slices.Backward(j.removals[u]) {
		if !j.hits(r, u) || g.follows(r) || without[r] {
			continue
		}
		if r.takes(Member) {
			return Outside
		}
		role = Member
	}
	return role
}

func (j *judge) steps() (steps []Step) {
	for _, o := range slices.SortedFunc(slices.Values(j.ops), older) {
		if o.idle() || !j.vouched[o.index] { // replicas hold different parts of an author's over-quota operations
			continue
		}
		s := Step{Change: o.Change, Hash: o.hash, Sent: o.sent, Stood: j.of(o) == stands && (!o.Delete || j.byOwner[o.index])}
		if s.Stood && o.removes() {
			s.Users = slices.DeleteFunc(slices.Clone(o.Users), func(u identity.UserID) bool { return !j.hits(o, u) })
		}
		if !o.admin {
			s.By = o.author
		}
		steps = append(steps, s)
	}
	return steps
}

func (j *judge) unconfirmed() (users []identity.UserID) {
	confirmed := make([]bool, len(j.ops))
	for i, o := range slices.Backward(j.ops) {
		if !confirmed[i] && j.of(o) != stands {
			continue
		}
		if !confirmed[i] && !o.idle() {
			users = append(users, o.author)
		}
		for _, p := range o.parents {
			confirmed[p.index] = confirmed[p.index] || confirmed[i] || p.author != o.author
		}
	}
	slices.SortFunc(users, identity.UserID.Compare)
	return slices.Compact(users)
}

func (j *judge) unsettled() (users []identity.UserID) {
	for r := range j.kept {
		users = append(users, r.targets()...)
	}
	slices.SortFunc(users, identity.UserID.Compare)
	return slices.DeleteFunc(slices.Compact(users), func(u identity.UserID) bool { return j.seatOf(u, j.kept).Role == j.seatOf(u, nil).Role })
}

// heads returns the valid operations that no other valid one follows. They become the parents
// of the next operation, which can name only a few parents. Heads of branches that change
// members or settings therefore come first. Otherwise a member could crowd them out by creating
// many branches without changes. Void operations are excluded, because following one would
// confirm it.
func (j *judge) heads() []*op {
	heads := j.tips(func(*op) bool { return true })
	slices.SortFunc(heads, func(a, b *op) int { return older(b, a) })
	changes := j.tips(func(o *op) bool { return !o.idle() })
	slices.SortFunc(changes, func(a, b *op) int { return older(b, a) })
	front := 0
	for _, c := range changes[:min(len(changes), envelope.MaxOpParents)] {
		if i := slices.IndexFunc(heads, func(h *op) bool { return h == c || h.follows(c) }); i >= front {
			heads[front], heads[i] = heads[i], heads[front]
			front++
		}
	}
	return heads
}
