package room

import (
	"cmp"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// A View is what people see of a room. It is the same wherever the same operations
// and facts are known.
type View struct {
	ID    envelope.ConversationID
	Group bool
	Settings
	// Deleted is true when the owner has ended the room. Nobody writes; the Members
	// still pass that on, and confirm it.
	Deleted bool
	// Members are in the order of their ids. More than one is the owner only after the
	// room was handed to two at once.
	Members []Seat
	// Over are those who were added to a room that others were filling at the same
	// time. They come in as places get free, the first first.
	Over []Seat
	// Steps are all changes, each after those that its issuer knew.
	Steps []Step
	// Flooders are the users whose operations count no more, in the order of their ids.
	Flooders []identity.UserID
	// Unconfirmed are the users on whose last change nobody else has built, in the order
	// of their ids. Another member should, with an OpMerge: a change that is confirmed
	// outlasts a revocation of its key, and a removal outlasts that of its issuer.
	Unconfirmed []identity.UserID
	// Unsettled are the users who lost a role only to somebody who was losing their own, in
	// the order of their ids. A moderator should remove or demote them again: until then
	// they can remove others by backdating.
	Unsettled []identity.UserID
	// Branches is the number of standing operations that no other follows. One
	// operation joins envelope.MaxOpParents of them.
	Branches int
}

// A Seat is a user's place in a room.
type Seat struct {
	User  identity.UserID
	Role  Role
	Since Hash // the step that brought them in
}

// A Step is a change, and who made it.
type Step struct {
	Change
	Hash  Hash
	By    identity.UserID // zero for an admin
	Sent  uint64          // by the issuer's clock, ms since 1970
	Stood bool            // false: its issuer had lost the right to it meanwhile
}

// A Room is a View, and what it takes to change it. Later operations do not alter it.
type Room struct {
	View
	// Fragile are the operations that stand here by Facts.Timely alone. A member should
	// follow them with an OpMerge, which makes them stand everywhere.
	Fragile []Hash

	seats map[identity.UserID]seat // of the members
	ended map[identity.UserID]Role // that users would have had whom the network has ended
	heads []*op                    // those that matter most come first
	spent map[identity.UserID]int  // weight of the members' operations
	worn  int                      // of all
}

type seat struct {
	Seat
	since, grant *op // the oldest grant that holds, and the one of the role
}

// Role returns that of a user.
func (r *Room) Role(u identity.UserID) Role { return r.seats[u].Role }

// MayWrite reports whether a user may send messages.
func (r *Room) MayWrite(u identity.UserID) bool { return r.writes(r.Role(u)) }

// CouldWrite reports whether a user may not send messages only because the network has ended them.
func (r *Room) CouldWrite(u identity.UserID) bool { return r.writes(r.ended[u]) }

func (r *Room) writes(role Role) bool {
	return !r.Deleted && (role >= Moderator || role == Member && !r.ModeratorsOnly)
}

func (j *judge) room() *Room {
	r := &Room{
		View:  View{ID: j.id, Group: j.ops[0].Group, Settings: j.settings(), Steps: j.steps()},
		seats: map[identity.UserID]seat{}, heads: j.heads(), spent: map[identity.UserID]int{}, worn: j.weight,
	}
	r.Branches, r.Unconfirmed = len(r.heads), j.unconfirmed()
	r.Unsettled, r.Fragile = j.unsettled(), j.fragile()
	r.Deleted = slices.ContainsFunc(r.Steps, func(s Step) bool { return s.Delete && s.Stood })
	for i, s := range j.seats() {
		if i >= MaxMembers {
			r.Over = append(r.Over, s.Seat)
			continue
		}
		r.Members, r.seats[s.User], r.spent[s.User] = append(r.Members, s.Seat), s, j.weights[s.User]
	}
	slices.SortFunc(r.Members, func(a, b Seat) int { return a.User.Compare(b.User) })
	r.ended = map[identity.UserID]Role{}
	for u, is := range j.facts.Ended {
		if is {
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

// seats returns all who have one: owners first, then those who came first.
func (j *judge) seats() (all []seat) {
	for u := range j.grants {
		if s := j.seatOf(u, nil); s.Role != Outside && !j.facts.Ended[u] {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b seat) int {
		return cmp.Or(first(a.Role == Owner, b.Role == Owner), older(a.since, b.since), a.User.Compare(b.User))
	})
	return all
}

// first orders what is true before what is not.
func first(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// seatOf returns a user's seat as it would be without some removals.
func (j *judge) seatOf(u identity.UserID, without map[*op]bool) (s seat) {
	for _, g := range j.grants[u] {
		role := j.left(g, u, without)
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

// left returns what is left of the role that a grant gives a user. A removal wins over
// every grant that does not follow it.
func (j *judge) left(g *op, u identity.UserID, without map[*op]bool) Role {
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
		if o.idle() || !j.vouched[o.index] { // replicas hold different parts of a flood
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
		users = append(users, r.about()...)
	}
	slices.SortFunc(users, identity.UserID.Compare)
	return slices.DeleteFunc(slices.Compact(users), func(u identity.UserID) bool { return j.seatOf(u, j.kept).Role == j.seatOf(u, nil).Role })
}

// heads returns the standing operations that no other follows. Those that end a branch
// with changes come first, so that a member who only forks crowds none of them out.
// Void ones are not among them: to follow one is to witness it.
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
