package users

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A trio is a kind of conversation for tests, of which there is one: three.
type trio []identity.UserID

var three = identity.Conversation{Kind: "trio", ID: [16]byte{3}}

func (trio) Name(identity.Conversation) string { return "The three" }

func (g trio) Members(c identity.Conversation) []identity.UserID {
	if c != three {
		return nil
	}
	return g
}

// A company is a pair with Carol on a node of her own, and a conversation of
// the three.
type company struct {
	*pair
	c     *node
	carol *user
	dc    *device
}

func inCompany(t *testing.T, do func(t *testing.T, p *company)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		p := &company{pair: &pair{world: w, a: w.node("alpha"), b: w.node("bravo"), alice: w.user("Alice"), bob: w.user("Bob")}, c: w.node("charlie"), carol: w.user("Carol")}
		p.da, p.db, p.dc = w.device(p.alice, p.a), w.device(p.bob, p.b), w.device(p.carol, p.c)
		defer p.close()
		for _, d := range p.all() {
			d.node.groups = map[identity.ConversationKind]chat.Group{three.Kind: trio{p.alice.id, p.bob.id, p.carol.id}}
			d.node.up()
			d.unlock()
		}
		p.settle()
		do(t, p)
	})
}

func (p *company) all() []*device { return []*device{p.da, p.db, p.dc} }

// say sends a text to the three.
func (d *device) say(text string) chat.Message {
	d.node.w.t.Helper()
	m, err := d.session().Send(d.node.w.t.Context(), chat.Draft{To: three, Text: text})
	if err != nil {
		d.node.w.t.Fatalf("%s says %q: %v", d.user.name, text, err)
	}
	return m
}

// heard is what a device has in the conversation of the three, and no device in
// any other.
func (d *device) heard() (out []string) {
	d.node.w.t.Helper()
	s := d.session()
	cs, err := s.Conversations(d.node.w.t.Context())
	if err != nil || len(cs) > 1 {
		d.node.w.t.Fatalf("%s: %+v, %v", d.user.name, cs, err)
	}
	for _, c := range cs {
		ms, err := s.Messages(d.node.w.t.Context(), c.ID, chat.MessageID{}, chat.MaxPage)
		if err != nil || c.To != three || c.With.Name != "The three" || !c.With.ID.IsZero() {
			d.node.w.t.Fatalf("%s: %+v, %v", d.user.name, c, err)
		}
		for _, m := range ms {
			out = append(out, m.From.Name+": "+m.Text)
		}
	}
	return out
}

func (p *company) wantAll(want ...string) {
	p.t.Helper()
	for _, d := range p.all() {
		if got := d.heard(); !slices.Equal(got, want) {
			p.t.Errorf("%s has %q, want %q", d.user.name, got, want)
		}
	}
}

// reach says how far a message has come with each of its people.
func reach(m chat.Message) string {
	var out []string
	for _, r := range m.Readers {
		out = append(out, fmt.Sprintf("%s %s", r.Name, r.State))
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

// What one of three writes is one row with the author and with each of the
// others, all in the same conversation, and whoever answers it answers to all.
func TestConversationOfThree(t *testing.T) {
	inCompany(t, func(t *testing.T, p *company) {
		m := p.da.say("where are we")
		p.settle()
		p.wantAll("Alice: where are we")
		if got := p.da.wantState(m.ID, chat.StateDelivered); got.Delivered != 2 || got.Devices != 2 || reach(got) != "Bob delivered, Carol delivered" {
			t.Errorf("delivered to %d of %d: %q", got.Delivered, got.Devices, reach(got))
		}
		cs, err := p.db.session().Conversations(t.Context())
		if err != nil || cs[0].Unread != 1 || cs[0].Last == nil {
			t.Fatalf("%+v, %v", cs, err)
		}
		answer, err := p.db.session().Send(t.Context(), chat.Draft{To: cs[0].Last.In, Text: "at the ford"})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.db.session().Read(t.Context(), cs[0].Last.ID); err != nil {
			t.Fatal(err)
		}
		p.settle()
		p.wantAll("Alice: where are we", "Bob: at the ford")
		p.db.wantState(answer.ID, chat.StateDelivered)
		if got := p.da.wantState(m.ID, chat.StateDelivered); reach(got) != "Bob read, Carol delivered" {
			t.Errorf("one of two has read it: %q", reach(got))
		}
		for _, d := range p.all() {
			d.node.restart()
		}
		p.settle()
		p.wantAll("Alice: where are we", "Bob: at the ford")
		if _, err := p.da.session().Recall(t.Context(), m.ID); err != nil {
			t.Fatal(err)
		}
		p.settle()
		p.wantAll("Alice: ", "Bob: at the ford")
	})
}

// Who is away, or has no keys here yet, keeps nobody else from reading, and gets
// the message in the end.
func TestConversationOfThreeWaitsForEach(t *testing.T) {
	inCompany(t, func(t *testing.T, p *company) {
		p.a.hide(p.carol)
		m := p.da.say("one at a time")
		f, err := p.da.session().SendFile(t.Context(), chat.FileDraft{To: three, Name: "map"}, bytes.NewReader(fileBytes))
		if err != nil {
			t.Fatal(err)
		}
		p.settle()
		if got := p.da.message(m.ID); got.State == chat.StateDelivered || reach(got) != "Bob delivered, Carol waiting-for-keys" {
			t.Errorf("it is %s: %q", got.State, reach(got))
		}
		p.a.show(p.carol)
		p.rest(2 * time.Minute)
		p.settle()
		p.wantAll("Alice: one at a time", "Alice: ")
		p.da.wantState(m.ID, chat.StateDelivered)
		p.da.wantState(f.ID, chat.StateDelivered)
		ms, err := p.dc.session().Files(t.Context(), chat.MessageID{}, 1)
		if err != nil || len(ms) != 1 || !bytes.Equal(readAll(t, p.dc.session(), ms[0].ID), fileBytes) {
			t.Errorf("Carol's file: %+v, %v", ms, err)
		}
	})
}

// A node that does not know a kind says so to who writes, shows nobody a message
// of that kind as one from person to person, and loses none.
func TestUnknownKindOfConversation(t *testing.T) {
	inCompany(t, func(t *testing.T, p *company) {
		known := p.c.groups
		p.c.groups = nil
		p.c.restart()
		_, err := p.dc.session().Send(t.Context(), chat.Draft{To: three, Text: "x"})
		if !errors.Is(err, chat.ErrKind) || !errors.Is(err, chat.ErrInvalid) || !strings.Contains(err.Error(), `"trio"`) {
			t.Errorf("an unknown kind: %v", err)
		}
		if _, err := p.da.session().Send(t.Context(), chat.Draft{To: identity.Conversation{Kind: three.Kind}, Text: "x"}); !errors.Is(err, chat.ErrNotFound) {
			t.Errorf("a conversation that Alice is not in: %v", err)
		}
		p.da.say("first")
		p.settle()
		if got := p.dc.heard(); got != nil {
			t.Errorf("Carol's node does not know the kind and shows %q", got)
		}
		p.c.groups = known
		p.c.restart()
		p.settle()
		if got := p.dc.heard(); !slices.Equal(got, []string{"Alice: first"}) {
			t.Errorf("once it knows the kind, Carol has %q", got)
		}
	})
}

// Two messages that a sender gives one time are two if they were said in two
// conversations: what a person was told alone hides nothing that all were told, from
// that person or from the archive.
func TestNoConversationHidesAnother(t *testing.T) {
	inCompany(t, func(t *testing.T, p *company) {
		n := p.world.node("delta")
		n.groups = p.a.groups
		keeper := p.device(p.user("Keeper"), n)
		n.up()
		keeper.unlock()
		p.settle()
		p.nameEverywhere(keeper.user)
		m := p.da.say("go")
		p.settle()
		s := p.da.session()
		if err := s.lock(); err != nil {
			t.Fatal(err)
		}
		r := must(s.parts.Hist.Get(m.ID))
		again := must(r.Inner())
		b := must(s.parts.Epochs.Seal(must(s.parts.Epochs.EpochFor(t.Context(), with(p.bob.id), r.Prec)), r.Prec, time.Hour, again, false))
		err := s.Cfg.Agent.Submit(t.Context(), b.Bundle, nil)
		s.mu.Unlock()
		if err != nil {
			t.Fatal(err)
		}
		p.settle()
		p.db.wantTexts(p.alice, "go")
		if ms, err := p.db.session().Conversations(t.Context()); err != nil || len(ms) != 2 {
			t.Errorf("Bob has %+v, %v", ms, err)
		}
		var in []identity.Conversation
		for _, e := range keeper.queue(t) {
			in = append(in, e.Group)
		}
		if !slices.Equal(in, []identity.Conversation{three, {}}) {
			t.Errorf("the archive has it in %v", in)
		}
	})
}

// What is stored of a conversation between two is byte for byte what the first
// release writes and reads.
func TestDirectRowsAreThoseOfTheFirstRelease(t *testing.T) {
	r := &history.Record{
		Msg: chat.MessageID{1}, Conv: chat.ConversationID{2}, Order: 3, Out: true, From: identity.DeviceID{6}, Type: chat.TypeText, Text: "hé",
		SentMS: 7, TTL: 8, Ends: 9, State: chat.StateQueued,
	}
	r.SetTo(identity.With(identity.UserID{4, 5}))
	r.Devices = []history.DeviceRecord{r.Device(r.In, identity.DeviceID{10}, identity.UserID{1})}
	r.Devices[0].Got = true
	for _, c := range []struct {
		what string
		v    any
		want string
	}{
		{"row", r, "ad015001000000000000000000000000000000025002000000000000000000000000000000030304f50550040500000000000000000000000000000650060000000000000000000000000000000764746578" +
			"74086368c3a90c070e080f0913667175657565641681a201500a00000000000000000000000000000002f5"},
		{"conversation", &history.ConvRecord{In: [16]byte{4, 5}, Order: 3, Last: chat.MessageID{1}, Unread: 1, AtMS: 7},
			"a5015004050000000000000000000000000000020303500100000000000000000000000000000004010507"},
	} {
		if got, err := identity.Marshal(c.v); err != nil || hex.EncodeToString(got) != c.want {
			t.Errorf("%s: %x, %v\nwant %s", c.what, got, err, c.want)
		}
	}
}
