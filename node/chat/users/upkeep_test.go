package users

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/bundle"
	"outrider/node/chat/internal/chat"
)

func TestIdleServiceWakesOnlyForDeadlines(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.da.text(p.bob, "before")
		p.settle()
		p.b.upkeeps.Store(0)
		p.rest(10 * time.Minute)
		if got := p.b.upkeeps.Load(); got < 10 || got > 35 {
			t.Errorf("upkeeps in ten idle minutes = %d, want 10 to 35", got)
		}
		sent := p.da.text(p.bob, "after")
		p.settle()
		p.rest(5 * time.Second)
		p.db.readText(with(p.alice.id), "after")
		p.settle()
		p.da.wantState(sent.ID, chat.StateRead)
	})
}

func TestUpkeepTimerKeepsItsPhase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, timer := time.Now(), newUpkeepTimer()
		wantAt := func(want time.Duration) {
			t.Helper()
			if got := (<-timer.C).Sub(start); got != want {
				t.Errorf("fired after %v, want %v", got, want)
			}
		}
		wantAt(time.Second)
		timer.set(-time.Hour)
		wantAt(2 * time.Second)
		timer.set(2500 * time.Millisecond)
		wantAt(5 * time.Second)
		timer.set(time.Minute)
		time.Sleep(1300 * time.Millisecond) // virtual time, to be between two seconds
		timer.soon()
		wantAt(7 * time.Second)
	})
}

func TestFlashInterruptsTheCatchUpAfterALogin(t *testing.T) {
	const backlog = 40
	scene(t, func(t *testing.T, p *pair) {
		p.da.text(p.bob, "keys")
		p.settle()
		for range backlog {
			p.db.text(p.alice, "waits")
		}
		p.da.send(chat.Draft{To: with(p.bob.id), Text: "contact", Precedence: bundle.Flash})
		p.b.svc.Lock(p.bob.id)
		synctest.Wait()

		isFlash := func(up chat.Update) bool { return up.Message != nil && up.Message.Text == "contact" }
		resumed, beforeFlash := 0, 0
		p.b.onExplain.Store(new(func() {
			resumed++
			if resumed == 5 {
				give(p.a, p.b)
			}
			p.b.mu.Lock()
			defer p.b.mu.Unlock()
			if !slices.ContainsFunc(p.b.updates, isFlash) {
				beforeFlash++
			}
		}))
		p.db.unlock()
		synctest.Wait()
		p.b.onExplain.Store(nil)
		p.settle()
		if resumed < backlog || beforeFlash > 10 {
			t.Errorf("the FLASH was shown after %d of %d steps, want at most 10 of at least %d", beforeFlash, resumed, backlog)
		}
	})
}
