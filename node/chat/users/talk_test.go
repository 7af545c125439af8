package users

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

func (d *device) talk() chat.Talk { return d.session().Talk() }

func (d *device) list(in identity.Conversation) []chat.Message {
	ms, _ := d.session().Messages(d.node.w.t.Context(), d.session().parts.Hist.ConvOf(in), chat.MessageID{}, chat.MaxPage) // none where there is no conversation
	return ms
}

func (d *device) send(draft chat.Draft) chat.Message {
	return must(d.session().Send(d.node.w.t.Context(), draft))
}

// find returns the message whose text begins so.
func (d *device) find(in identity.Conversation, start string) chat.Message {
	d.node.w.t.Helper()
	ms := d.list(in)
	i := slices.IndexFunc(ms, func(m chat.Message) bool { return strings.HasPrefix(m.Text, start) })
	if i < 0 {
		d.node.w.t.Fatalf("%s has no %q among %q", d.user.name, start, texts(ms))
	}
	return ms[i]
}

// seen is all that people see of a message, alike on every device.
func seen(m chat.Message) string {
	s := m.Text
	if m.State == chat.StateRecalled {
		s += "[recalled]"
	}
	if m.Quote != nil {
		s += fmt.Sprintf(" ^%s:%s", m.Quote.From.Name, m.Quote.Text)
	}
	if !m.Edited.IsZero() {
		s += " [edited]"
	}
	for _, r := range m.Reactions {
		var by []string
		for _, p := range r.By {
			by = append(by, p.Name)
		}
		slices.Sort(by)
		s += " " + r.Sign + strings.Join(by, "")
	}
	return s
}

func (d *device) sees(in identity.Conversation) (out []string) {
	for _, m := range d.list(in) {
		out = append(out, seen(m))
	}
	slices.Sort(out)
	return out
}

func wantSeen(t *testing.T, in identity.Conversation, at []*device, want ...string) {
	t.Helper()
	slices.Sort(want)
	for _, d := range at {
		if got := d.sees(in); !slices.Equal(got, want) {
			t.Errorf("%s sees %q, want %q", d.user.name, got, want)
		}
	}
}

// rows are all that a device can open, hidden ones too.
func (d *device) rows() (all []*history.Record) {
	var rows []chat.Row
	d.node.change(func() {
		for _, row := range d.node.store.rows {
			rows = append(rows, row)
		}
	})
	locked(d.node.w.t, d.session(), func(s *Session) error {
		for _, row := range rows {
			if r, err := s.parts.Hist.Read(row); err == nil {
				all = append(all, r)
			}
		}
		return nil
	})
	return all
}

func wantShredded(t *testing.T, words string, at ...*device) {
	t.Helper()
	for _, d := range at {
		for _, r := range d.rows() {
			if bytes.Contains(must(identity.Marshal(r)), []byte(words)) {
				t.Errorf("%s still has %q in a row of type %s", d.user.name, words, r.Type)
			}
		}
	}
}

// giveSome hands over the bundles that pick takes, one by one in the order given.
func giveSome(from, to *node, pick func([]bundle.Bundle) []bundle.Bundle) {
	synctest.Wait()
	var all []bundle.Bundle
	from.change(func() {
		for _, id := range bySeq(from.held) {
			all = append(all, from.held[id].b)
		}
	})
	for _, b := range pick(all) {
		to.change(func() { to.accept(b, 0, true) })
		synctest.Wait()
	}
}

func newestOnly(all []bundle.Bundle) []bundle.Bundle { return all[len(all)-1:] }

// another gives a user one more device, whose keys everybody has.
func (q *squad) another(u *user) *device {
	defer synctest.Wait()
	return q.join(u)
}

// group is a squad in a room in which everybody has the keys of the epoch.
func group(t *testing.T, n int, members string, do func(t *testing.T, q *squad)) {
	t.Helper()
	inSquad(t, n, func(t *testing.T, q *squad) {
		q.create(false, members)
		q.settle()
		do(t, q)
	})
}

func TestQuoteEndsWithItsMessage(t *testing.T) {
	for end, draft := range map[string]chat.Draft{"burn": {Burn: time.Minute}, "recall": {}, "ttl": {TTL: 2 * time.Minute}, "delete": {}} {
		t.Run(end, func(t *testing.T) {
			group(t, 4, "BC", func(t *testing.T, q *squad) {
				a, b, c := q.one("A"), q.one("B"), q.one("C")
				draft.To, draft.Text = q.in, "code 4711"
				first := a.send(draft)
				q.settle()
				q.do("A", q.add("D"))
				q.settle()
				of := must(b.session().Read(t.Context(), b.find(q.in, "code").ID))
				b.send(chat.Draft{To: q.in, Text: "wilco", ReplyTo: of.ID})
				q.settle()
				if quote := c.find(q.in, "wilco").Quote; (quote.Text == "") != (end == "burn") {
					t.Errorf("before C has read it the quote is %+v", quote)
				}
				must(c.session().Read(t.Context(), c.find(q.in, "code").ID))
				wantSeen(t, q.in, q.who("ABC"), "code 4711", "wilco ^A:code 4711")
				wantSeen(t, q.in, q.who("D"), "wilco ^:")
				switch end {
				case "recall":
					must(a.session().Recall(t.Context(), first.ID))
					q.settle()
				case "delete":
					must(0, errors.Join(b.talk().Delete(t.Context(), of.ID), c.talk().Delete(t.Context(), c.find(q.in, "code").ID)))
				default:
					q.rest(4 * time.Minute)
				}
				for _, d := range q.who("BCD") {
					if quote := d.find(q.in, "wilco").Quote; !quote.Gone || quote.Text != "" {
						t.Errorf("%s sees %+v", d.user.name, quote)
					}
				}
				wantShredded(t, "4711", q.who("BCD")...)
			})
		})
	}
}

func TestReplyToAMessageFromBeforeTheUpdate(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		m := p.da.text(p.bob, "old")
		p.settle()
		locked(t, p.da.session(), func(s *Session) error { // earlier versions kept no such name of own messages
			r := must(s.parts.Hist.Get(m.ID))
			return s.Cfg.Store.Commit(t.Context(), s.parts.Hist.DropName('s', r.From[:], history.Uint64Bytes(uint64(r.SentMS))))
		})
		p.a.restart()
		p.db.send(chat.Draft{To: with(p.alice.id), Text: "new", ReplyTo: p.db.with(p.alice)[0].ID})
		p.settle()
		wantSeen(t, with(p.bob.id), []*device{p.da}, "old", "new ^Alice:old")
	})
}

func TestRefusedTalk(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		a, b, ctx := q.one("A"), q.one("B"), t.Context()
		own, order := q.says("A", "plain"), a.send(chat.Draft{To: q.in, Text: "order", Ask: true})
		q.do("A", set(room.Edit{ModeratorsOnly: new(true)}))
		q.settle()
		theirs, underway := b.find(q.in, "plain"), q.says("A", "underway")
		second := func(_ any, err error) error { return err }
		for name, c := range map[string]struct{ got, want error }{
			"reply elsewhere":       {second(a.session().Send(ctx, chat.Draft{To: with(b.user.id), Text: "x", ReplyTo: own.ID})), chat.ErrInvalid},
			"reply to nothing":      {second(a.session().Send(ctx, chat.Draft{To: q.in, Text: "x", ReplyTo: chat.MessageID{1}})), chat.ErrNotFound},
			"edit of another's":     {second(b.talk().Edit(ctx, theirs.ID, "x")), chat.ErrState},
			"edit to nothing":       {second(a.talk().Edit(ctx, own.ID, "")), chat.ErrInvalid},
			"edit of an order":      {second(a.talk().Edit(ctx, order.ID, "x")), chat.ErrState},
			"reaction of a reader":  {second(b.talk().React(ctx, theirs.ID, "+1")), chat.ErrRole},
			"reaction with a blank": {second(a.talk().React(ctx, own.ID, "a b")), chat.ErrInvalid},
			"ack unasked":           {second(b.talk().Acknowledge(ctx, theirs.ID)), chat.ErrState},
			"ack of one's own":      {second(a.talk().Acknowledge(ctx, order.ID)), chat.ErrState},
			"again unasked":         {second(a.talk().AskAgain(ctx, own.ID, 0, "")), chat.ErrState},
			"delete on its way":     {a.talk().Delete(ctx, underway.ID), chat.ErrState},
			"block of a room":       {second(a.talk().Mark(ctx, q.in, chat.MarkChange{Blocked: new(true)})), chat.ErrInvalid},
			"mark of a stranger":    {second(a.talk().Mark(ctx, with(identity.UserID{1}), chat.MarkChange{Muted: new(true)})), chat.ErrNotFound},
		} {
			if !errors.Is(c.got, c.want) {
				t.Errorf("%s: %v, want %v", name, c.got, c.want)
			}
		}
		q.settle()
		wantSeen(t, q.in, q.all, "plain", "order", "underway")
	})
}

// says seals a body as a changed program would.
func (d *device) says(in identity.Conversation, kind envelope.Type, body interface{ Encode() ([]byte, error) }) {
	t := d.node.w.t
	locked(t, d.session(), func(s *Session) error {
		_, err := s.parts.Epochs.SendControl(t.Context(), must(s.parts.Epochs.EpochFor(t.Context(), in, 0)), kind, must(body.Encode()), 0, time.Hour)
		return err
	})
}

func (d *device) nameOf(id chat.MessageID) (n content.MessageName) {
	locked(d.node.w.t, d.session(), func(s *Session) error {
		n = must(s.parts.Hist.Get(id)).Name()
		return nil
	})
	return n
}

func TestReadersJudgeRemarks(t *testing.T) {
	group(t, 4, "BC", func(t *testing.T, q *squad) {
		a, b, d := q.one("A"), q.one("B"), q.one("D")
		plain, order := a.nameOf(q.says("A", "plain").ID), a.nameOf(a.send(chat.Draft{To: q.in, Text: "order", Ask: true}).ID)
		bs := b.nameOf(q.says("B", "mine").ID)
		b.says(q.in, content.TypeEdit, content.Edit{Of: plain, Turn: 9, Text: "by another"})
		a.says(q.in, content.TypeEdit, content.Edit{Of: order, Turn: 9, Text: "of an order"})
		d.says(with(a.user.id), content.TypeReaction, content.Reaction{Of: plain, Turn: 1, Text: "outsider"})
		d.says(with(a.user.id), content.TypeAck, content.Ack{Of: order})
		b.says(with(a.user.id), content.TypeMark, content.Mark{Kind: content.MarkDelete, In: q.in, Of: &plain, Turn: 1, Value: 1})
		q.settle()
		q.do("A", set(room.Edit{ModeratorsOnly: new(true)}))
		q.settle()
		b.says(q.in, content.TypeEdit, content.Edit{Of: bs, Turn: 1, Text: "while silenced"})
		b.says(q.in, content.TypeReaction, content.Reaction{Of: plain, Turn: 1, Text: "silenced"})
		q.settle()
		wantSeen(t, q.in, q.who("AC"), "plain", "order", "mine")
		if got := answers(a.find(q.in, "order")); got != "B? C?" {
			t.Error(got)
		}
	})
}

func TestEditIsForWhoGotTheMessage(t *testing.T) {
	group(t, 4, "BC", func(t *testing.T, q *squad) {
		second := q.another(q.one("A").user)
		q.says("A", "at six")
		q.settle()
		q.do("A", q.add("D"))
		q.do("A", q.remove("C"))
		q.settle()
		for i, d := range []*device{q.one("A"), second} {
			text := fmt.Sprint("at ", 7+i)
			if m := must(d.talk().Edit(t.Context(), d.find(q.in, "at").ID, text)); !m.EditPending {
				t.Error("the edit is not shown as on its way")
			}
			q.settle()
			wantSeen(t, q.in, append(q.who("AB"), second), text+" [edited]")
			wantShredded(t, text, q.who("CD")...)
			if d.find(q.in, "at").EditPending {
				t.Error("the edit is still shown as on its way")
			}
		}
	})
}

// An edit that comes first is kept over a restart, and nothing of it outlasts a recall or the message.
func TestEditBeforeItsMessage(t *testing.T) {
	for _, then := range []string{"comes", "is recalled", "never comes"} {
		t.Run(then, func(t *testing.T) {
			scene(t, func(t *testing.T, p *pair) {
				p.da.text(p.bob, "hello")
				p.settle()
				m := p.da.send(chat.Draft{To: with(p.bob.id), Text: "at six", TTL: 5 * time.Minute})
				must(p.da.talk().Edit(t.Context(), m.ID, "at seven"))
				giveSome(p.a, p.b, newestOnly)
				p.b.restart()
				if cs := must(p.db.session().Conversations(t.Context())); len(p.db.rows()) != 2 || cs[0].Unread != 1 || cs[0].Last.Text != "hello" {
					t.Errorf("%d rows, %+v", len(p.db.rows()), cs)
				}
				switch then {
				case "comes":
					p.settle()
					wantSeen(t, with(p.alice.id), []*device{p.db}, "hello", "at seven [edited]")
					if len(p.db.rows()) != 2 {
						t.Error("the edit stays beside its message")
					}
					p.rest(7 * time.Minute)
				case "is recalled":
					must(p.da.session().Recall(t.Context(), m.ID))
					p.settle()
				default:
					p.rest(7 * time.Minute)
				}
				wantShredded(t, "seven", p.da, p.db)
				if failed := must(p.da.session().Failures(t.Context())); slices.ContainsFunc(failed, func(f chat.Message) bool { return f.ID != m.ID }) {
					t.Errorf("failures: %+v", failed)
				}
			})
		})
	}
}

func TestEditSurvivesCrashes(t *testing.T) {
	for _, side := range []int{0, 1} {
		for at, hit := 1, true; hit; at++ {
			scene(t, func(t *testing.T, p *pair) {
				p.da.text(p.bob, "hello")
				p.settle()
				m, n := p.da.text(p.bob, "at six"), p.nodes[side]
				n.change(func() { n.crashAt = n.steps + at })
				_, err := p.da.talk().Edit(t.Context(), m.ID, "at seven")
				giveSome(p.a, p.b, newestOnly)
				p.settle()
				n.change(func() { hit = n.crashed })
				n.restart()
				p.settle()
				mine, theirs := p.da.sees(with(p.bob.id)), p.db.sees(with(p.alice.id))
				if !slices.Equal(mine, theirs) || err == nil && theirs[0] != "at seven [edited]" {
					t.Errorf("node %d, step %d (%v): Alice sees %q, Bob %q", side, at, err, mine, theirs)
				}
			})
		}
	}
}

func TestRestoredDeviceGetsRemarks(t *testing.T) {
	today(t, func(t *testing.T, p *pair) {
		m := p.da.text(p.bob, "at six")
		p.settle()
		was := p.b.copyFolder()
		must(p.da.talk().Edit(t.Context(), m.ID, "at seven"))
		must(p.da.talk().React(t.Context(), m.ID, "!"))
		p.settle()
		p.b.putBack(was, true)
		p.exchange(24 * time.Second)
		wantSeen(t, with(p.alice.id), []*device{p.db}, "at seven [edited] !Alice")
	})
}

func (q *squad) setOld(letter string, old bool) {
	q.change(func() { q.one(letter).user.old = old })
	for _, n := range q.nodes {
		n.rosterChanged()
	}
	q.rest(2 * time.Minute)
	q.settle()
}

func TestRemarksWaitForAnOldDevice(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		a, b := q.one("A"), q.one("B")
		q.setOld("B", true)
		m := a.text(b.user, "at six")
		must(a.talk().React(t.Context(), m.ID, "+1"))
		must(a.talk().Edit(t.Context(), m.ID, "at seven"))
		q.settle()
		line := "Correction of my message of 1 Jan 00:02 UTC: at seven"
		wantSeen(t, with(a.user.id), q.who("B"), "at six", line)
		q.setOld("B", false)
		wantSeen(t, with(a.user.id), q.who("B"), "at seven [edited] +1A", line)
		must(a.session().Recall(t.Context(), m.ID))
		q.settle()
		wantShredded(t, "seven", a, b)
	})
}

// An old device keeps only so many messages that it cannot read, and receipts the others.
func TestRemarkInARoomGoesAgainAfterAnUpdate(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		a, c := q.one("A"), q.one("C")
		m := q.says("A", "at six")
		q.setOld("C", true)
		must(a.talk().React(t.Context(), m.ID, "+1"))
		q.settle()
		id := c.find(q.in, "at six").ID
		locked(t, c.session(), func(s *Session) error {
			r := must(s.parts.Hist.Get(id))
			r.Talk = history.Talk{}
			return s.parts.Hist.Save(t.Context(), r)
		})
		q.setOld("C", false)
		wantSeen(t, q.in, q.all, "at six +1A")
		locked(t, a.session(), func(s *Session) error {
			if n := len(s.parts.Undelivered.Ids); n > 0 {
				t.Errorf("%d rows are still looked after", n)
			}
			return nil
		})
	})
}

func answers(m chat.Message) string {
	var out []string
	for _, a := range m.Answers {
		out = append(out, a.Name+map[bool]string{true: "?", false: "!"}[a.At.IsZero()])
	}
	return strings.Join(out, " ")
}

func TestAcknowledgementByName(t *testing.T) {
	group(t, 5, "BCDE", func(t *testing.T, q *squad) {
		a, b, c, d, ctx := q.one("A"), q.one("B"), q.one("C"), q.one("D"), t.Context()
		second, fromA := q.another(a.user), with(a.user.id)
		q.do("A", set(room.Edit{ModeratorsOnly: new(true)}))
		order := a.send(chat.Draft{To: q.in, Text: "move", Ask: true})
		q.among("ABCEF")
		for _, r := range q.who("BC") {
			must(r.session().Read(ctx, r.find(q.in, "move").ID))
		}
		for range 2 {
			must(b.talk().Acknowledge(ctx, b.find(q.in, "move").ID))
		}
		q.do("A", q.remove("E"))
		q.among("ABCEF")
		want := func(d *device, in identity.Conversation, want string) {
			t.Helper()
			if got := answers(d.find(in, "move")); got != want {
				t.Errorf("%s sees %q, want %q", d.user.name, got, want)
			}
		}
		want(a, q.in, "C? D? E? B!")
		want(second, q.in, "C? D? E? B!")
		want(c, q.in, "C?")
		if n := len(must(a.session().Conversations(ctx))); n != 1 {
			t.Errorf("an acknowledgement has made %d conversations", n-1)
		}

		a.node.change(func() { clear(a.node.held) }) // the room's copy does not reach D
		for range 2 {
			if sent := must(a.talk().AskAgain(ctx, order.ID, bundle.Flash, "once")); len(sent) != 2 || sent[0].Precedence != bundle.Flash || !sent[0].Again {
				t.Fatalf("sent again: %+v", sent)
			}
		}
		q.among("AD")
		wantSeen(t, q.in, q.who("D"))
		must(d.talk().Acknowledge(ctx, d.find(fromA, "move").ID))
		want(d, fromA, "D!")
		q.settle()
		wantSeen(t, fromA, q.who("BE"))
		wantSeen(t, fromA, q.who("CD"), "move")
		want(d, q.in, "D!")
		must(c.talk().Acknowledge(ctx, c.find(q.in, "move").ID))
		want(c, fromA, "C!")
		q.settle()
		want(a, q.in, "E? B! C! D!")
		want(second, q.in, "E? B! C! D!")
		want(a, with(c.user.id), "C!")

		must(a.session().Recall(ctx, order.ID))
		q.settle()
		wantShredded(t, "move", q.all...)
	})
}

func TestRemarksAndMarksInTheArchive(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		a, b, keeper, ctx := q.one("A"), q.one("B"), q.one("C"), t.Context()
		q.nameEverywhere(keeper.user)
		q.create(true, "B")
		q.settle()
		m := q.says("A", "at six")
		must(a.talk().Edit(ctx, m.ID, "at seven"))
		giveSome(a.node, keeper.node, newestOnly)
		if got := keeper.queue(t); len(got) != 1 {
			t.Errorf("the edit does not wait for its message: %+v", got)
		}
		q.settle()
		of := b.find(q.in, "at").ID
		for _, do := range []func() (any, error){
			func() (any, error) { return b.talk().React(ctx, of, "+1") },
			func() (any, error) { return b.session().Send(ctx, chat.Draft{To: q.in, Text: "@A yes", ReplyTo: of}) },
			func() (any, error) { return b.talk().Star(ctx, of, true) },
			func() (any, error) {
				return b.talk().Mark(ctx, q.in, chat.MarkChange{Muted: new(true), Pinned: new(true)})
			},
			func() (any, error) { return nil, b.talk().Delete(ctx, of) },
			func() (any, error) { return a.session().Recall(ctx, m.ID) },
		} {
			must(do())
			q.settle()
		}
		entries := keeper.queue(t)[1:]
		first := entries[1].Ref
		var got []string
		for _, e := range entries {
			about := e.About != nil && *e.About == first || e.Talk.Reply != nil && *e.Talk.Reply == first
			got = append(got, fmt.Sprint(e.From.Name, " ", e.Type, " ", e.Text, " ", about, e.Talk.On, len(e.Talk.Mentions)))
			if e.Group != q.in || e.Conversation != entries[0].Conversation {
				t.Errorf("%s is of %v", e.Type, e.Group)
			}
		}
		want := []string{
			"A edit at seven true false 0", "A text at six false false 0", "B reaction +1 true false 0", "B text @A yes true false 1", "B star  true true 0",
			"B pin  false true 0", "B delete  true true 0", "A recall  false false 0", "A recall  true false 0", // of the edit, and of the message
		}
		if !slices.Equal(got, want) {
			t.Errorf("got  %q\nwant %q", got, want)
		}

		b.says(q.in, content.TypeEdit, content.Edit{Of: a.nameOf(m.ID), Turn: 5, Text: "by another"})
		q.settle()
		q.off(time.Hour)
		if last := keeper.queue(t); last[len(last)-1].Text != "by another" || !last[len(last)-1].Talk.Missing {
			t.Errorf("%+v", last[len(last)-1])
		}
		q.setOld("C", true)
		if _, err := a.talk().Edit(ctx, q.says("A", "new").ID, "past the archive"); !errors.Is(err, chat.ErrState) {
			t.Errorf("with an old archive: %v", err)
		}
	})
}

// An acknowledgement that nobody will open is not shown as given.
func TestFailedAcknowledgementIsAskedForAgain(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, keeper *device) {
		order := p.da.send(chat.Draft{To: with(p.bob.id), Text: "move", Ask: true})
		p.settle()
		p.a.designate(time.Now(), keeper.user)
		id := p.db.with(p.alice)[0].ID
		must(p.db.talk().Acknowledge(t.Context(), id))
		p.b.designate(time.Now(), keeper.user)
		p.settle()
		if got := answers(p.db.message(id)) + answers(p.da.message(order.ID)); got != "Bob?Bob?" {
			t.Error(got)
		}
		must(p.db.talk().Acknowledge(t.Context(), id))
		p.settle()
		if got := answers(p.db.message(id)) + answers(p.da.message(order.ID)); got != "Bob!Bob!" {
			t.Error(got)
		}
	})
}

// A device that has lost the keys of an epoch gets its remarks once more.
func TestRemarksAreSealedAgainOnRequest(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		m := p.da.text(p.bob, "at six")
		p.settle()
		p.a.lose(func() { must(p.da.talk().Edit(t.Context(), m.ID, "at seven")) })
		var epoch envelope.EpochID
		for _, r := range p.da.rows() {
			if r.Remark() {
				epoch = r.Sealed.Epoch
			}
		}
		p.db.says(with(p.alice.id), content.TypeNeedRekey, content.NeedRekey{Reason: content.RekeyKeyGone, Epochs: []envelope.EpochID{epoch}})
		p.settle()
		p.settle()
		wantSeen(t, with(p.alice.id), []*device{p.db}, "at seven [edited]")
	})
}
