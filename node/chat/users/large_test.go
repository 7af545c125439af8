package users

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope/room"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/receipts"
)

// ten are the members of a room that is just large, but for A, who makes it.
const ten = "BCDEFGHIJ"

// kinds counts the bundles that A's node makes while something is done.
func (q *squad) kinds(do func()) (starts, messages int) {
	var before int
	q.a.change(func() { before = q.a.seq })
	do()
	q.a.change(func() {
		for _, h := range q.a.held {
			switch {
			case !h.own || h.seq <= before:
			case h.b.Header.Kind == bundle.KindEpoch:
				starts++
			default:
				messages++
			}
		}
	})
	return starts, messages
}

// tallied lets the tallies of a room of so many go and arrive.
func (q *squad) tallied(people int) {
	q.settle()
	q.rest(receipts.Patience(people))
	q.settle()
}

func (q *squad) unaware(at string) (names string) {
	r := must(q.one(at).session().Room(q.t.Context(), q.in)).Removal
	if r == nil {
		return "no removal"
	}
	for _, p := range r.Unaware {
		names += p.Name
	}
	return r.Of[0].Name + ":" + string(slices.Sorted(slices.Values([]rune(names))))
}

func TestLargeRoomFromFirstToLast(t *testing.T) {
	inSquad(t, 12, func(t *testing.T, q *squad) {
		q.create(false, ten+"K")
		for range 3 { // a past that is not worth sending to all
			q.do("A", set(room.Edit{Description: new(strings.Repeat("long ", 200) + time.Now().String()[14:20])}))
			q.rest(time.Second)
		}
		q.settle()
		first := q.says("C", "first")
		q.settle()
		q.wantTexts("A"+ten+"K", "first")
		q.tallied(11)
		q.one("C").wantState(first.ID, chat.StateDelivered)

		if starts, messages := q.kinds(func() { q.do("A", q.add("L")) }); starts != 2 || messages != 3 {
			t.Errorf("%d wraps and %d messages to add one, want a step, the news and a wrap, and a wrap and the past for L alone", starts, messages)
		}
		q.settle()
		second := q.says("L", "second")
		q.settle()
		if starts, messages := q.kinds(func() { q.do("A", q.remove("KL")) }); starts != 1 || messages != 4 {
			t.Errorf("%d wraps and %d messages to remove two, want a step and the news, the news for each of the two, and a wrap for K", starts, messages)
		}
		q.among("ABCDEFGHKL")
		third := q.says("B", "third")
		q.rest(receipts.Patience(10))
		q.among("ABCDEFGHKL")
		for _, at := range []string{"A", "H"} {
			if got := q.unaware(at); !strings.HasSuffix(got, ":IJ") {
				t.Errorf("%s: the removal is unknown to %s", at, got)
			}
		}
		q.tallied(10)
		q.one("H").node.restart()
		if got := q.unaware("H"); !strings.HasSuffix(got, ":") {
			t.Errorf("the removal is unknown to %s", got)
		}
		q.wantTexts("A"+ten, "first", "second", "third")
		q.wantTexts("K", "first", "second")
		q.wantTexts("L", "second")
		if q.opens("K", "B", third) || q.opens("L", "B", third) || q.opens("L", "C", first) || !q.opens("K", "L", second) {
			t.Error("keys are with the wrong people")
		}
	})
}

// A moderator who has no tree, and has written with everybody.
func TestRemovalThroughDirectConversations(t *testing.T) {
	inSquad(t, 10, func(t *testing.T, q *squad) {
		q.create(false, ten)
		q.do("A", q.role("B", room.Moderator))
		for _, d := range q.who("ACDEFGH") {
			q.one("B").text(d.user, "hello")
		}
		q.settle()
		q.a = q.one("B").node
		if starts, messages := q.kinds(func() { q.do("B", q.remove("J")) }); starts != 2 || messages != 3 {
			t.Errorf("%d starts and %d messages, want wraps for I and J, a step for the seven others, and news twice", starts, messages)
		}
		q.settle()
		m := q.says("I", "after")
		q.settle()
		q.wantTexts("ABCDEFGHI", "after")
		if q.opens("J", "I", m) {
			t.Error("the removed has the keys")
		}
	})
}

func TestTallies(t *testing.T) {
	tier.Slow(t)
	inSquad(t, 20, func(t *testing.T, q *squad) {
		q.create(false, "BCDEFGHIJKLMNOPQRST")
		second := q.join(q.one("B").user)
		q.meetFor(time.Minute)
		b := q.one("B").session()
		count := func(m chat.Message, st chat.State) int {
			return strings.Count(reach(q.one("A").message(m.ID)), string(st))
		}
		routine := q.says("A", "routine")
		q.settle()
		must(b.Read(t.Context(), q.messages(q.one("B"))[0].ID))
		q.one("B").node.restart() // what is owed outlasts it
		q.settle()
		if n := count(routine, chat.StateDelivered) + count(routine, chat.StateRead); n != 0 {
			t.Errorf("%d tallies did not wait", n)
		}
		q.tallied(21)
		if count(routine, chat.StateDelivered) != 18 || count(routine, chat.StateRead) != 1 || q.messages(second)[0].Unread {
			t.Errorf("%s; unread on B's other device: %v", reach(q.one("A").message(routine.ID)), q.messages(second)[0].Unread)
		}

		a := q.one("A").session()
		for name, send := range map[string]func() chat.Message{
			"urgent": func() chat.Message {
				return must(a.Send(t.Context(), chat.Draft{To: q.in, Text: "now", Precedence: bundle.Immediate}))
			},
			"a file": func() chat.Message {
				return must(a.SendFile(t.Context(), chat.FileDraft{To: q.in, Name: "map"}, bytes.NewReader(noise(20_000))))
			},
			"many texts": func() (m chat.Message) {
				for range 30 {
					m = q.says("A", "one of many")
				}
				return m
			},
		} {
			m := send()
			q.settle()
			if n := count(m, chat.StateDelivered); n != 19 {
				t.Errorf("%s: delivered to %d without waiting", name, n)
			}
			if r := must(a.parts.Hist.Get(m.ID)); q.one("C").node.holds(r.Sealed.ID) {
				t.Errorf("%s: still carried", name)
			}
		}
	})
}

func (n *node) holds(id bundle.ID) (held bool) {
	n.change(func() { held = n.held[id] != nil })
	return held
}

// The opening of an epoch is one bundle for all users of a node.
func TestLockedNeighbourOpensALargeEpochLater(t *testing.T) {
	inSquad(t, 10, func(t *testing.T, q *squad) {
		late := q.device(q.user("K"), q.one("B").node)
		q.all = append(q.all, late)
		late.unlock()
		q.settle()
		late.node.svc.Lock(late.user.id)
		q.create(true, ten+"K")
		q.says("A", "first")
		q.do("A", q.remove("J"))
		q.says("A", "second")
		q.settle()
		late.unlock()
		q.rest(time.Second)
		q.wantTexts("BK", "first", "second")
	})
}

func TestAwayWhileManyEpochsBegin(t *testing.T) {
	tier.Slow(t)
	inSquad(t, 11, func(t *testing.T, q *squad) {
		q.create(false, ten)
		q.settle()
		var want []string
		for i := range 80 {
			q.do("A", []room.Change{q.add("K"), q.remove("K")}[i%2])
			want = append(want, fmt.Sprint(i))
			q.says("A", want[i])
			if i%20 == 19 {
				q.off(7 * 24 * time.Hour)
			}
		}
		meet(q.a, q.one("C").node)
		q.rest(2 * time.Minute)
		q.wantTexts("C", want...)
	})
}

// The issuer keeps all of a step from the archive's reader: members pass it on.
func TestArchiveFollowsALargeRoom(t *testing.T) {
	inSquad(t, 11, func(t *testing.T, q *squad) {
		keeper := q.join(q.user("Keeper"))
		q.settle()
		q.nameEverywhere(keeper.user)
		q.create(false, ten+"K")
		q.says("A", "first")
		q.settle()
		q.do("A", q.remove("I"))
		q.says("A", "second")
		q.settle()
		var step bundle.ID
		q.do("A", q.remove("H"))
		q.a.change(func() {
			tags := q.one("I").session().parts.Epochs.Ring.Tags()
			for _, id := range bySeq(q.a.held) {
				if h := q.a.held[id]; h.own && slices.Contains(tags, h.b.Header.Tag) && len(h.b.Payload) > 600 {
					step = id
				}
			}
		})
		keeper.node.change(func() { keeper.node.held[step] = &heldBundle{consumed: true, age: 365 * 24 * time.Hour} })
		q.says("A", "third")
		q.settle()
		var got []string
		for _, e := range keeper.queue(t) {
			if e.Text != "" {
				got = append(got, e.Text)
			}
		}
		if step == (bundle.ID{}) || !slices.Equal(got, []string{"first", "second", "third"}) {
			t.Errorf("the archive has %q", got)
		}
	})
}

// As TestChangeOfARoomSurvivesCrashes, for a step and for a start with an opening.
func TestLargeEpochSurvivesCrashes(t *testing.T) {
	tier.Sweep(t)
	inSquad(t, 10, func(t *testing.T, q *squad) {
		q.create(true, ten)
		q.settle()
		var said []string
		for _, crashes := range []string{"A", "B"} {
			for _, cold := range []bool{false, true} {
				for step, cut := 1, true; cut; step++ {
					n := q.one(crashes).node
					n.change(func() { n.crashAt = n.steps + step })
					if s := q.one("A").session(); cold {
						locked(t, s, func(s *Session) error { _ = s.parts.Epochs.Ring.Refresh(s.parts.Epochs.SealedAs(q.in)); return nil })
					}
					change := q.remove("J")
					if !strings.HasSuffix(q.members(q.one("A")), "J") {
						change = q.add("J")
					}
					_ = q.try("A", change)
					meet(q.a, q.b)
					q.rest(time.Second)
					n.change(func() { cut = n.crashed })
					n.restart()
					said = append(said, fmt.Sprint(crashes, cold, step))
					q.says("A", said[len(said)-1])
					meet(q.a, q.b)
					q.rest(time.Second)
					if q.wantTexts("B", said...); t.Failed() {
						t.FailNow()
					}
				}
			}
		}
		q.among("AC")
		q.wantTexts("C", said...)
	})
}

// What waits for a locked user is delivered to the others of the node again. They must not take
// it for the second message in one place, and ask the whole room for it.
func TestSharedNodeRaisesNoAlarm(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		late := q.device(q.user("D"), q.b)
		q.all = append(q.all, late)
		late.unlock()
		q.settle()
		q.create(true, "BCD")
		q.settle()
		q.b.svc.Lock(late.user.id)
		q.do("A", set(room.Edit{Title: new("Renamed")}))
		q.settle()
		q.a = q.b
		if starts, messages := q.kinds(func() { q.b.restart(); q.rest(5 * time.Second) }); starts+messages > 0 {
			t.Errorf("%d bundles after a restart", starts+messages)
		}
		q.wantMembers("BD", "Renamed:ABCD")
		for p := range (storeOf{q.b}).List("chat-done", "") {
			t.Errorf("%x is noted, and all have had it", p.Key)
		}
	})
}
