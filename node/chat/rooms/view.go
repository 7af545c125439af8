package rooms

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

// List returns the user's groups and rooms by title, without their steps.
func (rs *Rooms) List() (out []chat.Room) {
	if rs.arch.Archives() {
		return nil
	}
	for _, r := range rs.sorted() {
		out = append(out, rs.view(r))
	}
	slices.SortStableFunc(out, func(a, b chat.Room) int { return cmp.Compare(strings.ToLower(a.Title), strings.ToLower(b.Title)) })
	return out
}

// Room returns one, with its steps.
func (rs *Rooms) Room(c identity.Conversation) (chat.Room, error) {
	r := rs.of(c)
	if r == nil || rs.arch.Archives() {
		return chat.Room{}, errNoRoom
	}
	v := rs.view(r)
	v.Removal = rs.removal(r)
	for _, s := range r.now.Steps {
		step := chat.RoomStep{Change: s.Change, By: rs.people.Person(s.By), Void: !s.Stood}
		step.At = time.UnixMilli(int64(min(s.Sent, uint64(max(0, rs.NowMS()))))) // nothing was done tomorrow
		for _, u := range s.Users {
			step.People = append(step.People, rs.people.Person(u))
		}
		v.Steps = append(v.Steps, step)
	}
	return v, nil
}

func (rs *Rooms) view(r *replica) chat.Room {
	v := chat.Room{
		In: r.in(), Conversation: rs.hist.ConvOf(r.in()), Group: r.now.Group, Settings: r.now.Settings, Role: r.now.Role(rs.User),
		MayWrite: r.now.MayWrite(rs.User),
	}
	by := map[room.Hash]identity.UserID{}
	for _, s := range r.now.Steps {
		by[s.Hash] = s.By
	}
	for _, s := range r.now.Members {
		m := chat.RoomMember{Person: rs.people.WithKey(rs.people.Person(s.User)), Role: s.Role, AddedBy: rs.people.Person(by[s.Since]), Old: rs.Old(s.User)}
		m.HasKeys = m.Self || rs.epochs.Reachable(identity.With(s.User))
		v.Members = append(v.Members, m)
	}
	slices.SortStableFunc(v.Members, func(a, b chat.RoomMember) int { return cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
	return v
}

// Old tells whether a person has said what their devices understand, and rooms are not among it.
func (rs *Rooms) Old(u identity.UserID) bool {
	return u != rs.User && !rs.Cfg.Roster.Understands(u, uint64(content.TypeRoom)) && rs.epochs.Reachable(identity.With(u))
}

// State returns a room for the archive, with the maker of its newest change; nil if it is not here.
func (rs *Rooms) State(c identity.Conversation) (*chat.RoomState, identity.UserID) {
	r := rs.of(c)
	if r == nil {
		return nil, identity.UserID{}
	}
	v := r.now
	s := &chat.RoomState{Title: v.Title, Description: v.Description, Lifetime: v.Lifetime, Burn: v.Burn}
	for _, m := range v.Members {
		if s.Members = append(s.Members, m.User); m.Role >= room.Moderator {
			s.Moderators = append(s.Moderators, m.User)
		}
	}
	by := map[room.Hash]identity.UserID{}
	for _, step := range v.Steps {
		by[step.Hash] = step.By
	}
	for _, o := range slices.Backward(r.ops) {
		if u, ok := by[o.Hash]; ok {
			return s, u
		}
	}
	return s, v.Steps[0].By
}
