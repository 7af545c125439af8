package users

import (
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A board was off for three days, and its clock is vouched for only hours after
// the start. What was there before ends in time, also for who logs in later;
// what was written and received since lives as long as it was to.
func TestTimeSwitchedOffEndsOnlyWhatIsOld(t *testing.T) {
	tier.Sweep(t)
	scene(t, func(t *testing.T, p *pair) {
		const day, off = 24 * time.Hour, 3 * 24 * time.Hour
		carol := p.user("Carol")
		dc := p.device(carol, p.b)
		dc.unlock()
		p.settle()
		send := func(from *device, to *user, text string) chat.Message {
			t.Helper()
			m, err := from.session().Send(t.Context(), chat.Draft{To: with(to.id), Text: text, TTL: 4 * day})
			if err != nil {
				t.Fatal(err)
			}
			return m
		}
		send(p.da, p.bob, "old")
		send(p.da, carol, "old")
		p.settle()
		p.db.wantTexts(p.alice, "old")
		dc.wantTexts(p.alice, "old")

		p.b.down()
		p.rest(off)
		p.b.change(func() { p.b.uncounted = off })
		p.b.up()
		p.db.unlock()
		send(p.da, p.bob, "new")
		p.settle()
		sent := send(p.db, p.alice, "answer")
		p.settle()
		p.rest(5 * time.Hour)
		if err := p.b.svc.CountOff(t.Context(), off); err != nil {
			t.Fatal(err)
		}
		p.rest(2 * time.Minute)
		p.db.wantTexts(p.alice, "old", "new", "answer")
		p.db.wantState(sent.ID, chat.StateDelivered)

		p.b.restart() // counts nothing twice
		p.db.wantTexts(p.alice, "old", "new", "answer")
		p.b.svc.Lock(carol.id)
		p.rest(18 * time.Hour) // a minute short of four days
		p.db.wantTexts(p.alice, "old", "new", "answer")
		p.rest(2 * time.Hour)
		p.db.wantTexts(p.alice, "", "new", "answer") // a note that nobody had read it
		dc.unlock()
		dc.wantTexts(p.alice, "")
		p.rest(2*day + 20*time.Hour)
		p.db.wantTexts(p.alice, "", "new", "answer")
		p.rest(8 * time.Hour)
		p.db.wantTexts(p.alice, "", "", "")
	})
}

// A user who was not logged in when the time was counted has it counted at the
// next login, however many starts later.
func TestTimeSwitchedOffIsCountedAtLogin(t *testing.T) {
	tier.Slow(t)
	scene(t, func(t *testing.T, p *pair) {
		const off = 3 * 24 * time.Hour
		if _, err := p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: "old", TTL: off}); err != nil {
			t.Fatal(err)
		}
		p.settle()
		p.db.wantTexts(p.alice, "old")
		for range 2 {
			p.b.down()
			p.rest(off / 2)
			p.b.change(func() { p.b.uncounted += off / 2 })
			p.b.up()
			if err := p.b.svc.CountOff(t.Context(), off/2); err != nil {
				t.Fatal(err)
			}
		}
		p.db.unlock()
		p.db.wantTexts(p.alice, "")
	})
}

// Mail that came before the node was off and is opened after it, by a clock
// that does not tell how old it is, ends in time as well.
func TestTimeSwitchedOffAgesMailThatWaited(t *testing.T) {
	tier.Slow(t)
	scene(t, func(t *testing.T, p *pair) {
		const hour, off = time.Hour, 3 * 24 * time.Hour
		p.settle()
		p.db.wantTexts(p.alice)
		p.b.svc.Lock(p.bob.id)
		if _, err := p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: "waited", TTL: off + 8*hour}); err != nil {
			t.Fatal(err)
		}
		p.settle()
		p.b.down()
		p.rest(off)
		p.b.change(func() {
			p.b.uncounted, p.b.untrusted = off, true
			for _, h := range p.b.held {
				h.lacks = off
			}
		})
		p.b.up()
		p.db.unlock()
		p.rest(5 * hour)
		p.db.wantTexts(p.alice, "waited")
		p.b.change(func() {
			for _, h := range p.b.held {
				h.lacks = 0
			}
		})
		if err := p.b.svc.CountOff(t.Context(), off); err != nil {
			t.Fatal(err)
		}
		p.rest(2 * hour)
		p.db.wantTexts(p.alice, "waited")
		p.rest(hour + time.Minute)
		p.db.wantTexts(p.alice, "")
	})
}

// Content that was set aside, which no key here opens, ends in time too.
func TestTimeSwitchedOffEndsWhatWasSetAside(t *testing.T) {
	clock, store := &elapsedClock{now: time.Hour}, newMemStore()
	aside := identity.UserID{7}
	s := New(chat.Config{Agent: noAgent{}, Store: store, Clock: clock, Aside: func() []identity.UserID { return []identity.UserID{aside} }})
	put := func(n byte, run uint64, ends time.Duration) chat.MessageID {
		id := chat.MessageID{n}
		store.rows[rowKey(aside, id)] = chat.Row{User: aside, Msg: id}
		key := string(aside[:]) + string(rune(history.KindExpiry)) + string(history.Uint32Bytes(uint32(ends/time.Minute))) + string(id[:])
		value := history.Uint64Bytes(run)
		if run == 0 {
			value = []byte{1} // of an earlier version
		}
		store.kv[history.BucketChat+"\x00"+key] = value
		return id
	}
	began := uint64(clock.now.Milliseconds())
	fresh := put(1, began, 4*time.Hour)
	old := put(2, 0, 5*time.Hour)
	older := put(3, 60, 6*time.Hour)
	later := put(4, 60, 12*time.Hour)
	if err := s.CountOff(t.Context(), 5*time.Hour); err != nil {
		t.Fatal(err)
	}
	clock.now += time.Minute
	if err := s.endAside(t.Context()); err != nil {
		t.Fatal(err)
	}
	for id, want := range map[chat.MessageID]bool{fresh: true, old: false, older: false, later: true} {
		if _, err := store.Row(aside, id); (err == nil) != want {
			t.Errorf("row %d is there: %v, want %v", id[0], err == nil, want)
		}
	}
}
