package users

import (
	"errors"
	"testing"
	"time"

	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

const weekend = 60 * time.Hour

// misstateAges gives all bundles of a node an age, as downtime or a lying relay does.
func (n *node) misstateAges(age time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, h := range n.held {
		h.at, h.age = time.Now(), age
	}
}

func (d *device) lastWith(t *testing.T, u *user) chat.Message {
	t.Helper()
	all := d.with(u)
	if len(all) == 0 {
		t.Fatalf("%s has no message, want one", d.user.name)
	}
	return all[len(all)-1]
}

func wantTime(t *testing.T, what string, got, want time.Time) {
	t.Helper()
	if !near(got, want) {
		t.Errorf("%s = %v, want %v", what, got, want)
	}
}

func TestFreshIsFreshWhateverTheSendersClock(t *testing.T) {
	for _, skew := range []time.Duration{-weekend, -15 * time.Minute, -40 * time.Second, 0, weekend} {
		t.Run(skew.String(), func(t *testing.T) {
			scene(t, func(t *testing.T, p *pair) {
				p.a.set(skew)
				ctx, to, at := t.Context(), with(p.bob.id), time.Now()
				p.da.send(chat.Draft{To: to, Text: "move", TTL: 8 * time.Hour})
				fix := &chat.Fix{At: at.Add(skew - 20*time.Second)}
				must(p.da.session().SendLocation(ctx, chat.LocationDraft{To: to, TTL: time.Hour, Location: chat.Location{Lat: 1, Live: true, Fix: fix}}))
				must(p.da.session().Talk().Items().Put(ctx, chat.ItemDraft{To: to, Space: "map", Key: "sos", Body: []byte("x"), Personal: true, TTL: 24 * time.Hour}))
				p.settle()
				p.db.wantTexts(p.alice, "move", "")
				wantTime(t, "text sent", p.db.with(p.alice)[0].Sent, at)
				places, items := must(p.db.session().Places(ctx)), must(p.db.session().Talk().Items().List(ctx, "map", ""))
				if len(places) != 1 || len(items) != 1 {
					t.Fatalf("%d positions and %d items, want 1 of each", len(places), len(items))
				}
				wantTime(t, "fix", places[0].Location.Fix.At, at.Add(-20*time.Second))
				wantTime(t, "item expires", items[0].Expires, at.Add(24*time.Hour))
				wantTime(t, "the sender's time plus skew", at.Add(skew+items[0].Skew), at)
				if got, want := items[0].MayBeOld, skew < -time.Minute; got != want {
					t.Errorf("may be old = %v, want %v", got, want)
				}
			})
		})
	}
}

func TestAnOrderWithUncountedTimeIsShownAsOverdue(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		sent := p.da.send(chat.Draft{To: with(p.bob.id), Text: "fire now", TTL: time.Hour})
		p.rest(2 * time.Hour)
		p.a.misstateAges(0)
		p.settle()
		m := p.db.lastWith(t, p.alice)
		if !m.Overdue {
			t.Error("overdue = false, want true")
		}
		wantTime(t, "dated", m.Dated, sent.Sent)
	})
}

func TestAnOverstatedAgeShortensNoLifetimeBetweenTrustedClocks(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		sent := p.da.send(chat.Draft{To: with(p.bob.id), Text: "x", TTL: time.Hour})
		p.rest(time.Second)
		p.a.misstateAges(58 * time.Minute)
		p.settle()
		wantTime(t, "expires", p.db.lastWith(t, p.alice).Expires, sent.Expires)
	})
}

func TestAMessageFromAnOutboxKeepsItsAge(t *testing.T) {
	const age = 7*time.Minute + 40*time.Second
	for ttl, left := range map[time.Duration]time.Duration{time.Hour: time.Hour - age, 5 * time.Minute: 5 * time.Minute} {
		scene(t, func(t *testing.T, p *pair) {
			p.a.set(weekend)
			at := time.Now()
			d := chat.Draft{To: with(p.bob.id), Text: "crossing now", TTL: ttl, Age: age, Once: "k"}
			wantTime(t, "sent at the sender", p.da.send(d).Sent, at.Add(weekend-age))
			d.Age += time.Minute
			p.da.send(d)
			p.settle()
			p.db.wantTexts(p.alice, d.Text)
			m := p.db.lastWith(t, p.alice)
			wantTime(t, "sent", m.Sent, at.Add(-age))
			wantTime(t, "expires", m.Expires, at.Add(left))
			_, err := p.da.session().Send(t.Context(), chat.Draft{To: d.To, Text: "x", Age: 31 * 24 * time.Hour})
			if !errors.Is(err, chat.ErrInvalid) {
				t.Errorf("a text of last month: %v, want ErrInvalid", err)
			}
		})
	}
}

func TestCorrectingAStoppedClockMovesOnlyThisRun(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.rest(time.Minute)
		before := p.da.text(p.bob, "friday")
		p.settle()
		p.rest(time.Minute)
		p.b.restart()
		p.a.set(weekend)
		p.rest(time.Minute)
		after := p.da.text(p.bob, "monday")
		p.settle()
		p.rest(time.Minute)
		p.b.set(weekend)
		got := p.db.with(p.alice)
		wantTime(t, "sent before the downtime", got[0].Sent, before.Sent)
		wantTime(t, "sent after the downtime", got[1].Sent, after.Sent)
	})
}

func TestAShareOutlastsAStepOfTheClock(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		share := must(p.da.session().ShareLive(t.Context(), chat.LiveDraft{To: with(p.bob.id), Span: time.Hour, Every: time.Minute}))
		p.a.set(weekend)
		list := must(p.da.session().LiveShares(t.Context()))
		if len(list) != 1 {
			t.Fatalf("%d shares, want 1", len(list))
		}
		wantTime(t, "until", list[0].Until, share.Until.Add(weekend))
	})
}

func TestAnEditIsDatedByItsAge(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.a.set(-weekend)
		m := p.da.text(p.bob, "north")
		p.settle()
		p.rest(time.Hour)
		at := time.Now()
		edited := must(p.da.session().Talk().Edit(t.Context(), m.ID, "south"))
		p.settle()
		wantTime(t, "edited at the sender", edited.Edited, at.Add(-weekend))
		wantTime(t, "edited at the reader", p.db.lastWith(t, p.alice).Edited, at)
	})
}

func TestAPositionFromTheFutureHidesNoLaterOne(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		for i, ahead := range []time.Duration{weekend, 0} {
			s, at := p.da.session(), time.Now().Add(ahead)
			body := must(chat.EncodeLocation(chat.Location{Lat: float64(i), Live: true}, at))
			must(s.post(t.Context(), delivery.Address{To: with(p.bob.id)}, delivery.Act{}, func(r *history.Record, _ *history.Tx) error {
				r.Type, r.Loc = chat.TypeLocation, body
				r.SentMS = at.UnixMilli() // as in a tracker's report
				return nil
			}))
			p.settle()
			p.rest(time.Minute)
			if got := p.db.lastWith(t, p.alice).Location.Lat; got != float64(i) {
				t.Errorf("latitude = %v, want %d", got, i)
			}
		}
	})
}
