package users

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity/kdf"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// revoke takes somebody's certificates back, and everybody hears of it.
func (p *pair) revoke(u *user) {
	p.change(func() { u.revoked, u.revokedAt = true, time.Now() })
	for _, n := range p.nodes {
		n.rosterChanged()
	}
	p.rest(time.Second)
}

func TestARevokedSenderIsToldAtOnce(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		before := p.da.text(p.bob, "on its way")
		at := time.Now()
		p.revoke(p.alice)
		if m := p.da.wantState(before.ID, chat.StateFailed); m.Reason.Code != history.FailSelfRevoked {
			t.Errorf("what was on its way: %+v", m.Reason)
		}
		p.rest(time.Hour)
		p.change(func() { p.alice.revokedAt = time.Now() }) // the admin revokes somebody else: a new set with a new date
		p.a.restart()
		_, err := p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: "hello?"})
		r, ok := errors.AsType[*chat.RevokedError](err)
		if !ok || !r.Since.Equal(at.Truncate(time.Millisecond)) || !strings.Contains(err.Error(), at.UTC().Format("2006-01-02 at 15:04")) {
			t.Errorf("send: %v", err)
		}
		if self := p.da.session().Self(); !self.Revoked.Equal(r.Since) {
			t.Errorf("after the login: %v", self.Revoked)
		}
		p.da.wantTexts(p.bob, "on its way")
	})
}

func TestMailToARevokedUserFails(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.da.text(p.bob, "zero")
		p.bobFetches()
		p.b.svc.Lock(p.bob.id)
		sent := p.da.text(p.bob, "on its way")
		p.settle()
		p.da.wantState(sent.ID, chat.StateAtNode)
		p.revoke(p.bob)
		later := p.da.text(p.bob, "written afterwards")
		p.settle()
		for _, m := range []chat.Message{sent, later} {
			if m := p.da.wantState(m.ID, chat.StateFailed); m.Reason.Code != history.FailRevoked {
				t.Errorf("%+v", m.Reason)
			}
			w, err := p.da.session().Why(t.Context(), m.ID)
			all := fmt.Sprint(w.Summary, w.Facts, w.Next, w.Todo)
			if err != nil || strings.Count(all, "revoked") != 1 || strings.Contains(all, "until") || strings.Contains(all, "receipt") || w.Next.Code != "" {
				t.Errorf("why: %s, %v", all, err)
			}
		}
		if f, err := p.da.session().Failures(t.Context()); err != nil || len(f) != 2 {
			t.Errorf("failures %+v, %v", f, err)
		}
		// Bob comes back with new certificates and a new device: it goes by itself.
		p.change(func() { p.bob.revoked = false; p.db.dead = true; p.b.hosted = nil })
		p.db = p.device(p.bob, p.world.node("new"))
		p.db.node.up()
		p.db.unlock()
		p.a.rosterChanged()
		p.rest(2 * time.Minute)
		p.settle()
		p.db.wantTexts(p.alice, "on its way", "written afterwards")
	})
}

// A node that serves another device of the sender reads the same tags as the
// recipient's: that it took a message does not mean that the recipient's has it.
func TestOwnOtherNodeIsNotTheRecipients(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		second := p.world.node("second")
		d := p.device(p.alice, second)
		second.up()
		d.unlock()
		p.da.text(p.bob, "zero")
		// Alice learns Bob's node when it takes a key from hers, so no key may go by the second node.
		for range 4 {
			p.rest(3 * time.Second)
			meet(p.a, p.b)
			meet(p.a, second)
		}
		synctest.Wait()
		p.b.down()
		sent := p.da.text(p.bob, "x")
		for range 3 {
			p.rest(3 * time.Second)
			meet(p.a, second)
		}
		p.da.wantState(sent.ID, chat.StateCarried)
		p.b.up()
		p.settle()
		p.da.wantState(sent.ID, chat.StateAtNode)
		p.db.unlock()
		p.settle()
		p.da.wantState(sent.ID, chat.StateDelivered)
	})
}

// Who joined with a link that was used twice is told why nobody answers.
func TestAFrozenSenderIsTold(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.change(func() { p.alice.frozen = true })
		p.a.rosterChanged()
		p.b.rosterChanged()
		m := p.da.text(p.bob, "hello?")
		if m.Reason.Code != "frozen" {
			t.Errorf("at once: %+v", m.Reason)
		}
		p.settle()
		if m := p.da.message(m.ID); m.Reason.Code != "frozen" || m.Delivered != 0 {
			t.Errorf("%s %+v", m.State, m.Reason)
		}
		p.change(func() { p.alice.frozen = false })
		p.a.rosterChanged()
		p.b.rosterChanged()
		p.settle()
		p.da.wantState(m.ID, chat.StateDelivered)
	})
}

// Who was revoked still logs in by name, reads what is here, and is told. A
// namesake with the same password, who came after, is not kept out by that.
func TestLoginByTheNameOfARevokedUser(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		password := []byte("correct horse")
		keep := func(d *device) {
			sealed := must(chat.SealKeys(t.Context(), d.user.id, password, d.keys, kdf.Floor()))
			if err := (accounts{p.a}).SaveKeystore(d.user.id, sealed); err != nil {
				t.Fatal(err)
			}
		}
		keep(p.da)
		p.revoke(p.alice)
		p.a.svc.Lock(p.alice.id)
		s, err := p.a.svc.Login(t.Context(), "Alice", password)
		if err != nil || s.Self().ID != p.alice.id || s.Self().Revoked.IsZero() {
			t.Fatalf("%v", err)
		}
		again := p.device(p.user("Alice"), p.a)
		keep(again)
		s, err = p.a.svc.Login(t.Context(), "alice", password)
		if err != nil || s.Self().ID != again.user.id || !s.Self().Revoked.IsZero() {
			t.Errorf("the new Alice: %v", err)
		}
	})
}
