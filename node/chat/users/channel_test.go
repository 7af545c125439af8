package users

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/node/chat/internal/chat"
)

// onChannel has all nodes share a channel.
func (q *squad) onChannel(bps uint64) {
	for _, n := range q.nodes {
		n.change(func() { n.channel = chat.Channel{RateBps: bps, Nodes: len(q.nodes)} })
	}
}

// submits returns the bundles that all nodes submit while something is done.
func (q *squad) submits(do func()) (out []bundle.Bundle) {
	for _, n := range q.nodes {
		n.change(func() { n.submitted = new([]bundle.Bundle) })
	}
	do()
	for _, n := range q.nodes {
		n.change(func() { out, n.submitted = append(out, *n.submitted...), nil })
	}
	return out
}

// classes counts bundles by what a relay sees of them.
func classes(bs []bundle.Bundle) map[string]int {
	out := map[string]int{}
	for _, b := range bs {
		what := "message"
		switch h := b.Header; {
		case h.Kind == bundle.KindEpoch:
			what = "wrap"
		case h.Flags&bundle.FlagLive != 0:
			what = "position"
		case h.Flags&bundle.FlagReceipt != 0:
			what = "receipt"
		}
		out[fmt.Sprint(b.Header.Precedence, " ", what)]++
	}
	return out
}

func (q *squad) wantMade(what string, want map[string]int, do func()) {
	q.t.Helper()
	bs, size := q.submits(do), 0
	for _, b := range bs {
		size += len(b.Append(nil))
	}
	q.t.Logf("%s: %d B", what, size)
	if got := classes(bs); !maps.Equal(got, want) {
		q.t.Errorf("%s costs %v, want %v", what, got, want)
	}
}

func (q *squad) locate(who string) (last chat.Message) {
	for _, d := range q.who(who) {
		last = must(d.session().SendLocation(q.t.Context(), chat.LocationDraft{To: q.in, Location: phoneAt(48, 0), TTL: 5 * time.Minute}))
	}
	return last
}

func (q *squad) readAll(who string) {
	for _, d := range q.who(who) {
		for _, m := range q.messages(d) {
			if m.Unread {
				must(d.session().Read(q.t.Context(), m.ID))
			}
		}
	}
}

// deliver lets only some bundles through to a node.
func (n *node) deliver(bs []bundle.Bundle, which func(bundle.Header) bool) {
	n.change(func() {
		for _, b := range bs {
			if which(b.Header) {
				n.accept(b, 0, true)
			}
		}
	})
	n.w.rest(100 * time.Millisecond)
}

func TestPositionsInARoomHaveNoReceipts(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(false, "BC")
		q.meetFor(6 * time.Minute) // until the members have confirmed the room
		held := q.b.count()
		q.wantMade("positions, every other one missed", map[string]int{"routine position": 64}, func() {
			for range 32 {
				q.locate("AA")
				q.settle()
				q.readAll("BC")
			}
		})
		if got := q.b.count() - held; got != 1 {
			t.Errorf("%d positions are still carried", got)
		}
		q.says("A", "here")
		for _, b := range q.submits(q.settle) {
			if len(b.Payload) > 162 {
				t.Errorf("a receipt for one text has %d B", len(b.Payload))
			}
		}
		for range 14 {
			q.rest(30 * time.Second)
			if failed := must(q.one("A").session().Failures(t.Context())); len(failed) > 0 {
				t.Fatalf("the last position counts as %s", failed[0].State)
			}
		}
	})
}

func TestPositionsInARoomFormASeries(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(false, "BC")
		q.meetFor(6 * time.Minute)
		var before bundle.Bundle
		next := func(ttl time.Duration) (replaces bool) {
			b := q.submits(func() {
				must(q.one("A").session().SendLocation(t.Context(), chat.LocationDraft{To: q.in, Location: phoneAt(48, 0), TTL: ttl}))
			})[0]
			replaces, before = bundle.NewPurgeRecord(before, b.Header.Serial.Key).Valid(), b
			return replaces
		}
		next(time.Hour)
		for i := 2; i <= bundle.MaxSerial+2; i++ {
			if got := next(time.Hour); got != (i != bundle.MaxSerial+1) {
				t.Fatalf("position %d releases the key of the one before: %v", i, got)
			}
		}
		if next(time.Minute) {
			t.Error("a position is the tombstone of one that outlives it")
		}
		q.a.change(func() { q.a.unmarked = true })
		q.a.restart()
		if next(time.Hour); before.Header.Serial.Number != 0 {
			t.Error("an unmarked position has a serial")
		}
		q.settle()
	})
}

func TestUnmarkedBundlesTellRelaysNoKind(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		for _, n := range q.nodes {
			n.unmarked = true
			n.restart()
		}
		q.create(false, "BC")
		q.settle()
		q.wantMade("a position, a text and two receipts", map[string]int{"routine message": 4}, func() {
			q.locate("A")
			q.says("A", "here")
			q.settle()
		})
	})
}

func TestReceiptsKeepToTheirShareOfAChannel(t *testing.T) {
	tier.Sweep(t)
	inSquad(t, 8, func(t *testing.T, q *squad) {
		const all, rate = "ABCDEFGH", 9600
		q.create(false, all[1:])
		q.settle()
		q.onChannel(rate)
		var sent []chat.Message
		began, air := time.Now(), 0
		for _, b := range q.submits(func() {
			for i := range 24 {
				d := chat.Draft{To: q.in, Text: "report", Precedence: []bundle.Precedence{bundle.Routine, bundle.Routine, bundle.Flash}[i%3]}
				sent = append(sent, must(q.all[i%8].session().Send(t.Context(), d)))
				q.settle()
				q.readAll(all)
				q.settle()
			}
			q.rest(5 * time.Minute)
		}) {
			if b.Header.Flags&bundle.FlagReceipt != 0 {
				air += len(b.Append(nil)) + 200
			}
		}
		percent := float64(air*8*100) / rate / time.Since(began).Seconds()
		if t.Logf("receipts take %.1f %%", percent); percent == 0 || percent > 4 {
			t.Fail()
		}
		q.settle()
		for i, m := range sent {
			q.all[i%8].wantState(m.ID, chat.StateRead)
		}
	})
}

func TestRoutineTalliesOfABusyRoomAreSpaced(t *testing.T) {
	inSquad(t, 8, func(t *testing.T, q *squad) {
		q.create(false, "BCDEFGH")
		q.settle()
		q.onChannel(64_000)
		// confirmedWithin sends a text that only B gets, and reports whether B confirms it in time.
		confirmedWithin := func(p bundle.Precedence, d time.Duration, meanwhile func()) bool {
			m := must(q.one("A").session().Send(t.Context(), chat.Draft{To: q.in, Text: "report", Precedence: p}))
			give(q.a, q.b)
			q.rest(d)
			meanwhile()
			give(q.b, q.a)
			q.rest(100 * time.Millisecond)
			return q.one("A").message(m.ID).Delivered == 1
		}
		q.rest(5 * time.Minute)
		for _, step := range []struct {
			what       string
			precedence bundle.Precedence
			within     time.Duration
			meanwhile  func()
			want       bool
		}{
			{"the first text after a pause", bundle.Routine, 20 * time.Second, func() {}, true},
			{"the next text", bundle.Routine, 25 * time.Second, func() {}, false},
			{"a FLASH", bundle.Flash, 4 * time.Second, func() {}, true},
			{"a text after it", bundle.Routine, 65 * time.Second, func() {}, true},
			{"a text before a logout", bundle.Routine, 2 * time.Second, func() { q.b.svc.Lock(q.one("B").user.id) }, true},
		} {
			if got := confirmedWithin(step.precedence, step.within, step.meanwhile); got != step.want {
				t.Errorf("%s: confirmed within %v = %v, want %v", step.what, step.within, got, step.want)
			}
		}
	})
}

func TestReceiptsThatWaitForAirtimeGoAtLogout(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(false, "BC")
		q.settle()
		q.onChannel(1200)
		m := q.says("A", "report")
		meet(q.a, q.b)
		q.wantMade("waiting", nil, func() { q.rest(4 * time.Second) })
		q.b.svc.Lock(q.one("B").user.id)
		q.among("AB")
		if got := q.one("A").message(m.ID).Delivered; got != 1 {
			t.Errorf("delivered to %d", got)
		}
	})
}

func TestChangesOfARoomOnAThinChannel(t *testing.T) {
	inSquad(t, 9, func(t *testing.T, q *squad) {
		q.create(false, "BCDEFGH")
		q.settle()
		q.onChannel(9600)
		// Six wraps and their opening, and a wrap to tell H.
		q.wantMade("the first removal", map[string]int{"priority wrap": 8, "immediate message": 2}, func() { q.do("A", q.remove("H")) })
		q.among("ABCDE")
		q.wantMade("a newcomer", map[string]int{"priority wrap": 1, "immediate message": 2}, func() { q.do("A", q.add("I")) })
		secret := q.says("A", "secret")
		merge := classes(q.submits(func() {
			q.locate("ABCDEFGH")
			q.settle()
			q.one("C").node.restart()
			q.locate("ABCDEFGI")
			q.rest(2 * time.Minute)
			q.settle()
		}))
		if merge["priority wrap"] > 0 {
			t.Errorf("merge and restart cost %v", merge)
		}
		q.wantMade("the next removal", map[string]int{"priority wrap": 1, "immediate message": 3}, func() { q.do("A", q.remove("I")) })
		later := q.says("A", "later")
		q.settle()
		if q.opens("H", "A", secret) || q.opens("I", "A", later) || !q.opens("I", "A", secret) || !q.opens("G", "A", later) {
			t.Error("keys are with the wrong people")
		}
	})
}

func TestAMemberWhoIsBehindStartsNoEpoch(t *testing.T) {
	for _, lacks := range []string{"prekeys", "certificate", "change"} {
		inSquad(t, 4, func(t *testing.T, q *squad) {
			q.create(false, "BC")
			q.settle()
			d := q.one("D").user
			if lacks == "prekeys" {
				q.change(func() { q.b.keyless = d })
			} else if lacks == "certificate" {
				q.b.hide(d)
			}
			q.b.deliver(q.submits(func() { q.do("A", q.add("D")) }), func(h bundle.Header) bool { return lacks != "change" || h.Kind == bundle.KindEpoch })
			var m chat.Message
			if got := classes(q.submits(func() { m = q.says("B", "here") })); got["priority wrap"] > 0 {
				t.Errorf("without the %s a text costs %v", lacks, got)
			}
			q.settle()
			q.wantTexts("AC", "here")
			if got := q.opens("D", "B", m); got != (lacks == "prekeys") {
				t.Errorf("B lacks the %s, and D opens the text: %v", lacks, got)
			}
		})
	}
}

func TestFlashRaisesWhatOpensIt(t *testing.T) {
	for _, rate := range []uint64{0, 9600} { // wraps with the roster, and with an opening
		inSquad(t, 5, func(t *testing.T, q *squad) {
			q.onChannel(rate)
			flash := func() {
				must(q.one("A").session().Send(t.Context(), chat.Draft{To: q.in, Text: "contact", Precedence: bundle.Flash}))
			}
			first := q.submits(func() { q.create(false, "BCDE") })
			q.among("ADE")
			raised := q.submits(flash)
			openings := classes(first)["priority wrap"] - 4
			if got := classes(raised)["flash wrap"]; got != 2+openings {
				t.Errorf("%d wraps are raised for two readers who lack theirs", got)
			}
			q.b.deliver(append(first, raised...), func(h bundle.Header) bool { return h.Precedence >= bundle.Immediate })
			q.wantTexts("B", "contact")
			q.wantMade("the next FLASH", map[string]int{"flash message": 1}, flash)

			c := q.one("C").node // gets the first sending only, as a node that opens no copy
			c.deliver(first, func(bundle.Header) bool { return true })
			give(c, q.a)
			give(q.b, q.a)
			q.rest(time.Second)
			left := 0
			for _, b := range append(first, raised...) {
				if b.Header.Kind == bundle.KindEpoch && (agent{q.a}).Explain(t.Context(), b.ID()).Held {
					left++
				}
			}
			if left != 2*openings {
				t.Errorf("%d wraps and openings are still carried", left)
			}
		})
	}
}

func TestNoReplyKeysOnAThinChannel(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		q.onChannel(64_000)
		q.wantMade("a first text", map[string]int{"priority wrap": 1, "routine message": 1}, func() {
			q.one("A").text(q.one("B").user, "hello")
			q.settle()
		})
	})
}

func TestTalliesOfASmallRoomReplaceEachOther(t *testing.T) {
	inSquad(t, 4, func(t *testing.T, q *squad) {
		q.onChannel(256_000)
		q.create(false, "BCD")
		q.meetFor(6 * time.Minute)
		var sent []chat.Message
		held := q.b.count()
		for range 40 { // A hears none of the tallies meanwhile
			sent = append(sent, q.says("A", "report"))
			give(q.a, q.b)
			q.rest(10 * time.Second)
			q.readAll("B")
			q.rest(10 * time.Second)
		}
		if tallies := q.b.count() - q.b.repairNotes() - held - len(sent); tallies != 2 {
			t.Errorf("%d tallies are carried", tallies)
		}
		q.settle()
		q.readAll("CD")
		q.meetFor(time.Minute)
		for _, m := range sent {
			q.one("A").wantState(m.ID, chat.StateRead)
		}
	})
}

func TestOneMemberReplacesAnEpochThatIsDue(t *testing.T) {
	inSquad(t, 4, func(t *testing.T, q *squad) {
		q.create(false, "BCD")
		q.settle()
		q.onChannel(9600)
		q.inContact(3)
		locked(t, q.one("A").session(), func(s *Session) error {
			e, _ := s.parts.Epochs.Current(q.in)
			for range envelope.RefreshMessages {
				must(s.parts.Epochs.Ring.Draft(e))
			}
			return nil
		})
		allWrite := func() {
			for _, by := range []string{"A", "B", "C", "D"} { // none hears the others first
				q.says(by, "report")
			}
		}
		made := q.submits(func() {
			for range 12 {
				allWrite()
				q.settle()
			}
		})
		if got := fullKeys(made, 4); got != 1 {
			t.Errorf("%v keys were made, want one", got)
		}
		for _, d := range q.all { // a reset of security waits for nobody
			locked(t, d.session(), func(s *Session) error { return s.parts.Epochs.Ring.Refresh(s.parts.Epochs.SealedAs(q.in)) })
		}
		if got := fullKeys(q.submits(allWrite), 4); got != 4 {
			t.Errorf("%v keys were made after four resets, want four", got)
		}
	})
}
