package users

import (
	"reflect"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/envelope/room"
	"outrider/node/chat/internal/chat"
)

// withoutSweep keeps the minute's sweep from covering for a missing wake-up.
func (q *squad) withoutSweep() {
	for _, d := range q.all {
		locked(q.t, d.session(), func(s *Session) error {
			s.schedule.minute = s.Cfg.Clock.Elapsed() + time.Hour
			return nil
		})
	}
}

func TestATextFollowsTheKeysOfItsReaderAtOnce(t *testing.T) {
	for _, members := range []string{"BC", ten} {
		inSquad(t, len(members)+1, func(t *testing.T, q *squad) {
			q.withoutSweep()
			q.change(func() { q.a.keyless = q.one("B").user })
			q.create(false, members)
			q.says("A", "hello")
			q.settle()
			q.wantTexts("B")
			q.change(func() { q.a.keyless = nil })
			q.a.rosterChanged()
			q.rest(time.Second)
			give(q.a, q.b)
			q.rest(100 * time.Millisecond)
			q.wantTexts("B", "hello")
		})
	}
}

func TestWhatIsSavedFollowsANewMemberAtOnce(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.withoutSweep()
		q.create(true, "B")
		q.settle()
		q.put("A", "", "whole", "1")
		announced := q.submits(func() { q.put("B", "", "late", "2") })
		q.a.deliver(announced, func(bundle.Header) bool { return true })
		q.do("A", q.add("C"))
		q.among("AC")
		q.wantDrawer("C", "whole=1:A")
		give(q.b, q.a) // the content of the file; B has not heard of C
		q.among("AC")
		q.wantDrawer("C", "late=2:B whole=1:A")
	})
}

func TestMarksFollowAnUpdateOfAnotherDeviceAtOnce(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		a := q.one("A")
		q.join(a.user)
		q.settle()
		q.withoutSweep()
		q.change(func() { a.user.old = true })
		q.wantMade("a mark that nobody understands", nil, func() { a.mark(with(q.one("B").user.id), chat.MarkChange{Blocked: new(true)}) })
		q.wantMade("the update", map[string]int{"priority wrap": 1, "routine receipt": 1}, func() {
			q.change(func() { a.user.old = false })
			q.a.rosterChanged()
			q.rest(time.Second)
		})
	})
}

func TestWhoMissedTheirRemovalIsRemindedAtOnce(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.withoutSweep()
		q.create(false, "BC")
		q.settle()
		q.do("A", q.remove("C"))
		q.among("AB")
		all := func(bundle.Header) bool { return true }
		late := q.submits(func() { q.says("C", "anybody?") })
		q.one("C").node.deliver(q.submits(func() { q.b.deliver(late, all) }), all)
		if _, err := q.write("C", "again"); err == nil {
			t.Error("C still writes in the room")
		}
	})
}

func TestAStepOpensAsSoonAsTheEpochThatCarriesItsSecret(t *testing.T) {
	inSquad(t, 10, func(t *testing.T, q *squad) {
		q.withoutSweep()
		q.create(false, ten)
		q.do("A", q.role("B", room.Moderator)) // without the tree, so its step goes by pairs
		q.settle()
		direct := q.submits(func() {
			for _, d := range q.who("ACDEFGH") {
				q.one("B").text(d.user, "hello")
			}
		})
		all := func(bundle.Header) bool { return true }
		q.a.deliver(q.submits(func() { q.do("B", q.remove("J")); q.says("B", "after") }), all)
		q.wantTexts("A")
		q.a.deliver(direct, all)
		q.wantTexts("A", "after")
	})
}

// The node publishes only what differs from what the network has.
func TestPrekeysAreTheSameAfterARestart(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		published := func() (out []prekey.Publication) {
			locked(t, p.da.session(), func(s *Session) (err error) {
				out, err = s.parts.Epochs.Ring.Publications()
				return err
			})
			return out
		}
		before := published()
		p.rest(5 * time.Minute)
		p.a.restart()
		p.rest(time.Second)
		if !reflect.DeepEqual(before, published()) {
			t.Error("they differ")
		}
	})
}

func TestPrekeysThatWereRefusedGoSoon(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		q.a.change(func() { q.a.uncertified = true })
		q.change(func() { clear(q.prekeys) })
		q.a.restart()
		q.withoutSweep()
		q.rest(time.Second)
		q.a.change(func() { q.a.uncertified = false })
		q.rest(2 * time.Second)
		if d, _ := (roster{q.b}).Device(q.one("A").id); len(d.Prekeys) == 0 {
			t.Error("none is published")
		}
	})
}
