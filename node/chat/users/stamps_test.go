package users

import (
	"errors"
	"testing"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/node/chat/internal/chat"
)

// set makes a node's clock wrong by so much.
func (n *node) set(skew time.Duration) { n.change(func() { n.skew = skew }) }

func near(a, b time.Time) bool { return a.Sub(b).Abs() <= 3*time.Second }

// One message is written while a clock stands 60 days ahead. When the clock is
// right again, so is every stamp, on both sides, also of the next message, which
// is on its way for an hour.
func TestAClockAheadOnceLeavesNoStamp(t *testing.T) {
	for _, trusted := range []bool{true, false} {
		scene(t, func(t *testing.T, p *pair) {
			for _, n := range p.nodes {
				n.change(func() { n.untrusted = !trusted })
			}
			p.b.set(60 * 24 * time.Hour)
			at := []time.Time{time.Now()}
			p.db.text(p.alice, "x")
			p.settle()
			reply := p.da.text(p.bob, "came while it was wrong")
			p.settle()
			p.b.set(0)
			p.b.restart()
			p.settle()
			p.settle()
			at = append(at, reply.Sent, time.Now())
			p.db.text(p.alice, "contact north")
			p.rest(time.Hour)
			p.settle()
			for _, d := range []*device{p.da, p.db} {
				other := p.bob
				if d == p.db {
					other = p.alice
				}
				ms := d.with(other)
				if len(ms) != 3 {
					t.Fatalf("%s has %q", d.user.name, texts(ms))
				}
				for i, m := range ms {
					if !near(m.Sent, at[i]) || m.Received.After(time.Now()) || m.Expires.Sub(at[i].Add(30*24*time.Hour)).Abs() > time.Minute {
						t.Errorf("%s: %q of %v: sent %v, received %v, expires %v", d.user.name, m.Text, at[i], m.Sent, m.Received, m.Expires)
					}
				}
				w, err := d.session().Why(t.Context(), ms[2].ID)
				if age, _ := w.Facts[0].Args["sent_s"].(int64); err != nil || d == p.da && (age < 3600 || age > 3700) {
					t.Errorf("%s: why: %v, %v", d.user.name, w.Facts, err)
				}
			}
		})
	}
}

// A sender's clock is days behind, as that of a board without a battery: what it
// writes is not taken for late by a reader whose clock is right.
func TestASendersClockBehindLosesNothing(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.a.set(-5 * 24 * time.Hour)
		p.a.change(func() { p.a.untrusted = true })
		m, err := p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: "x", TTL: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		p.settle()
		p.db.wantTexts(p.alice, "x")
		p.da.wantState(m.ID, chat.StateDelivered)
	})
}

// Content that cannot be shown is not named by the receipts for what came with
// it, where several devices read.
func TestMalformedContentIsNotAcknowledged(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		n := p.world.node("second")
		d := p.device(p.bob, n)
		n.up()
		d.unlock()
		p.da.text(p.bob, "zero")
		p.settle()
		bad := p.da.text(p.bob, "good")
		s := p.da.session()
		if err := s.lock(); err != nil {
			t.Fatal(err)
		}
		r := must(s.parts.Hist.Get(bad.ID))
		s.parts.Outbox.PurgeOwn(t.Context(), *r.Sealed)
		junk := envelope.Inner{Type: content.TypeText, Sent: uint64(r.SentMS), TTL: time.Hour, Body: []byte("of a later version, or a faulty one")}
		b := must(s.parts.Epochs.Seal(r.Sealed.Epoch, r.Prec, time.Hour, junk, false))
		r.Sealed = &b.Rec
		tx := s.parts.Hist.Begin()
		s.parts.Hist.Change(tx, r)
		tx.Add(s.parts.Hist.NameOps(r)...)
		err := errors.Join(s.parts.Hist.Commit(t.Context(), tx), s.Cfg.Agent.Submit(t.Context(), b.Bundle, nil))
		s.mu.Unlock()
		if err != nil {
			t.Fatal(err)
		}
		p.da.text(p.bob, "two")
		p.settle()
		p.db.wantTexts(p.alice, "zero", "two")
		if m := p.da.message(bad.ID); m.State == chat.StateDelivered || m.Delivered != 0 {
			t.Errorf("what nobody was shown is %s, %d", m.State, m.Delivered)
		}
	})
}

// A conversation that was last written to by a clock that stood ahead does not
// stay on top of the list.
func TestAClockAheadHoldsNoConversationOnTop(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		carol := p.user("Carol")
		p.a.set(366 * 24 * time.Hour)
		p.da.text(p.bob, "x")
		p.a.set(0)
		p.rest(time.Minute)
		p.da.text(carol, "y")
		if c, err := p.da.session().Conversations(t.Context()); err != nil || c[0].With.ID != carol.id {
			t.Errorf("%+v, %v", c, err)
		}
	})
}

// A board without a battery for its clock starts days behind. Once the clock is
// set, what was written and what came before reads as if it had been right.
func TestAClockBehindIsSet(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.rest(time.Minute)
		p.a.down()
		p.a.set(-5 * 24 * time.Hour)
		p.a.change(func() { p.a.untrusted = true })
		p.a.up()
		p.da.unlock()
		at := time.Now()
		p.da.text(p.bob, "written while it was behind")
		p.db.text(p.alice, "came while it was behind")
		p.settle()
		p.a.set(0)
		p.rest(time.Hour)
		for _, restarted := range []bool{false, true} {
			for _, m := range p.da.with(p.bob) {
				if !near(m.Sent, at) || !m.Out && m.Received.Sub(at).Abs() > time.Minute {
					t.Errorf("%q of %v: sent %v, received %v; after a restart: %v", m.Text, at, m.Sent, m.Received, restarted)
				}
			}
			p.a.restart()
		}
	})
}

// Rows that an earlier version wrote with a wrong clock read sensibly.
func TestStampsOfAnEarlierVersion(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		sent := p.da.text(p.bob, "x")
		p.settle()
		p.rest(time.Hour)
		for d, id := range map[*device]chat.MessageID{p.da: sent.ID, p.db: p.db.with(p.alice)[0].ID} {
			s := d.session()
			if err := s.lock(); err != nil {
				t.Fatal(err)
			}
			r, err := s.parts.Hist.Get(id)
			if err != nil {
				t.Fatal(err)
			}
			r.SentMS += time.Duration(366 * 24 * time.Hour).Milliseconds()
			if r.GotMS > 0 {
				r.GotMS, r.At = r.SentMS, 0
			}
			m := s.views.view(r)
			s.mu.Unlock()
			if !near(m.Sent, sent.Sent) || m.Received.After(time.Now()) {
				t.Errorf("%s: sent %v, received %v, want %v", d.user.name, m.Sent, m.Received, sent.Sent)
			}
		}
	})
}
