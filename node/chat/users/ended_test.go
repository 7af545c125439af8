package users

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// What is over is not shown a second later, though the sweep, and with it the
// shredding, comes by within the minute.
func TestEndedIsHiddenAtOnce(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		sent, err := p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: "for an hour", TTL: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		p.settle()
		got := p.db.with(p.alice)[0]
		if _, err := p.db.session().Read(t.Context(), got.ID); err != nil {
			t.Fatal(err)
		}
		p.settle()
		p.rest(time.Until(got.Expires) - 2*time.Second)
		p.db.wantTexts(p.alice, "for an hour")
		p.rest(4 * time.Second)
		p.db.wantTexts(p.alice)
		for id, d := range map[chat.MessageID]*device{got.ID: p.db, sent.ID: p.da} {
			if m, err := d.session().Message(t.Context(), id); !errors.Is(err, chat.ErrNotFound) {
				t.Errorf("message: %+v, %v", m, err)
			}
			if w, err := d.session().Why(t.Context(), id); !errors.Is(err, chat.ErrNotFound) {
				t.Errorf("why: %+v, %v", w, err)
			}
			if c, err := d.session().Conversations(t.Context()); err != nil || len(c) != 1 || c[0].Last != nil {
				t.Errorf("conversations %+v, %v", c, err)
			}
		}
	})
}

func TestUndeliveredAndEndedIsANoteAtOnce(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		m, err := p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: "for an hour", TTL: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		p.rest(time.Hour + time.Second)
		if got := p.da.wantState(m.ID, chat.StateExpired); got.Text != "" {
			t.Errorf("the text %q is still shown", got.Text)
		}
	})
}

// A message that was delivered and not read in its time leaves a line at both
// ends, for a week.
func TestUnreadAndEndedIsANote(t *testing.T) {
	tier.Sweep(t)
	scene(t, func(t *testing.T, p *pair) {
		sent, err := p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: "short life", TTL: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		p.settle()
		got := p.db.with(p.alice)[0]
		check := func(when string) {
			t.Helper()
			b, a := p.db.message(got.ID), p.da.message(sent.ID)
			if b.State != chat.StateExpired || b.Text != "" || b.Unread || b.Reason.Code != history.ReasonUnread || !strings.Contains(b.Reason.Text, "expired unread") {
				t.Errorf("%s its reader sees %+v", when, b)
			}
			if a.State != chat.StateDelivered || a.Text != "" || a.Reason.Code != history.ReasonUnread || !a.Sent.Equal(sent.Sent) || a.Expires.Sub(sent.Expires).Abs() > time.Second {
				t.Errorf("%s its sender sees %+v", when, a)
			}
			if c, err := p.db.session().Conversations(t.Context()); err != nil || c[0].Last == nil {
				t.Errorf("%s conversations %+v, %v", when, c, err)
			}
			w, err := p.da.session().Why(t.Context(), sent.ID)
			if err != nil || !strings.Contains(fmt.Sprint(w.Facts), "no read receipt from Bob") || strings.Contains(fmt.Sprint(w.Facts), "expires in") {
				t.Errorf("%s why: %+v, %v", when, w, err)
			}
		}
		p.rest(time.Hour)
		check("at once")
		p.rest(2 * time.Minute)
		check("after the sweep")
		if c, _ := p.db.session().Conversations(t.Context()); c[0].Unread != 0 {
			t.Errorf("%d unread", c[0].Unread)
		}
		for _, v := range []*vaultDisk{p.a.vaults[p.alice.id], p.b.vaults[p.bob.id]} {
			if v.disk[got.ID] != nil || v.disk[sent.ID] != nil {
				t.Error("a key is left")
			}
		}
		p.a.restart()
		p.b.restart()
		check("after a restart")
		if _, err := p.da.session().Recall(t.Context(), sent.ID); !errors.Is(err, chat.ErrState) {
			t.Errorf("recall of a note: %v", err)
		}
		p.rest(8 * 24 * time.Hour)
		p.da.wantTexts(p.bob)
		p.db.wantTexts(p.alice)
	})
}

// Word that a message was read may come after its end: there is nothing to
// tell then.
func TestReadInTimeAndToldLate(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		if _, err := p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: "read at the last moment", TTL: time.Hour}); err != nil {
			t.Fatal(err)
		}
		p.settle()
		if _, err := p.db.session().Read(t.Context(), p.db.with(p.alice)[0].ID); err != nil {
			t.Fatal(err)
		}
		p.rest(time.Hour + 2*time.Minute)
		p.da.wantTexts(p.bob, "")
		p.settle()
		p.da.wantTexts(p.bob)
	})
}

func TestBurnedIsHiddenAtOnce(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		if _, err := p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: "burn this", Burn: 90 * time.Second}); err != nil {
			t.Fatal(err)
		}
		p.settle()
		id := p.db.with(p.alice)[0].ID
		if _, err := p.db.session().Read(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		p.rest(89 * time.Second)
		p.db.wantTexts(p.alice, "burn this")
		p.rest(2 * time.Second)
		if left := p.db.message(id); left.Text != "" {
			t.Errorf("the text %q is still shown", left.Text)
		}
	})
}
