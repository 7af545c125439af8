package users

import (
	"errors"
	"testing"
	"time"

	"outrider/node/chat/internal/chat"
)

// A disk without room for what the keyring notes now and then locks nobody out
// of what is here.
func TestAFullDiskLocksNobodyOut(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.da.text(p.bob, "x")
		p.settle()
		p.b.change(func() { p.b.failing = chat.ErrFull })
		p.rest(3 * time.Hour)
		p.db.wantTexts(p.alice, "x")
		p.b.change(func() { p.b.failing = nil })
		p.rest(time.Hour)
		p.da.text(p.bob, "y")
		p.settle()
		p.db.wantTexts(p.alice, "x", "y")
	})
}

// Nor out of a login, though much is due by then that cannot be written.
func TestLoginOnAFullDisk(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.da.text(p.bob, "x")
		must(p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: "short", TTL: time.Hour}))
		p.settle()
		p.b.svc.Lock(p.bob.id)
		p.rest(2 * time.Hour)
		p.b.designate(time.Now(), p.alice)
		p.b.change(func() { p.b.failing = chat.ErrFull })
		p.db.unlock()
		p.settle()
		if got := texts(p.db.with(p.alice)); len(got) == 0 || got[0] != "x" {
			t.Errorf("bob reads %q", got)
		}
		p.b.change(func() { p.b.failing = nil })
		p.rest(time.Hour)
		p.db.wantTexts(p.alice, "x", "") // a note of what ended unread
	})
}

// A vault that fails anywhere in a minute's work locks its user, and nobody else;
// what had just come is there after the next login.
func TestAFailingVaultLocksItsUserOnly(t *testing.T) {
	for good, locked := 0, true; locked; good++ {
		scene(t, func(t *testing.T, p *pair) {
			p.b.hide(p.alice)
			p.da.text(p.bob, "x")
			p.settle()
			p.change(func() { delete(p.b.hidden, p.alice.id) }) // the next look opens what waits
			s, v := p.db.session(), p.b.vaults[p.bob.id]
			s.mu.Lock()
			s.parts.Progress.Regrouped = true
			s.mu.Unlock()
			fail := func(err error) {
				v.mu.Lock()
				defer v.mu.Unlock()
				v.broken, v.good = err, good
			}
			fail(errors.New("test: an I/O error"))
			p.rest(time.Minute)
			_, open := p.b.svc.Session(p.bob.id)
			locked = !open
			fail(nil)
			p.db.unlock()
			p.settle()
			p.db.wantTexts(p.alice, "x")
		})
		if good == 0 && !locked || good > 100 {
			t.Fatalf("after %d commits: locked %v", good, locked)
		}
	}
}
