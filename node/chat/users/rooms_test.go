package users

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// A squad is people on a node each, named A, B, C and so on, and one room among them.
type squad struct {
	*pair
	all []*device
	in  identity.Conversation
}

func inSquad(t *testing.T, n int, do func(t *testing.T, q *squad)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		q := &squad{pair: &pair{world: newWorld(t)}}
		defer q.close()
		for i := range n {
			name := string(rune('A'+i%26)) + strings.Repeat("'", i/26)
			q.join(q.user(name))
		}
		q.a, q.b = q.all[0].node, q.all[1].node
		q.settle()
		do(t, q)
	})
}

func (q *squad) join(u *user) *device {
	d := q.device(u, q.world.node(u.name))
	d.node.up()
	d.unlock()
	q.all = append(q.all, d)
	return d
}

// who returns the first devices of the people whose letters are given.
func (q *squad) who(letters string) (out []*device) {
	for _, l := range letters {
		out = append(out, q.all[l-'A'])
	}
	return out
}

func (q *squad) one(letter string) *device { return q.who(letter)[0] }

func (q *squad) ids(letters string) (out []identity.UserID) {
	for _, d := range q.who(letters) {
		out = append(out, d.user.id)
	}
	return out
}

// create lets A make a group or a room.
func (q *squad) create(group bool, members string) {
	q.t.Helper()
	r, err := q.one("A").session().CreateRoom(q.t.Context(), chat.RoomDraft{Group: group, Edit: room.Edit{Title: new("Convoy")}, Members: q.ids(members)})
	if err != nil {
		q.t.Fatal(err)
	}
	q.in = r.In
}

func (q *squad) try(by string, c room.Change) error {
	_, err := q.one(by).session().ChangeRoom(q.t.Context(), q.in, c)
	return err
}

func (q *squad) do(by string, c room.Change) {
	q.t.Helper()
	if err := q.try(by, c); err != nil {
		q.t.Fatalf("%s, change %d: %v", by, c.Kind, err)
	}
}

func (q *squad) add(whom string) room.Change {
	return room.Change{Kind: envelope.OpAdd, Users: q.ids(whom), Role: room.Member}
}

func (q *squad) remove(whom string) room.Change {
	return room.Change{Kind: envelope.OpRemove, Users: q.ids(whom)}
}

func (q *squad) role(whom string, r room.Role) room.Change {
	return room.Change{Kind: envelope.OpSetRole, Users: q.ids(whom), Role: r}
}

func set(e room.Edit) room.Change { return room.Change{Kind: envelope.OpSetPolicy, Edit: e} }

var leave = room.Change{Kind: envelope.OpLeave}

func (q *squad) write(by, text string) (chat.Message, error) {
	return q.one(by).session().Send(q.t.Context(), chat.Draft{To: q.in, Text: text})
}

func (q *squad) says(by, text string) chat.Message {
	q.t.Helper()
	m, err := q.write(by, text)
	if err != nil {
		q.t.Fatalf("%s says %q: %v", by, text, err)
	}
	return m
}

// among is settle for a part of a split network.
func (q *squad) among(letters string) {
	all := q.nodes
	q.nodes = nil
	for _, d := range q.who(letters) {
		q.nodes = append(q.nodes, d.node)
	}
	q.settle()
	q.nodes = all
}

// members is the room as a device sees it: its title and the names in it.
func (q *squad) members(d *device) string {
	r, err := d.session().Room(q.t.Context(), q.in)
	if err != nil {
		return "none"
	}
	s := r.Title + ":"
	for _, m := range r.Members {
		s += m.Name
	}
	return s
}

func (q *squad) wantMembers(at, want string) {
	q.t.Helper()
	for _, d := range q.who(at) {
		if got := q.members(d); got != want {
			q.t.Errorf("%s sees %s, want %s", d.user.name, got, want)
		}
	}
}

func (q *squad) messages(d *device) []chat.Message {
	ms, _ := d.session().Messages(q.t.Context(), d.session().parts.Hist.ConvOf(q.in), chat.MessageID{}, chat.MaxPage) // none where there is no room
	return ms
}

func (q *squad) wantTexts(at string, want ...string) {
	q.t.Helper()
	for _, d := range q.who(at) {
		if got := texts(q.messages(d)); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			q.t.Errorf("%s has %q, want %q", d.user.name, got, want)
		}
	}
}

// opens tells whether a device has the keys of the epoch that a message is sealed in.
func (q *squad) opens(who, author string, m chat.Message) (has bool) {
	var e envelope.EpochID
	locked(q.t, q.one(author).session(), func(s *Session) error {
		e = must(s.parts.Hist.Get(m.ID)).Sealed.Epoch
		return nil
	})
	locked(q.t, q.one(who).session(), func(s *Session) error {
		_, has = s.parts.Epochs.Ring.Info(e)
		return nil
	})
	return has
}

// forge seals a text as a changed program would: in an epoch of its own choice, whatever the room says.
func (q *squad) forge(by, readers, text string, sent time.Time) {
	locked(q.t, q.one(by).session(), func(s *Session) error {
		e := must(s.parts.Epochs.EpochAmong(q.t.Context(), q.in, q.ids(readers), 0))
		in := envelope.Inner{Type: content.TypeText, Sent: uint64(sent.UnixMilli()), TTL: 24 * time.Hour, Body: must(content.Text{Text: text}.Encode())}
		return s.Cfg.Agent.Submit(q.t.Context(), must(s.parts.Epochs.Seal(e, 0, 24*time.Hour, in, false)).Bundle, nil)
	})
}

// off lets a long time pass with all nodes switched off: one that runs ticks every second.
func (q *squad) off(d time.Duration) {
	q.rest(time.Millisecond) // what the fake agent delivers a moment later
	for _, n := range q.nodes {
		n.down()
	}
	time.Sleep(d) // virtual time
	for _, dev := range q.all {
		dev.node.up()
		dev.unlock()
	}
	q.rest(2 * time.Minute)
}

// lose drops what a node has made since it held before.
func (n *node) lose(do func()) {
	var before int
	n.change(func() { before = n.seq })
	do()
	synctest.Wait()
	n.change(func() {
		for id, h := range n.held {
			if h.seq > before {
				delete(n.held, id)
			}
		}
	})
}

func TestGroupFromFirstToLast(t *testing.T) {
	inSquad(t, 5, func(t *testing.T, q *squad) {
		q.create(true, "BC")
		first := q.says("A", "one")
		q.settle()
		q.wantMembers("ABC", "Convoy:ABC")
		q.wantMembers("DE", "none")
		if m := q.one("A").wantState(first.ID, chat.StateDelivered); reach(m) != "B delivered, C delivered" {
			t.Error(reach(m))
		}

		q.do("B", q.add("D"))
		q.do("B", set(room.Edit{Title: new("North")}))
		q.settle()
		if cs := must(q.one("D").session().Conversations(t.Context())); len(cs) != 1 || cs[0].To != q.in || cs[0].With.Name != "North" {
			t.Errorf("the newcomer's conversations: %+v", cs)
		}
		q.says("D", "two")
		file := must(q.one("C").session().SendFile(t.Context(), chat.FileDraft{To: q.in, Name: "map"}, bytes.NewReader(fileBytes)))
		q.settle()
		q.one("C").wantState(file.ID, chat.StateDelivered)
		if fs := must(q.one("D").session().Files(t.Context(), chat.MessageID{}, 1)); len(fs) != 1 || !bytes.Equal(readAll(t, q.one("D").session(), fs[0].ID), fileBytes) {
			t.Errorf("D's files: %+v", fs)
		}

		q.do("D", q.remove("C"))
		q.settle()
		third := q.says("B", "three")
		q.do("A", leave) // the owner, whom nobody need know of
		q.settle()
		for _, d := range q.all {
			d.node.restart()
		}
		fourth := q.says("D", "four")
		q.meetFor(10 * time.Minute)
		q.wantMembers("ABD", "North:BD")
		q.wantMembers("C", "North:ABD")
		q.wantTexts("A", "one", "two", "", "three")
		q.wantTexts("B", "one", "two", "", "three", "four")
		q.wantTexts("C", "one", "two", "")
		q.wantTexts("D", "two", "", "three", "four")
		if q.opens("D", "A", first) || q.opens("C", "B", third) || q.opens("A", "D", fourth) || !q.opens("A", "B", third) {
			t.Error("somebody has the keys of a time in which they were no member")
		}
		for _, out := range []string{"A", "C"} {
			if _, err := q.write(out, "x"); !errors.Is(err, chat.ErrRole) {
				t.Errorf("%s writes from outside: %v", out, err)
			}
		}
	})
}

func TestRolesAndTimersOfARoom(t *testing.T) {
	inSquad(t, 4, func(t *testing.T, q *squad) {
		q.create(false, "BC")
		q.settle()
		for what, err := range map[string]error{
			"a member adds": q.try("B", q.add("D")), "a member renames": q.try("B", set(room.Edit{Title: new("x")})), "the owner leaves": q.try("A", leave),
		} {
			if !errors.Is(err, chat.ErrRole) {
				t.Errorf("%s: %v", what, err)
			}
		}
		q.do("A", q.role("B", room.Moderator))
		q.do("A", set(room.Edit{Lifetime: new(uint32(3600)), Burn: new(uint32(30))}))
		q.settle()
		for asked, want := range map[[2]time.Duration][2]time.Duration{
			{0, 0}: {time.Hour, 30 * time.Second}, {time.Minute, time.Second}: {time.Minute, time.Second}, {5 * time.Hour, time.Hour}: {time.Hour, 30 * time.Second},
		} {
			m := must(q.one("C").session().Send(t.Context(), chat.Draft{To: q.in, Text: "t", TTL: asked[0], Burn: asked[1]}))
			if got := [2]time.Duration{m.Expires.Sub(m.Sent).Round(time.Minute), m.BurnAfter}; got != want {
				t.Errorf("asked for %v, got %v, want %v", asked, got, want)
			}
		}
		q.meetFor(2 * time.Hour)
		before := len(q.messages(q.one("A")))
		q.do("B", set(room.Edit{ModeratorsOnly: new(true)}))
		q.settle()
		if _, err := q.write("C", "x"); !errors.Is(err, chat.ErrRole) {
			t.Errorf("a member writes where only moderators do: %v", err)
		}
		q.forge("C", "AB", "all the same", time.Now())
		q.says("B", "orders")
		q.settle()
		if got := texts(q.messages(q.one("A")))[before:]; !slices.Equal(got, []string{"orders"}) {
			t.Errorf("A has %q", got)
		}
	})
}

func TestRefusedRooms(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		var crowd []identity.UserID
		for range chat.MaxInRoom {
			crowd = append(crowd, q.user("x").id)
		}
		q.revoke(q.one("C").user)
		title := room.Edit{Title: new("T")}
		for want, d := range map[string]chat.RoomDraft{
			"a title is needed":                           {},
			"the title is empty":                          {Edit: room.Edit{Title: new(" \u202e ")}},
			"a title of 1048576 bytes, at most 128":       {Edit: room.Edit{Title: new(strings.Repeat("x", 1<<20))}},
			"make a room":                                 {Group: true, Edit: room.Edit{Title: new("T"), Burn: new(uint32(5))}},
			"a minute at least":                           {Edit: room.Edit{Title: new("T"), Lifetime: new(uint32(5))}},
			"501 people; a group or room has at most 500": {Edit: title, Members: crowd},
			"is known at this node":                       {Edit: title, Members: []identity.UserID{{7}}},
			"were revoked":                                {Edit: title, Members: q.ids("BC")},
		} {
			if _, err := q.one("A").session().CreateRoom(t.Context(), d); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
		}
		once := chat.RoomDraft{Group: true, Edit: title, Once: "act"}
		q.in = must(q.one("A").session().CreateRoom(t.Context(), once)).In
		q.a.restart()
		if again := must(q.one("A").session().CreateRoom(t.Context(), once)); again.In != q.in || len(must(q.one("A").session().Rooms(t.Context()))) != 1 {
			t.Error("a refused or repeated act has made a room")
		}
		if _, err := q.write("A", "hello?"); !errors.Is(err, chat.ErrRoomState) {
			t.Errorf("writing to nobody: %v", err)
		}
	})
}

// Each side of a split changes the group. Afterwards all see one, and the removed reads no more.
func TestSplitGroupComesTogether(t *testing.T) {
	inSquad(t, 6, func(t *testing.T, q *squad) {
		q.create(true, "BCD")
		q.settle()
		q.do("A", q.remove("D"))
		q.do("B", q.add("E"))
		q.says("A", "west")
		q.do("C", q.add("F"))
		q.says("C", "east")
		q.among("ABE")
		q.among("CDF")
		q.wantMembers("ABE", "Convoy:ABCE")
		q.wantMembers("CDF", "Convoy:ABCDF")
		q.settle()
		q.wantMembers("ABCEF", "Convoy:ABCEF")
		last := q.says("F", "whole")
		q.meetFor(15 * time.Minute)
		q.wantTexts("ABC", "west", "east", "whole")
		q.wantTexts("D", "east")
		q.wantTexts("E", "whole")
		q.wantTexts("F", "east", "whole")
		if q.opens("D", "F", last) || must(q.one("D").session().Room(t.Context(), q.in)).Role != room.Outside {
			t.Error("D has the new keys, or does not know of the removal")
		}
	})
}

// A message that is sealed again for somebody whose keys came late is not sealed for who
// has joined since, nor does it wait for who was removed.
func TestMessageKeepsItsReaders(t *testing.T) {
	inSquad(t, 5, func(t *testing.T, q *squad) {
		q.create(true, "BCD")
		q.among("AB")
		q.a.hide(q.one("C").user)
		m := q.says("A", "before")
		q.do("A", q.add("E"))
		q.do("A", q.remove("D"))
		q.among("ABE")
		q.a.show(q.one("C").user)
		q.rest(2 * time.Minute)
		q.among("ABCE")
		q.wantTexts("BC", "before")
		q.wantTexts("E")
		q.wantMembers("ABCE", "Convoy:ABCE")
		if got := q.one("A").wantState(m.ID, chat.StateDelivered); reach(got) != "B delivered, C delivered" || q.opens("E", "A", m) || q.opens("D", "A", m) {
			t.Error(reach(got))
		}
	})
}

func TestWordsOfOutsiders(t *testing.T) {
	inSquad(t, 4, func(t *testing.T, q *squad) {
		q.create(false, "BC")
		q.settle()
		q.one("A").text(q.one("C").user, "a direct word") // whose epoch is not lost below
		q.settle()
		q.says("C", "in time")
		q.rest(time.Minute)
		q.a.lose(func() { q.do("A", q.remove("C")) }) // nobody hears of it, not even C
		q.rest(time.Minute)
		late := q.says("C", "too late")
		q.forge("D", "A", "a stranger", time.Now().Add(-90*time.Second))
		q.forge("C", "A", "long ago", time.Now().Add(-3*time.Hour))
		q.among("ACD")
		if ms := q.messages(q.one("A")); len(ms) != 1 || ms[0].Text != "in time" || ms[0].Reason.Code != "late_author" {
			t.Errorf("A has %+v", ms)
		}
		if f := must(q.one("C").session().Failures(t.Context())); len(f) != 1 || f[0].ID != late.ID || f[0].Reason.Code != "removed" {
			t.Errorf("C's failures: %q", marked(f))
		}
		q.meetFor(30 * time.Minute)
		q.wantMembers("C", "Convoy:AB")
		q.wantMembers("D", "none")
		q.one("C").wantState(late.ID, chat.StateDelivered) // B got it without the removal, and is its witness
	})
}

// Outsiders begin epochs without end. A member keeps few of them, and still hears the room.
func TestOutsidersFillNoKeyring(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(true, "B")
		q.settle()
		real := q.in
		for i := range 80 {
			if q.in = real; i%2 == 0 {
				q.in.ID[0] += byte(1 + i)
			}
			locked(t, q.one("C").session(), func(s *Session) error { return s.parts.Epochs.Ring.Refresh(s.parts.Epochs.SealedAs(q.in)) })
			q.forge("C", "B", "spam", time.Now())
		}
		q.among("BC")
		q.b.restart()
		q.says("A", "still here")
		q.settle()
		q.wantTexts("B", "still here")
		held := 0
		locked(t, q.one("B").session(), func(s *Session) error {
			for i := range 81 {
				c := real
				c.ID[0] += byte(i)
				held += len(s.parts.Epochs.Ring.Epochs(s.parts.Epochs.SealedAs(c)))
			}
			return nil
		})
		if held != 1+16 {
			t.Errorf("B holds %d epochs, want the room's and 16", held)
		}
	})
}

// News that never came is asked for: by who sees a message of a room that is not here, and
// by who sees from the next epoch that a change is missing.
func TestLostNewsIsAskedFor(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.a.lose(func() { q.create(true, "BC") })
		q.off(25 * time.Hour) // the start of the epoch was lost with it, and is given up
		q.says("A", "anybody?")
		q.settle()
		q.wantMembers("B", "none")
		q.meetFor(15 * time.Minute)
		q.wantMembers("BC", "Convoy:ABC")
		q.wantTexts("BC", "anybody?")

		q.off(25 * time.Hour)
		q.a.lose(func() { q.do("A", set(room.Edit{Title: new("North")})) })
		q.off(8 * 24 * time.Hour)
		q.wantMembers("B", "Convoy:ABC")
		q.says("A", "a new week")
		q.meetFor(15 * time.Minute)
		q.wantMembers("BC", "North:ABC")
	})
}

// Another member builds on a change, once. So it outlasts the device that made it, also for
// a newcomer who never saw that device's certificate.
func TestChangesOutlastTheirDevice(t *testing.T) {
	inSquad(t, 5, func(t *testing.T, q *squad) {
		q.create(true, "BCD")
		q.meetFor(time.Hour)
		var ops int
		for p := range q.b.svc.cfg.Store.List("chat", string(q.one("B").user.id[:])+"r") {
			ops += min(1, len(p.Key))
		}
		if ops != 3+1 {
			t.Errorf("B keeps %d values, want create, add, one merge and the state", ops)
		}
		q.change(func() { q.one("A").dead = true })
		for _, n := range q.nodes {
			n.rosterChanged()
		}
		q.b.restart()
		q.do("B", q.add("E"))
		q.says("B", "welcome")
		q.among("BCDE")
		q.wantMembers("BCDE", "Convoy:ABCDE")
		q.wantTexts("E", "welcome")
	})
}

func TestRevokedMemberIsOut(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(true, "BC")
		q.among("AB")
		m := q.says("A", "waits for C")
		q.among("AB")
		q.revoke(q.one("C").user)
		q.rest(2 * time.Minute)
		q.wantMembers("AB", "Convoy:AB")
		q.one("A").wantState(m.ID, chat.StateDelivered)
	})
}

func TestNewDeviceAndRestoredDevice(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		early := q.one("C").node.copyFolder()
		q.create(true, "BC")
		q.says("A", "one")
		q.meetFor(5 * time.Minute)
		second := q.join(q.one("B").user)
		q.one("C").node.putBack(early, true)
		for _, n := range q.nodes {
			n.rosterChanged()
		}
		q.meetFor(30 * time.Minute)
		if q.members(second) != "Convoy:ABC" {
			t.Errorf("B's new device sees %s", q.members(second))
		}
		q.wantMembers("C", "Convoy:ABC")
		q.wantTexts("C", "one")
	})
}

func TestAwayFor29Days(t *testing.T) {
	inSquad(t, 4, func(t *testing.T, q *squad) {
		q.create(true, "BC")
		q.settle()
		var want []string
		for day := range 14 {
			q.do("A", []room.Change{q.add("D"), q.remove("D")}[day%2])
			q.among("AB")
			want = append(want, fmt.Sprint("day ", 2*day))
			q.says("B", want[day])
			q.among("AB")
			q.off(49 * time.Hour)
		}
		q.among("ABC")
		q.wantTexts("C", want...)
		q.wantMembers("C", "Convoy:ABC")
	})
}

// The operations of an old room need several messages, which come in any order.
func TestLongHistoryReachesANewcomer(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(true, "")
		for i := range 120 {
			q.do("A", set(room.Edit{Description: new(strings.Repeat("x", 900)), Title: new(fmt.Sprint(i))}))
		}
		q.do("A", q.add("B"))
		q.a.change(func() {
			for _, h := range q.a.held {
				h.seq = math.MaxInt32 - h.seq
			}
		})
		q.settle()
		q.b.restart()
		q.wantMembers("B", "119:AB")
	})
}

func TestMemberWithAnOldNode(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.change(func() { q.one("C").user.old = true })
		q.create(true, "BC")
		q.settle()
		if got := texts(q.one("C").with(q.one("A").user)); len(got) != 1 || !strings.Contains(got[0], "“Convoy”") {
			t.Errorf("C was told %q", got)
		}
		for _, m := range must(q.one("B").session().Room(t.Context(), q.in)).Members {
			if m.Old != (m.Name == "C") {
				t.Errorf("%s is old: %v", m.Name, m.Old)
			}
		}
	})
}

func TestLeftRoomIsForgotten(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		q.create(true, "B")
		q.says("A", "hello")
		q.settle()
		q.do("B", leave)
		q.settle()
		q.rest(2 * time.Minute)
		q.off(66 * 24 * time.Hour)
		q.wantMembers("B", "Convoy:A")
		q.off(2 * 24 * time.Hour)
		q.b.restart()
		q.wantMembers("B", "none")
		if cs := must(q.one("B").session().Conversations(t.Context())); len(cs) != 0 {
			t.Errorf("%+v", cs)
		}
	})
}

// More people write than one receipt names, in a room with a device that knows no tallies.
func TestReceiptsOfALargeRoom(t *testing.T) {
	tier.Slow(t)
	const n = content.MaxChains + 2
	inSquad(t, n, func(t *testing.T, q *squad) {
		var others []identity.UserID
		for _, d := range q.all[1:] {
			others = append(others, d.user.id)
		}
		q.change(func() { q.all[1].user.old = true })
		q.in = must(q.all[0].session().CreateRoom(t.Context(), chat.RoomDraft{Edit: room.Edit{Title: new("T")}, Members: others})).In
		reader := q.all[0]
		var sent []chat.Message
		for _, d := range q.all[1:] {
			give(reader.node, d.node)
		}
		q.rest(time.Second)
		for _, d := range q.all[1:] {
			sent = append(sent, must(d.session().Send(t.Context(), chat.Draft{To: q.in, Text: "here"})))
			give(d.node, reader.node)
		}
		synctest.Wait()
		for _, m := range q.messages(reader) {
			must(reader.session().Read(t.Context(), m.ID))
		}
		q.rest(5 * time.Second)
		for _, d := range q.all[1:] {
			give(reader.node, d.node)
		}
		synctest.Wait()
		for i, d := range q.all[1:] {
			if got := reach(d.message(sent[i].ID)); !strings.HasPrefix(got, "A read") {
				t.Errorf("%s: %.40s", d.user.name, got)
			}
		}
		q.rest(time.Second)
	})
}

// A change is cut off after each of its durable steps, at its maker and at a member. One
// that was confirmed holds everywhere; any other holds everywhere or nowhere.
func TestChangeOfARoomSurvivesCrashes(t *testing.T) {
	tier.Slow(t)
	for _, crashes := range []string{"A", "B"} {
		for step, cut := 1, true; cut; step++ {
			inSquad(t, 3, func(t *testing.T, q *squad) {
				q.create(true, "B")
				q.settle()
				n := q.one(crashes).node
				n.change(func() { n.crashAt = n.steps + step })
				err := q.try("A", q.add("C"))
				q.settle()
				n.change(func() { cut = n.crashed })
				n.restart()
				q.meetFor(3 * time.Minute)
				want := q.members(q.one("A"))
				if err == nil && want != "Convoy:ABC" {
					t.Errorf("%s, step %d: a confirmed change is lost: %s", crashes, step, want)
				}
				q.says("B", "after")
				q.settle()
				at := strings.TrimPrefix(want, "Convoy:")
				q.wantMembers(at, want)
				q.wantTexts(at, "after")
			})
		}
	}
}

// Somebody was added by a member who was being removed. The owner tells them, and a member
// who is asked later tells the removed nothing that came after.
func TestWhoIsOutsideIsTold(t *testing.T) {
	inSquad(t, 4, func(t *testing.T, q *squad) {
		q.create(true, "B")
		q.settle()
		q.do("A", q.remove("B"))
		q.do("B", q.add("C"))
		q.among("BC")
		q.wantMembers("C", "Convoy:ABC")
		q.settle()
		q.wantMembers("ABC", "Convoy:A")

		q.do("A", set(room.Edit{Title: new("Secret")}))
		q.do("A", q.add("D"))
		q.settle()
		q.forge("B", "D", "what is new?", time.Now())
		q.meetFor(3 * time.Minute)
		q.wantMembers("B", "Convoy:A")
		q.wantMembers("D", "Secret:AD")
		q.wantTexts("D")
	})
}

// The remover's node cannot seal for the removed at that moment.
func TestRemovedIsToldWhenKeysCome(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(true, "BC")
		q.settle()
		q.change(func() { q.one("C").user.old = true })
		q.do("A", q.remove("C"))
		q.settle()
		q.wantMembers("C", "Convoy:ABC")
		q.change(func() { q.one("C").user.old = false })
		q.a.restart()
		q.meetFor(2 * time.Minute)
		q.wantMembers("C", "Convoy:AB")
	})
}

// made is the size of the bundles that all nodes make while something is done and settles.
func (q *squad) made(do func()) (size int) {
	before := map[*node]int{}
	for _, n := range q.nodes {
		n.change(func() { before[n] = n.seq })
	}
	seen := map[bundle.ID]bool{}
	count := func() {
		synctest.Wait()
		for _, n := range q.nodes {
			n.change(func() {
				for id, h := range n.held {
					if h.own && h.seq > before[n] && !seen[id] {
						seen[id], size = true, size+len(h.b.Header.Raw())+len(h.b.Payload)
					}
				}
			})
		}
	}
	do()
	count()
	for range 2 {
		for _, n := range q.nodes[1:] {
			meet(q.nodes[0], n)
		}
		q.rest(4 * time.Second)
		count()
	}
	return size
}

// TestCostOfARoom is of the largest group that has a wrap and a receipt for each.
func TestCostOfARoom(t *testing.T) {
	const n = 8
	inSquad(t, n, func(t *testing.T, q *squad) {
		d := chat.RoomDraft{Group: true, Edit: room.Edit{Title: new("Convoy")}}
		for _, m := range q.all[2:] {
			d.Members = append(d.Members, m.user.id)
		}
		noise := make([]byte, 150)
		rand.Read(noise)
		text := base64.StdEncoding.EncodeToString(noise)
		q.made(func() { q.in = must(q.all[0].session().CreateRoom(t.Context(), d)).In })
		add := q.made(func() { q.do("A", q.add("B")) })
		alone := 0
		all := q.made(func() {
			q.says("A", text)
			q.a.change(func() {
				h := q.a.held[bySeq(q.a.held)[len(q.a.held)-1]]
				alone = len(h.b.Header.Raw()) + len(h.b.Payload)
			})
		})
		remove := q.made(func() { q.do("A", q.remove("B")) })
		t.Logf("%d people: a text of %d B is %d B, its receipts %d B; adding one %d B, removing one %d B", n, len(text), alone, all-alone, add, remove)
		if perWrap := 1800 + 40*n; alone > 420 || all-alone > 260*n || add > n*perWrap || remove > (n+5)*perWrap {
			t.Error("that is more than one bundle for the text, and one receipt or one wrap for each reader")
		}
	})
}

func TestLiveShareToAGroup(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(true, "BC")
		q.settle()
		share := func() {
			s := q.one("B").session()
			l := must(s.ShareLive(t.Context(), chat.LiveDraft{To: q.in, Span: time.Hour, Every: time.Minute}))
			must(s.SendLive(t.Context(), l, chat.Location{Lat: 1, Lon: 2, Fix: &chat.Fix{Until: l.Until}}))
			q.settle()
		}
		want := func(on bool) {
			t.Helper()
			for _, d := range q.who("AC") {
				if ms := q.messages(d); len(ms) != 1 || ms[0].Location.Fix.Until.After(time.Now()) != on {
					t.Errorf("%s has %+v, want one position that goes on: %v", d.user.name, ms, on)
				}
			}
		}
		share()
		want(true)
		must(q.one("B").session().StopLive(t.Context(), q.in))
		q.settle()
		want(false)
		share()
		q.do("A", q.remove("B"))
		q.settle()
		q.do("A", q.add("B"))
		q.settle()
		if left := must(q.one("B").session().LiveShares(t.Context())); len(left) > 0 {
			t.Errorf("a share has outlasted a removal: %+v", left)
		}
	})
}

func TestRecallReachesWhoHasLeft(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(true, "BC")
		q.settle()
		m := q.says("B", "oops")
		q.settle()
		q.do("A", q.remove("C"))
		q.settle()
		q.do("B", leave)
		q.settle()
		must(q.one("B").session().Recall(t.Context(), m.ID))
		q.settle()
		q.wantTexts("ABC", "")
	})
}

// A restored device is given again what it was meant to read, and nothing is sealed anew besides.
func TestRestoredNewcomerGetsNothingFromBefore(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(true, "B")
		before := q.says("A", "before")
		q.do("A", q.add("C"))
		q.settle()
		early := q.one("C").node.copyFolder()
		q.says("A", "after")
		q.settle()
		q.one("C").node.putBack(early, true)
		q.meetFor(10 * time.Minute)
		q.wantTexts("C", "after")
		locked(t, q.one("A").session(), func(s *Session) error {
			if past := must(s.parts.Hist.Get(before.ID)).Past; len(past) > 0 {
				t.Errorf("sealed %d times more", len(past))
			}
			return nil
		})
	})
}

// A message of somebody who was removed waits for weeks. It is answered once, and by few.
func TestWaitingMessageOfTheRemovedCostsLittle(t *testing.T) {
	inSquad(t, 7, func(t *testing.T, q *squad) {
		q.create(false, "BCDEFG")
		q.settle()
		q.do("A", q.remove("G"))
		q.among("ABCDEF")
		q.rest(time.Minute)
		q.says("G", "too late")
		q.meetFor(10 * time.Minute)
		told := 0
		locked(t, q.one("G").session(), func(s *Session) error {
			for _, id := range q.ids("ABCDEF") {
				told += min(1, len(s.parts.Epochs.Ring.Epochs(s.parts.Epochs.SealedAs(with(id)))))
			}
			return nil
		})
		if told < 1 || told > 3 {
			t.Errorf("%d members have written to G, want the owner and two more at most", told)
		}
		if size := q.made(func() { q.off(2 * time.Hour); q.rest(15 * time.Minute) }); size > 0 {
			t.Errorf("%d B more were sent for the same message", size)
		}
	})
}
