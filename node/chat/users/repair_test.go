package users

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/repair"
	"outrider/node/chat/say"
)

// beforeRepair makes all users run a release without repair notes.
func (w *world) beforeRepair() {
	w.change(func() {
		for _, u := range w.users {
			u.lacks = u.lacks.With(uint64(content.KindRepair))
		}
	})
}

func withAndWithoutRepair(t *testing.T, do func(t *testing.T, p *pair)) {
	t.Run("repair notes", func(t *testing.T) { today(t, do) })
	t.Run("release 4", func(t *testing.T) {
		today(t, func(t *testing.T, p *pair) {
			p.beforeRepair()
			do(t, p)
		})
	})
}

// exchange spreads the prekeys, and lets all nodes meet every two seconds.
func (w *world) exchange(d time.Duration) {
	w.rest(0)
	for _, n := range w.nodes {
		n.change(func() { n.neighbours = len(w.nodes) - 1 })
		n.rosterChanged()
	}
	for range d / (2 * time.Second) {
		w.rest(2 * time.Second)
		for i, a := range w.nodes {
			for _, b := range w.nodes[i+1:] {
				meet(a, b)
			}
		}
	}
	w.rest(time.Millisecond)
}

func (w *world) isRepairNote(b bundle.Bundle) bool {
	for id := range w.devices {
		if b.Header.Kind == bundle.KindMessage && b.Header.Tag == repair.Tag([32]byte{1}, id) {
			return true
		}
	}
	return false
}

func (n *node) repairNotes() (count int) {
	n.change(func() {
		for _, h := range n.held {
			if n.w.isRepairNote(h.b) {
				count++
			}
		}
	})
	return count
}

func (q *squad) notesMade(do func()) int {
	return len(slices.DeleteFunc(q.submits(do), func(b bundle.Bundle) bool { return !q.isRepairNote(b) }))
}

// drop loses the bundles that match, without a trace.
func (n *node) drop(match func(bundle.Header) bool) {
	n.change(func() { maps.DeleteFunc(n.held, func(_ bundle.ID, h *heldBundle) bool { return match(h.b.Header) }) })
}

func isWrap(h bundle.Header) bool { return h.Kind == bundle.KindEpoch }

func (d *device) row(id chat.MessageID) *history.Record {
	s := d.session()
	s.mu.Lock()
	defer s.mu.Unlock()
	return must(s.parts.Hist.Get(id))
}

func (d *device) wantResent(id chat.MessageID, want int) {
	d.node.w.t.Helper()
	if got := len(d.row(id).Past); got != want {
		d.node.w.t.Errorf("the message was encrypted again %d times, want %d", got, want)
	}
}

// note sends a repair note that the device's own code would not.
func (d *device) note(to *device, n repair.Note) {
	purge := bundle.PurgeKey(history.NewID())
	h := must(d.session().parts.Epochs.Header(repair.Tag([32]byte{1}, to.id), bundle.Routine, time.Hour, purge, bundle.KindMessage, 0))
	b := must(bundle.New(h, must(repair.Seal(d.keys.Device, to.keys.Device.Public(), h.Raw(), purge, n)), 0))
	d.node.change(func() { d.node.accept(b, 0, false) })
}

// claimsToLack sends the answer that a device cannot open a message.
func (d *device) claimsToLack(author *device, id chat.MessageID) {
	r := author.row(id)
	n := repair.Note{Answer: true}
	n.Add(repair.Chain{Epoch: r.Sealed.Epoch}, repair.Entry{Sent: r.SentMS, Index: r.Sealed.Index, Status: repair.NoKey})
	d.note(author, n)
}

func TestWhateverIsLostIsSentAgain(t *testing.T) {
	file := bytes.Repeat([]byte("map"), 9000)
	for _, lost := range []bundle.Kind{bundle.KindEpoch, bundle.KindMessage, bundle.KindBlob} {
		for _, readers := range []string{"B", "BC"} {
			t.Run(fmt.Sprint(lost, " for ", readers), func(t *testing.T) {
				inSquad(t, 3, func(t *testing.T, q *squad) {
					a := q.one("A")
					q.create(true, readers)
					flash := a.send(chat.Draft{To: q.in, Text: "contact", Precedence: bundle.Flash})
					routine := a.sendMap(chat.FileDraft{To: q.in}, file)
					q.a.drop(func(h bundle.Header) bool { return h.Kind == lost })
					q.exchange(30 * time.Second)
					a.wantState(flash.ID, chat.StateDelivered)
					q.exchange(90 * time.Second)
					a.wantState(routine.ID, chat.StateDelivered)
					a.wantResent(routine.ID, 1)
					q.wantTexts(readers, "contact", "")
					for _, d := range q.who(readers) {
						wantFile(t, d, file, false)
					}
					if n := q.notesMade(func() { q.meetFor(time.Hour) }) + q.a.repairNotes(); n != 0 {
						t.Errorf("%d notes after the repair, want none", n)
					}
				})
			})
		}
	}
}

func TestBothEndsSeeARepair(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		m := p.da.text(p.bob, "orders")
		p.a.drop(isWrap)
		wantFact := func(code string) {
			t.Helper()
			facts := must(p.da.session().Why(t.Context(), m.ID)).Facts
			if !slices.ContainsFunc(facts, func(s say.Sentence) bool { return s.Code == code }) {
				t.Errorf("facts = %v, want %s among them", facts, code)
			}
		}
		must(p.da.session().Retry(t.Context(), m.ID)) // asks without waiting
		p.rest(2 * time.Second)
		wantFact("readers_asked")
		give(p.a, p.b)
		p.rest(7 * time.Second)
		if got := p.db.refusals(t); !slices.Equal(got, []string{chat.RefusedRefetching}) {
			t.Errorf("the reader is told %q, want that a message is fetched again", got)
		}
		p.settle()
		p.db.wantTexts(p.alice, "orders")
		wantFact("encrypted_again")
		if got := p.db.refusals(t); len(got) != 0 {
			t.Errorf("the reader is still told %q, want nothing", got)
		}
	})
}

func TestAnAnswerSaysNoMoreThanTheLostReceipt(t *testing.T) {
	group(t, 4, "BCD", func(t *testing.T, q *squad) {
		c := q.one("C")
		c.node.rule(c.user, chat.Policy{NoReadReceipts: "quiet"}) // the author would accept a read receipt
		m := q.says("A", "move at six")
		for _, d := range q.who("BCD") {
			give(q.a, d.node)
		}
		q.rest(time.Second)
		q.readAll("BC")
		q.rest(5 * time.Second)
		for _, d := range q.who("BCD") {
			d.node.drop(func(h bundle.Header) bool { return h.Flags&bundle.FlagReceipt != 0 })
		}
		q.exchange(time.Minute)
		q.one("A").wantState(m.ID, chat.StateDelivered)
		q.one("A").wantResent(m.ID, 0)
		if got := q.with(m, chat.StateRead); got != "B" {
			t.Errorf("read by %q, want B alone", got)
		}
	})
}

func TestAnAbsentReaderCostsOneQuery(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		var last chat.Message
		talk := func() {
			for range 10 {
				last = q.says("A", "report")
				q.meetFor(5 * time.Minute)
			}
		}
		if n := q.notesMade(talk); n != 0 {
			t.Errorf("%d notes while all confirm, want none", n)
		}
		q.b.svc.Lock(q.one("B").user.id)
		if n := q.notesMade(func() { talk(); q.a.restart(); talk() }); n != 1 {
			t.Errorf("%d notes for a reader who is logged out, want 1", n)
		}
		q.one("B").unlock()
		if n := q.notesMade(func() { q.exchange(3 * time.Minute) }); n != 1 {
			t.Errorf("%d notes after the login, want the answer alone", n)
		}
		q.one("A").wantState(last.ID, chat.StateDelivered)
		q.one("A").wantResent(last.ID, 0)
	})
}

func TestALoginEarnsNoQueriesOnASlowChannel(t *testing.T) {
	group(t, 6, "BCDEF", func(t *testing.T, q *squad) {
		q.onChannel(9600)
		for _, d := range q.who("BCDEF") {
			d.node.svc.Lock(d.user.id)
		}
		q.says("A", "report")
		if n := q.notesMade(func() { q.meetFor(10 * time.Minute) }); n != 2 {
			t.Fatalf("%d queries for five readers who are logged out, want a burst of 2", n)
		}
		q.a.svc.Lock(q.one("A").user.id)
		q.one("A").unlock()
		if n := q.notesMade(func() { q.meetFor(10 * time.Minute) }); n != 0 {
			t.Errorf("%d more queries after the author's login, want none", n)
		}
		if n := q.notesMade(func() { q.meetFor(2 * time.Hour) }); n != 3 {
			t.Errorf("%d more queries in two hours, want the other 3", n)
		}
	})
}

func TestAQueryIsReplacedOnceAfterAnUnknownDowntime(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		q.b.svc.Lock(q.one("B").user.id)
		q.says("A", "report")
		if n := q.notesMade(func() { q.meetFor(time.Hour) }); n != 1 {
			t.Fatalf("%d notes for a reader who is logged out, want 1", n)
		}
		q.a.down()
		q.rest(time.Hour)
		q.a.change(func() {
			for _, h := range q.a.held {
				h.lacks = time.Hour
			}
		})
		made := q.notesMade(func() {
			q.a.up()
			q.one("A").unlock()
			q.meetFor(time.Hour)
		})
		if held := q.a.repairNotes(); made != 1 || held != 1 {
			t.Errorf("%d notes made and %d held after the downtime, want 1 of each", made, held)
		}
	})
}

func TestAReceiptOutlastsAFullDisk(t *testing.T) {
	withAndWithoutRepair(t, func(t *testing.T, p *pair) {
		m := p.da.text(p.bob, "contact")
		give(p.a, p.b)
		p.rest(time.Second)
		p.a.change(func() { p.a.failing = chat.ErrFull })
		give(p.b, p.a)
		p.rest(90 * time.Second)
		p.a.change(func() { p.a.failing = nil })
		p.rest(time.Minute)
		p.da.wantState(m.ID, chat.StateDelivered)
	})
}

func TestARecheckWaitsForItsAuthorAndGoesByPages(t *testing.T) {
	today(t, func(t *testing.T, p *pair) {
		first := p.da.text(p.bob, "kept")
		p.settle()
		backup := p.b.copyFolder()
		const lost = repair.MaxEntries + 5
		for i := range lost {
			p.da.text(p.bob, fmt.Sprint(i))
		}
		p.settle()
		p.a.down()
		p.b.putBack(backup, true)
		p.rest(time.Minute)
		p.b.down()
		p.rest(8 * 24 * time.Hour)
		p.b.up()
		p.db.unlock()
		p.a.up()
		p.da.unlock()
		p.exchange(12 * time.Second)
		p.a.restart()
		p.exchange(time.Minute)
		if got := must(p.db.session().Conversations(t.Context()))[0].Unread; got != lost+1 {
			t.Errorf("the restored device has %d messages, want %d", got, lost+1)
		}
		p.da.wantResent(first.ID, 0)
	})
}

func TestRepeatedLossesAreDeferredAndNotDropped(t *testing.T) {
	withAndWithoutRepair(t, func(t *testing.T, p *pair) {
		var want []string
		for i := range 3 {
			backup := p.b.copyFolder()
			want = append(want, fmt.Sprint("order ", i))
			p.da.text(p.bob, want[i])
			p.settle()
			p.b.putBack(backup, true)
			p.exchange(3 * time.Minute)
		}
		if p.bob.lacks != (identity.Kinds{}) {
			p.rest(24 * time.Hour)
			p.settle()
		}
		p.db.wantTexts(p.alice, want...)
	})
}

func TestStaleReceiptsUndoNoRecheck(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		c := q.one("C").node
		backup := c.copyFolder()
		m := q.says("A", "one")
		give(q.a, c)
		stale := q.submits(func() { q.rest(5 * time.Second) })
		c.putBack(backup, true)
		q.among("AB")
		q.tell()
		q.rest(10 * time.Second)
		original := q.one("A").row(m.ID).Sealed.ID
		giveOnly(q.a, c, func(id bundle.ID) bool { return id != original })
		q.rest(10 * time.Second)
		give(c, q.a)
		q.rest(2 * time.Second)
		q.one("A").wantResent(m.ID, 1)
		q.a.deliver(stale, func(bundle.Header) bool { return true })
		q.rest(time.Second)
		if got := q.with(m, chat.StateDelivered); len(stale) == 0 || got != "B" {
			t.Errorf("after %d stale receipts it is delivered to %q, want B alone", len(stale), got)
		}
		q.exchange(time.Minute)
		q.wantTexts("C", "one")
		q.one("A").wantState(m.ID, chat.StateDelivered)
	})
}

func TestFalseAnswersGainNothing(t *testing.T) {
	group(t, 5, "BCD", func(t *testing.T, q *squad) {
		a := q.one("A")
		m := q.says("A", "secret")
		recalled := q.says("A", "recalled")
		must(a.session().Recall(t.Context(), recalled.ID))
		q.a.drop(func(bundle.Header) bool { return true })
		q.do("A", q.add("E"))
		q.do("A", q.remove("D"))
		tell := func(who string, id chat.MessageID) {
			for _, d := range q.who(who) {
				d.claimsToLack(a, id)
				give(d.node, q.a)
			}
			q.rest(3 * time.Second)
		}
		q.revoke(q.one("C").user)
		tell("CDE", m.ID) // revoked, removed, and added later
		tell("B", recalled.ID)
		a.wantResent(m.ID, 0)
		a.wantResent(recalled.ID, 0)
		for range 40 {
			tell("B", m.ID)
		}
		a.wantResent(m.ID, 4) // at once, and after 10, 20 and 40 s
		for _, who := range []string{"C", "D", "E"} {
			if q.opens(who, "A", m) {
				t.Errorf("%s is in the epoch of the repaired message, want only B", who)
			}
		}
	})
}

func TestOneAuthorRepairsALargeRoom(t *testing.T) {
	inSquad(t, 10, func(t *testing.T, q *squad) {
		q.create(false, ten)
		q.among("ABCDEFGHI")
		for _, n := range q.nodes {
			n.drop(isWrap) // J never gets the room's key
		}
		before := q.epochsAt("A")
		for _, by := range "ABCD" {
			q.says(string(by), string(by))
		}
		q.exchange(3 * time.Minute)
		if got := strings.Join(slices.Sorted(slices.Values(texts(q.messages(q.one("J"))))), ""); got != "ABCD" {
			t.Errorf("J has the texts %q, want ABCD", got)
		}
		if got := q.epochsAt("A") - before; got != 1 {
			t.Errorf("the repair has started %d epochs, want 1", got)
		}
	})
}

func TestARestoredDeviceGetsFetchedMailBesideALinkedOne(t *testing.T) {
	group(t, 2, "B", func(t *testing.T, q *squad) {
		backup := q.b.copyFolder()
		q.says("A", "one")
		q.settle()
		q.fetchAll("B")
		q.settle()
		q.another(q.one("B").user)
		q.b.putBack(backup, true)
		q.exchange(time.Minute)
		q.wantTexts("B", "one")
	})
}

func TestAnOldPurgeUndoesNoRecheck(t *testing.T) {
	today(t, func(t *testing.T, p *pair) {
		backup := p.b.copyFolder()
		m := p.da.text(p.bob, "one")
		p.settle()
		p.b.putBack(backup, true)
		p.tell()
		p.rest(10 * time.Second)
		give(p.a, p.b)
		p.rest(10 * time.Second)
		p.change(func() { p.a.keyless = p.bob }) // so it cannot be encrypted again yet
		give(p.b, p.a)
		p.rest(2 * time.Second)
		p.a.restart()
		p.rest(2 * time.Second)
		if got := p.da.message(m.ID).State; got == chat.StateDelivered {
			t.Errorf("state = %s, want one that is on its way", got)
		}
		p.change(func() { p.a.keyless = nil })
		p.exchange(2 * time.Minute)
		p.db.wantTexts(p.alice, "one")
	})
}

func TestARecallGoesOutWhileARepairWaits(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		a := q.one("A")
		m := q.says("A", "wrong order")
		q.among("AB")
		q.a.change(func() { q.a.full = true })
		q.one("C").claimsToLack(a, m.ID)
		give(q.one("C").node, q.a)
		q.rest(2 * time.Second)
		a.wantResent(m.ID, 1)
		q.a.change(func() { q.a.full = false })
		must(a.session().Recall(t.Context(), m.ID))
		q.settle()
		wantShredded(t, "wrong order", q.all...)
	})
}

func TestASeriesOfFlashesCausesNoQuery(t *testing.T) {
	inSquad(t, 10, func(t *testing.T, q *squad) {
		q.onChannel(24_000)
		q.create(false, ten)
		q.meetFor(15 * time.Minute)
		notes := q.notesMade(func() {
			for _, d := range q.who("ABCDEF") {
				d.send(chat.Draft{To: q.in, Text: "contact", Precedence: bundle.Flash})
				q.exchange(20 * time.Second)
			}
			q.exchange(3 * time.Minute)
		})
		if notes != 0 {
			t.Errorf("%d notes while all receipts are on their way, want none", notes)
		}
	})
}

func TestAReaderWhoIsEntitledAgainIsAsked(t *testing.T) {
	group(t, 2, "B", func(t *testing.T, q *squad) {
		b := q.one("B").user
		q.change(func() { b.guest = true })
		q.says("A", "one")
		q.a.drop(func(bundle.Header) bool { return true })
		q.rest(time.Minute) // the query waits at A
		q.a.rule(b, chat.Policy{NoGuests: "closed"})
		q.exchange(3 * time.Minute)
		q.wantTexts("B")
		q.a.rule(b, chat.Policy{})
		q.exchange(2 * time.Minute)
		q.wantTexts("B", "one")
	})
}

func TestARecallNamesTheFirstOfManyEncryptions(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		a := q.one("A")
		m := q.says("A", "wrong order")
		q.among("AB")
		s := a.session()
		for range content.MaxRecalls + 1 {
			r := a.row(m.ID)
			r.State = chat.StateFailed
			r.Fail = history.FailUnarchived // so a retry encrypts it again
			q.ok(s.locked(func() error { return s.parts.Outbox.Retry(t.Context(), r) }))
		}
		a.wantResent(m.ID, content.MaxRecalls-1)
		must(s.Recall(t.Context(), m.ID))
		q.among("AB")
		wantShredded(t, "wrong order", q.one("B"))
	})
}

func TestARestoreBringsBackNothingBurnedRecalledOrExpired(t *testing.T) {
	today(t, func(t *testing.T, p *pair) {
		backup := p.b.copyFolder()
		p.da.text(p.bob, "kept")
		p.da.send(chat.Draft{To: with(p.bob.id), Text: "burned", Burn: time.Second})
		p.da.send(chat.Draft{To: with(p.bob.id), Text: "expired", TTL: time.Minute})
		recalled := p.da.text(p.bob, "recalled")
		p.settle()
		p.db.readText(with(p.alice.id), "burned")
		must(p.da.session().Recall(t.Context(), recalled.ID))
		p.a.drop(func(bundle.Header) bool { return true }) // the recall is lost
		p.exchange(time.Minute)
		p.b.putBack(backup, true)
		p.exchange(time.Minute)
		p.db.wantTexts(p.alice, "kept")
	})
}

func TestNoRepairBringsBackWhatTheReaderDeleted(t *testing.T) {
	for _, reset := range []bool{false, true} {
		group(t, 3, "BC", func(t *testing.T, q *squad) {
			a, b := q.one("A"), q.one("B")
			backup := q.b.copyFolder()
			q.says("A", "emptied")
			q.among("AB")
			_, _, err := b.session().finder.Empty(t.Context(), q.in)
			q.ok(err)
			m := q.says("A", "deleted")
			q.says("A", "kept")
			q.among("AB")
			q.ok(b.talk().Delete(t.Context(), b.find(q.in, "deleted").ID))
			q.among("AB")
			q.a.drop(func(bundle.Header) bool { return true }) // so C needs a repair too
			if reset {
				q.resetB()
			} else {
				q.b.putBack(backup, true)
			}
			q.exchange(3 * time.Minute)
			q.wantTexts("B", "kept")
			q.wantTexts("C", "emptied", "deleted", "kept")
			a.wantState(m.ID, chat.StateDelivered)
		})
	}
}

// The sender hears nothing of B, and encrypts both messages again for the whole room.
func TestAReaderDropsWhatItErasedThoughItsReceiptsWereLost(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		a, b, c := q.one("A"), q.one("B"), q.one("C")
		burned := a.send(chat.Draft{To: q.in, Text: "burned", Burn: time.Second})
		deleted := q.says("A", "deleted")
		give(q.a, q.b)
		q.rest(time.Second)
		b.readText(q.in, "burned")
		q.ok(b.talk().Delete(t.Context(), b.find(q.in, "deleted").ID))
		q.rest(2 * time.Minute)
		q.b.drop(func(bundle.Header) bool { return true })
		for _, m := range []chat.Message{burned, deleted} {
			c.claimsToLack(a, m.ID)
			give(c.node, q.a)
			q.rest(2 * time.Second)
			a.wantResent(m.ID, 1)
		}
		q.exchange(3 * time.Minute)
		q.wantTexts("C", "burned", "deleted")
		q.wantTexts("B", "") // a placeholder without content
	})
}

func TestNoRepairBringsBackTheEditOfADeletedMessage(t *testing.T) {
	today(t, func(t *testing.T, p *pair) {
		backup := p.b.copyFolder()
		m := p.da.text(p.bob, "at six")
		must(p.da.talk().Edit(t.Context(), m.ID, "at seven"))
		p.settle()
		must(0, p.db.talk().Delete(t.Context(), p.db.with(p.alice)[0].ID))
		p.settle()
		p.b.putBack(backup, true)
		p.exchange(time.Minute)
		if got := len(p.db.rows()); got != 0 {
			t.Errorf("the restored device has %d rows, want none", got)
		}
	})
}
