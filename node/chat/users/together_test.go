package users

import (
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/receipts"
)

// inHut has a room of ten, of whom B to J share a node.
func inHut(t *testing.T, do func(t *testing.T, q *squad)) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		for _, name := range ten[1:] {
			d := q.device(q.user(string(name)), q.b)
			q.all = append(q.all, d)
			d.unlock()
		}
		q.settle()
		q.create(false, ten)
		q.settle()
		do(t, q)
	})
}

// with lists the readers of a message of A's that are in a state.
func (q *squad) with(m chat.Message, st chat.State) string {
	var names []string
	for _, r := range q.one("A").message(m.ID).Readers {
		if r.State == st {
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, "")
}

func (q *squad) reads(who string) {
	for _, d := range q.who(who) {
		must(d.session().Read(q.t.Context(), q.messages(d)[0].ID))
	}
}

func TestTalliesOfANodeGoTogether(t *testing.T) {
	inHut(t, func(t *testing.T, q *squad) {
		m := q.says("A", "report")
		give(q.a, q.b)
		q.rest(time.Second)
		q.reads("CF")
		q.b.svc.Lock(q.one("J").user.id)
		q.a, q.b = q.b, q.a
		if _, messages := q.kinds(func() { q.rest(receipts.Patience(10) + time.Second) }); messages != 1 {
			t.Errorf("%d bundles", messages)
		}
		q.settle()
		if got := q.with(m, chat.StateDelivered) + " " + q.with(m, chat.StateRead); got != "BDEGHI CF" {
			t.Errorf("delivered and read: %s", got)
		}
		q.one("J").unlock()
		q.settle()
		q.one("A").wantState(m.ID, chat.StateDelivered)
	})
}

func TestUnknownSignerHoldsUpNobody(t *testing.T) {
	inHut(t, func(t *testing.T, q *squad) {
		m := q.says("A", "report")
		give(q.a, q.b)
		q.rest(time.Minute)
		q.a.hide(q.one("B").user)
		q.settle()
		if got := q.with(m, chat.StateDelivered); got != "CDEFGHIJ" {
			t.Errorf("delivered to %s", got)
		}
		q.a.change(func() { q.a.updates = nil })
		q.rest(3 * time.Minute)
		q.a.change(func() {
			if len(q.a.updates) > 0 {
				t.Error("the others' tallies are taken again and again")
			}
		})
		q.a.show(q.one("B").user)
		q.settle()
		if got := q.with(m, chat.StateDelivered); got != ten {
			t.Errorf("delivered to %s", got)
		}
	})
}

func TestTalliesOfANodeSurviveCrashes(t *testing.T) {
	tier.Slow(t)
	inHut(t, func(t *testing.T, q *squad) {
		for step, cut := 1, true; cut; step++ {
			m := q.says("A", "report")
			give(q.a, q.b)
			q.rest(receipts.Patience(10) - 3*time.Second)
			q.b.change(func() { q.b.crashAt = q.b.steps + step })
			q.rest(5 * time.Second)
			q.b.change(func() { cut = q.b.crashed })
			q.b.restart()
			if q.tallied(10); q.with(m, chat.StateDelivered) != ten || step == 1 && !cut {
				t.Fatalf("crash at step %d, %v: delivered to %s", step, cut, q.with(m, chat.StateDelivered))
			}
		}
	})
}

// signed prepares a joint message of J's in which C confirms a message of A's, with somebody's signature.
func (q *squad) signed(by string, m chat.Message, kind envelope.Type) (send func()) {
	var tally content.Tally
	var at envelope.EpochID
	var signature envelope.Signature
	locked(q.t, q.one("A").session(), func(s *Session) error {
		b := must(s.parts.Hist.Get(m.ID)).Sealed
		at, tally.Ticks = b.Epoch, []content.Tick{{Kind: kind, ChainRanges: envelope.ChainRanges{Epoch: b.Epoch, Slot: b.Slot, Ranges: []envelope.Range{{From: b.Index, To: b.Index}}}}}
		return nil
	})
	for _, who := range []string{"C", by} {
		locked(q.t, q.one(who).session(), func(s *Session) error {
			own := must(s.parts.Epochs.Ring.Signer(at, content.TypeTally)).Sign(must(tally.Signed()))
			if who == "C" {
				copy(signature[:2], own[:])
			}
			if who == by {
				copy(signature[2:], own[2:])
			}
			return nil
		})
	}
	return func() {
		locked(q.t, q.one("J").session(), func(s *Session) error {
			body := must(content.JoinTallies([]content.Tally{tally}))
			return s.parts.Epochs.SendJoint(q.t.Context(), at, content.TypeTally, body, []envelope.Signature{signature}, bundle.Priority, time.Hour)
		})
		give(q.one("J").node, q.a)
		q.rest(time.Second)
	}
}

func TestNobodyTicksForAnother(t *testing.T) {
	inHut(t, func(t *testing.T, q *squad) {
		m := q.says("A", "report")
		for _, c := range []struct{ by, want string }{{"J", ""}, {"C", "C"}} {
			if q.signed(c.by, m, content.TypeRead)(); q.with(m, chat.StateRead) != c.want {
				t.Errorf("signed by %s: read by %q", c.by, q.with(m, chat.StateRead))
			}
		}
	})
}

func TestRepeatedTallyDeliversNothingToARestoredDevice(t *testing.T) {
	inSquad(t, 10, func(t *testing.T, q *squad) {
		q.create(false, ten)
		q.settle()
		q.beforeRepair() // TestStaleReceiptsUndoNoRecheck has the later releases
		c := q.one("C").node
		early := c.copyFolder()
		m := q.says("A", "one")
		repeat := q.signed("C", m, content.TypeReceipt)
		q.tallied(10)
		c.putBack(early, true)
		q.rest(2 * time.Minute)
		give(c, q.a)
		q.rest(time.Second)
		if repeat(); strings.Contains(q.with(m, chat.StateDelivered), "C") {
			t.Error("delivered to who has lost it")
		}
		q.meetFor(3 * time.Minute)
		q.wantTexts("C", "one")
		q.one("A").wantState(m.ID, chat.StateDelivered)
	})
}

// B removes J through direct conversations whose starts reach C after the step.
func TestStepOvertakesItsConversation(t *testing.T) {
	inSquad(t, 10, func(t *testing.T, q *squad) {
		q.create(false, ten)
		q.do("A", q.role("B", room.Moderator))
		q.settle()
		for _, d := range q.who("ACDEFGHI") {
			q.one("B").text(d.user, "hello")
		}
		c, late := q.one("C").node, map[bundle.ID]bool{}
		q.b.change(func() {
			for id := range q.b.held {
				if c.held[id] == nil {
					c.held[id], late[id] = &heldBundle{consumed: true, age: 365 * 24 * time.Hour}, true
				}
			}
		})
		q.do("B", q.remove("J"))
		q.says("B", "after")
		give(q.b, c)
		q.rest(time.Second)
		q.wantTexts("C")
		c.change(func() {
			for id := range late {
				delete(c.held, id)
			}
		})
		q.meetFor(2 * time.Minute)
		q.wantTexts("ABCDEFGHI", "after")
		q.one("C").wantTexts(q.one("B").user, "hello")
	})
}
