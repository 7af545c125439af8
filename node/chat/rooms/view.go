package rooms

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// List returns the user's groups and rooms, sorted by title and without their steps (the
// history of changes).
func (rs *Rooms) List() (out []chat.Room) {
	if rs.arch.Archives() {
		return nil
	}
	for _, r := range rs.sorted() {
		out = append(out, rs.view(r))
	}
	for _, d := range rs.defaults.all() {
		if !rs.defaults.isUnusedBuiltin(d) {
			out = append(out, rs.defaultView(d))
		}
	}
	for id, q := range rs.requests.all() {
		if rs.replicas[id] == nil && !IsDefault(rs, id) {
			out = append(out, rs.requests.view(q))
		}
	}
	slices.SortFunc(out, func(a, b chat.Room) int {
		return cmp.Or(cmp.Compare(strings.ToLower(a.Title), strings.ToLower(b.Title)), a.In.Compare(b.In))
	})
	return out
}

// Room returns one group or room, with its steps.
func (rs *Rooms) Room(c identity.Conversation) (chat.Room, error) {
	if d := rs.defaults.of(c); d != nil && !rs.arch.Archives() {
		return rs.defaultView(d), nil
	}
	r := rs.of(c)
	if q, ok := rs.requests.of(c); ok && r == nil {
		return rs.requests.view(q), nil
	}
	if r == nil || rs.arch.Archives() {
		return chat.Room{}, errNoRoom
	}
	v := rs.view(r)
	v.Removal = rs.removalStatus(r)
	for _, s := range r.current.Steps {
		step := chat.RoomStep{Change: s.Change, Admin: s.By.IsZero(), At: notAfterNow(rs, s.Sent), Void: !s.Stood}
		if !step.Admin {
			step.By = rs.people.Person(s.By)
		}
		for _, u := range s.Users {
			step.People = append(step.People, rs.people.Person(u))
		}
		v.Steps = append(v.Steps, step)
	}
	return v, nil
}

// notAfterNow converts a timestamp from another node's clock, limiting it to the present.
func notAfterNow(rs *Rooms, ms uint64) time.Time {
	return time.UnixMilli(int64(min(ms, uint64(max(0, rs.NowMS())))))
}

// stepAuthors returns the author of each step. An admin is not a user, so an admin's step is
// attributed to the new owner.
func stepAuthors(r *replica) map[room.Hash]identity.UserID {
	by := map[room.Hash]identity.UserID{}
	for _, s := range r.current.Steps {
		by[s.Hash] = s.By
		if s.By.IsZero() {
			by[s.Hash] = s.Users[0]
		}
	}
	return by
}

func (rs *Rooms) view(r *replica) chat.Room {
	v := chat.Room{
		In: r.in(), Conversation: rs.hist.ConvOf(r.in()), Group: r.current.Group, Settings: r.current.Settings, Role: r.current.Role(rs.User),
		MayWrite: r.current.MayWrite(rs.User), Deleted: r.current.Deleted,
	}
	if v.Deleted {
		v.Role = room.Outside
		return v
	}
	if q, ok := rs.requests.of(v.In); ok && v.Role == room.Outside {
		v.Request = requestStates[q.Answer]
	}
	rs.showInvites(r, &v)
	by := stepAuthors(r)
	for _, s := range r.current.Members {
		v.Members = append(v.Members, member(rs, s.User, s.Role, by[s.Since]))
	}
	slices.SortStableFunc(v.Members, byName)
	return v
}

func member(rs *Rooms, u identity.UserID, role room.Role, addedBy identity.UserID) chat.RoomMember {
	m := chat.RoomMember{Person: rs.people.WithKey(rs.people.Person(u)), Role: role, AddedBy: rs.people.Person(addedBy), Old: rs.Old(u)}
	m.HasKeys = m.Self || rs.epochs.Reachable(identity.With(u))
	return m
}

func byName(a, b chat.RoomMember) int {
	return cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name))
}

// Old reports whether a user's devices are known and run a release that does not support rooms.
func (rs *Rooms) Old(u identity.UserID) bool {
	return u != rs.User && !rs.Cfg.Roster.Understands(u, uint64(content.TypeRoom)) && rs.epochs.Reachable(identity.With(u))
}

// State returns a room's state for the archive, with the author of its newest change. The state is
// nil if the room is unknown.
func (rs *Rooms) State(c identity.Conversation) (*chat.RoomState, identity.UserID) {
	if d := rs.defaults.of(c); d != nil {
		return &chat.RoomState{Title: d.Title, Members: slices.Clone(d.Members), Default: true}, identity.UserID{}
	}
	r := rs.of(c)
	if r == nil {
		return nil, identity.UserID{}
	}
	return r.forArchive()
}

// A Passed is a past state of a room: the state just after one change, with that change's
// author, time and operation hash.
type Passed struct {
	State *chat.RoomState
	By    identity.UserID
	At    time.Time
	Op    room.Hash
}

// Limits of Since, which verifies every operation again and evaluates the room once for each state.
const (
	maxPassed   = 64
	maxReplayed = 1024
)

// Taken returns the number of operations (signed changes) in this device's log of a room.
func Taken(rs *Rooms, c identity.Conversation) int {
	if r := rs.of(c); r != nil {
		return len(r.ops)
	}
	return 0
}

// Since returns the room's state after each change that follows the first n operations. It
// returns at most the last maxPassed states. If n is 0, the first state is the one after the
// operations in the given room update.
//
// Since returns nil if there are fewer than two changes, because Rooms.State then suffices. It
// also returns nil if the room has more than maxReplayed operations.
func Since(rs *Rooms, c identity.Conversation, n int, news content.RoomNews) (out []Passed) {
	r := rs.of(c)
	if r == nil || len(r.ops) > maxReplayed {
		return nil
	}
	if n == 0 {
		for i, o := range r.ops {
			if slices.ContainsFunc(news.Ops, func(raw []byte) bool { return bytes.Equal(raw, o.Raw) }) {
				n = i
			}
		}
	}
	sent := map[room.Hash]uint64{}
	for _, s := range r.current.Steps {
		sent[s.Hash] = s.Sent
	}
	var changes []int
	for i := n; i < len(r.ops); i++ {
		if _, ok := sent[r.ops[i].Hash]; ok {
			changes = append(changes, i)
		}
	}
	if len(changes) < 2 {
		return nil
	}
	replay := rs.newReplica(r.id)
	replay.signers = r.signers
	for _, i := range changes[max(0, len(changes)-maxPassed):] {
		for _, o := range r.ops[len(replay.ops) : i+1] {
			_ = replay.log.Add(o.Raw) // each was accepted before
		}
		replay.ops, replay.current = r.ops[:i+1], replay.log.Judge(r.facts)
		if replay.current == nil {
			continue
		}
		state, by := replay.forArchive()
		out = append(out, Passed{state, by, notAfterNow(rs, sent[r.ops[i].Hash]), r.ops[i].Hash})
	}
	return out
}

// forArchive returns the room's state, and the user who deleted it or else made its newest change.
func (r *replica) forArchive() (*chat.RoomState, identity.UserID) {
	v := r.current
	s := &chat.RoomState{Title: v.Title, Description: v.Description, Lifetime: v.Lifetime, Burn: v.Burn, Deleted: v.Deleted}
	for _, m := range v.Members {
		s.Members = append(s.Members, m.User)
		if m.Role >= room.Moderator {
			s.Moderators = append(s.Moderators, m.User)
		}
	}
	if i := slices.IndexFunc(v.Steps, func(s room.Step) bool { return s.Delete && s.Stood }); i >= 0 {
		return s, v.Steps[i].By
	}
	by := stepAuthors(r)
	for _, o := range slices.Backward(r.ops) {
		if u, ok := by[o.Hash]; ok {
			return s, u
		}
	}
	return s, v.Steps[0].By
}
