package users

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

func (d *device) finder() chat.Finder { return d.talk().Find() }

// wantFound compares all that a search finds, two at a time.
func (d *device) wantFound(query, want string) {
	t := d.node.w.t
	t.Helper()
	var got []string
	for s := (chat.Search{Query: query, Limit: 2}); ; {
		found, next, err := d.finder().Search(t.Context(), s)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range found {
			switch {
			case m.File != nil:
				m.Text = m.File.Name
			case m.Location != nil:
				m.Text = m.Location.Note
			}
			got = append(got, m.Text)
		}
		if s.Before = next; next == "" {
			break
		}
	}
	if strings.Join(got, ", ") != want {
		t.Errorf("%s finds %q for %q, want %q", d.user.name, got, query, want)
	}
}

func (d *device) updates() (all []chat.Update) {
	d.node.change(func() { all, d.node.updates = d.node.updates, nil })
	return all
}

func idsIn(ms []chat.Message) (ids []chat.MessageID) {
	for _, m := range ms {
		ids = append(ids, m.ID)
	}
	return ids
}

func TestSearchFindsOnlyWhatMayBeSeen(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		ctx, bob, alice := t.Context(), with(p.bob.id), with(p.alice.id)
		sent := map[string]chat.MessageID{}
		for _, d := range []chat.Draft{
			{Text: "Förd plain"}, {Text: "ford recalled"}, {Text: "ford deleted"}, {Text: "ford old"},
			{Text: "ford burns", Burn: 10 * time.Second}, {Text: "ford expires", TTL: 10 * time.Minute}, {Text: "other"},
		} {
			d.To = bob
			sent[d.Text] = p.da.send(d).ID
		}
		sendFile(t, p.da, p.bob, "FORD.png", noise(10))
		must(p.da.session().SendLocation(ctx, chat.LocationDraft{To: bob, Location: chat.Location{Lat: 1, Lon: 2, Note: "ford place"}}))
		p.settle()
		p.db.wantFound("ford", "ford place, FORD.png, ford expires, ford old, ford deleted, ford recalled, Förd plain")

		must(p.da.session().Recall(ctx, sent["ford recalled"]))
		must(p.da.talk().Edit(ctx, sent["ford old"], "ford new"))
		must(0, p.db.talk().Delete(ctx, p.db.find(alice, "ford deleted").ID))
		p.settle()
		p.db.wantFound("old", "")
		must(p.db.session().Read(ctx, p.db.find(alice, "ford burns").ID))
		p.db.wantFound("burns", "ford burns")
		p.rest(11 * time.Second)
		p.db.wantFound("burns", "")
		p.rest(10 * time.Minute)
		const left = "ford place, FORD.png, ford new, Förd plain"
		p.db.wantFound("ford", left)
		p.b.restart()
		p.db.wantFound("ford", left)
		if bytes.Contains(p.b.dump(), []byte("ford")) {
			t.Error("words are in the store")
		}

		p.b.rule(p.bob, chat.Policy{NoFiles: "g", NoLocation: "g"})
		p.db.wantFound("ford", "ford new, Förd plain")
		p.db.mark(alice, chat.MarkChange{Blocked: new(true)})
		p.db.wantFound("ford", "")

		f, svc := p.db.finder(), p.b.svc
		svc.Lock(p.bob.id)
		if _, _, err := f.Search(ctx, chat.Search{Query: "ford", Limit: 1}); !errors.Is(err, chat.ErrLocked) {
			t.Errorf("after the lock: %v", err)
		}
	})
}

func FuzzParseHit(f *testing.F) {
	f.Add(hit{sent: -5}.String())
	f.Fuzz(func(t *testing.T, s string) {
		if h, err := parseHit(s); err == nil && must(parseHit(h.String())) != h {
			t.Errorf("%q changes", s)
		}
	})
}

func TestWindowsAndDays(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		ctx, alice := t.Context(), with(p.alice.id)
		for i := range 9 { // three a day: after 0:00, 8:00 and 16:00 UTC
			p.da.text(p.bob, fmt.Sprint(i))
			p.settle()
			p.b.down()
			p.a.down()
			time.Sleep(8 * time.Hour)
			p.a.up()
			p.b.up()
			p.da.unlock()
			p.db.unlock()
		}
		ms := p.db.list(alice)
		must(0, p.db.finder().Read(ctx, alice, idsIn(ms[:6])))
		for want, w := range map[string]chat.Where{
			"<678":     {},
			"<123>":    {Before: ms[4].ID},
			"0>":       {Before: ms[1].ID},
			"<567>":    {After: ms[4].ID},
			"<8":       {After: ms[7].ID},
			"012>":     {Start: true},
			"<345> @4": {Around: ms[4].ID},
			"<678 @8":  {Around: ms[8].ID},
			"<567> @6": {Unread: true},
			"<234> @3": {At: ms[2].Sent.Add(time.Hour)},
			"<678 ":    {At: time.Now()},
		} {
			w.Limit = 3
			part := must(p.db.finder().Window(ctx, ms[0].Conversation, w))
			got := strings.Repeat("<", int(markValue(part.Older))) + strings.Join(texts(part.Messages), "") + strings.Repeat(">", int(markValue(part.Newer)))
			if !part.At.IsZero() {
				got += " @" + p.db.message(part.At).Text
			}
			if got != strings.TrimSpace(want) {
				t.Errorf("%+v gives %q, want %q", w, got, want)
			}
		}
		for east, want := range map[int]string{0: "01:3@0 02:3@3 03:3@6 ", 9: "01:2@0 02:3@2 03:3@5 04:1@8 "} {
			got := ""
			for _, d := range must(p.db.finder().Days(ctx, alice, time.FixedZone("", east*3600))) {
				got += fmt.Sprintf("%s:%d@%s ", d.Date[8:], d.Count, p.db.message(d.First).Text)
			}
			if got != want {
				t.Errorf("days at +%d: %q, want %q", east, got, want)
			}
		}
	})
}

func TestDaysFollowAClockThatWasSet(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.rest(time.Minute)
		m := p.da.text(p.bob, "before")
		p.rest(time.Minute)
		p.a.change(func() { p.a.skew = 48 * time.Hour })
		days := must(p.da.finder().Days(t.Context(), m.In, time.UTC))
		if now := p.da.message(m.ID).Sent.UTC(); len(days) != 1 || days[0].Date != now.Format(time.DateOnly) || now.Sub(m.Sent) < 47*time.Hour {
			t.Errorf("%+v for a message of %v", days, now)
		}
	})
}

func TestReadingManyAtOnce(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		a, b, ctx := q.one("A"), q.one("B"), t.Context()
		second, from := q.another(b.user), with(a.user.id)
		a.send(chat.Draft{To: with(b.user.id), Text: "burns", Burn: time.Second})
		a.send(chat.Draft{To: with(b.user.id), Text: "flash", Precedence: bundle.Flash})
		a.send(chat.Draft{To: with(b.user.id), Text: "immediate", Precedence: bundle.Immediate})
		for i := range 150 {
			a.text(b.user, fmt.Sprint(i))
		}
		q.settle()
		b.node.restart()
		q.settle()
		wantAlerts := func(d *device, want ...string) {
			t.Helper()
			if got := texts(must(d.finder().Alerts(ctx))); !slices.Equal(got, want) {
				t.Errorf("alerts are %q, want %q", got, want)
			}
		}
		wantAlerts(b, "flash", "immediate")
		ms, before := b.list(from), b.node.count()
		b.updates()
		must(0, b.finder().Read(ctx, from, append(idsIn(ms[2:73]), ms[2].ID, chat.MessageID{1})))
		if told := b.updates(); len(told) != 71 || told[70].Row.Unread != 82 {
			t.Errorf("%d updates, the last %+v", len(told), told[len(told)-1].Row)
		}
		if q.rest(time.Minute); b.node.count() != before+1 {
			t.Errorf("%d receipts", b.node.count()-before)
		}
		b.mark(from, chat.MarkChange{Unread: new(true)})
		if told := b.updates(); len(told) != 1 || !told[0].Row.MarkedUnread || len(must(b.talk().Marked(ctx))) != 1 {
			t.Errorf("marking tells %+v", told)
		}
		must(0, b.finder().Skip(ctx, from, ms[151].ID))
		if told := b.updates(); len(told) != 1 || told[0].Row.Unread != 3 || told[0].Row.MarkedUnread {
			t.Errorf("skipping tells %+v", told)
		}
		q.settle()
		for _, d := range []*device{b, second} {
			d.wantListed("A 1/3")
			wantAlerts(d, "flash")
		}
		for i, m := range a.list(with(b.user.id)) {
			if seen := i >= 2 && i < 73; seen != (m.State == chat.StateRead) {
				t.Errorf("%q is %s at its sender", m.Text, m.State)
			}
		}
		b.mark(from, chat.MarkChange{Blocked: new(true)})
		wantAlerts(b)
	})
}

func TestEmptyKeepsWhatIsOnItsWay(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		ctx, alice := t.Context(), with(p.alice.id)
		for range 70 {
			p.da.text(p.bob, "secret")
		}
		own := p.db.text(p.alice, "secret of Bob")
		p.settle()
		must(p.db.talk().Edit(ctx, own.ID, "secret, edited"))
		p.settle()
		p.db.text(p.alice, "on its way")
		if removed, kept, err := p.db.finder().Empty(ctx, alice); removed != 71 || kept != 1 || err != nil {
			t.Errorf("removed %d, kept %d: %v", removed, kept, err)
		}
		wantShredded(t, "secret", p.db)
		p.db.wantFound("secret", "")
		p.db.wantListed("Alice 0/0")
		p.da.text(p.bob, "later")
		p.settle()
		p.b.restart()
		wantSeen(t, alice, []*device{p.db}, "on its way", "later")
		if n := len(p.da.with(p.bob)); n != 73 {
			t.Errorf("Alice has %d", n)
		}
	})
}

func TestForward(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		a, b, c, ctx := q.one("A"), q.one("B"), q.one("C"), t.Context()
		from, to, content := with(a.user.id), with(c.user.id), noise(100_000)
		m := a.send(chat.Draft{To: with(b.user.id), Text: "at six", TTL: time.Hour})
		sendFile(t, a, b.user, "map.png", content)
		a.place(t, b.user, true)
		a.send(chat.Draft{To: with(b.user.id), Text: "burns", Burn: time.Hour})
		must(a.talk().Edit(ctx, m.ID, "at seven"))
		q.settle()
		ms := b.list(from)
		forward := func(i int, to identity.Conversation, once string) (chat.Message, error) {
			return b.finder().Forward(ctx, ms[i].ID, to, bundle.Routine, once)
		}
		wantRefusal := func(i int, to identity.Conversation, once string, want error) {
			t.Helper()
			if _, err := forward(i, to, once); !errors.Is(err, want) {
				t.Errorf("message %d: %v, want %v", i, err, want)
			}
		}
		wantRefusal(3, to, "", chat.ErrState)
		b.node.rule(b.user, chat.Policy{NoFiles: "g", NoLocation: "g"})
		wantRefusal(1, to, "", chat.ErrPolicy)
		wantRefusal(2, to, "", chat.ErrPolicy)
		b.node.rule(b.user, chat.Policy{})
		for i := range 3 {
			first := must(forward(i, to, fmt.Sprint(i)))
			wantRefusal(i, from, fmt.Sprint(i), chat.ErrRepeat)
			must(0, b.talk().Delete(ctx, ms[i].ID))
			if again := must(forward(i, to, fmt.Sprint(i))); again.ID != first.ID {
				t.Errorf("message %d went twice", i)
			}
			wantRefusal(i, to, "", chat.ErrNotFound)
		}
		q.settle()
		got := c.with(b.user)
		if len(got) != 3 || got[0].Text != "at seven" || time.Until(got[0].Expires) > time.Hour || got[1].File.Name != "map.png" || got[2].Location.Lat != 47 || got[2].Location.Live {
			t.Fatalf("%+v", got)
		}
		if !bytes.Equal(readAll(t, c.session(), got[1].ID), content) {
			t.Error("the file differs")
		}
	})
}
