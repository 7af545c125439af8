package users

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// everywhere has all nodes know a user's policy.
func (q *squad) everywhere(who string, p chat.Policy) {
	for _, d := range q.all {
		d.node.rule(q.one(who).user, p)
	}
	q.settle()
}

func wantRefusal(t *testing.T, what string, err error, name string) {
	t.Helper()
	if why, ok := errors.AsType[*chat.PolicyError](err); !ok || why.Switch != name || why.Group != "convoy" {
		t.Errorf("%s: %v, want a refusal by the switch %s", what, err, name)
	}
}

var smallFiles = chat.Policy{MaxFile: 100_000, MaxFileBy: "convoy"}

func TestF01LargeFileIsNotSent(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		s, to := p.da.session(), with(p.bob.id)
		old := sendFile(t, p.da, p.bob, "old.bin", noise(100_001))
		p.settle()
		p.a.rule(p.alice, smallFiles)
		blobs, long := len(p.a.blobs), bytes.NewReader(noise(4<<20))
		_, err := s.SendFile(t.Context(), chat.FileDraft{To: to, Name: "a"}, long)
		if wantRefusal(t, "sent", err, "max-file"); long.Len() < 3<<20 || !strings.Contains(err.Error(), "more than 100kB") {
			t.Errorf("%d bytes were left unread: %v", long.Len(), err)
		}
		_, err = p.da.drawers().Put(t.Context(), chat.FileDraft{To: to, Name: "a"}, "", bytes.NewReader(noise(100_001)))
		wantRefusal(t, "put into the drawer", err, "max-file")
		_, err = p.da.drawers().Save(t.Context(), old.ID, "", "")
		wantRefusal(t, "saved to the drawer", err, "max-file")
		if len(p.a.blobs) != blobs {
			t.Error("something refused is there all the same")
		}
		fits := sendFile(t, p.da, p.bob, "fits.bin", noise(100_000))
		p.settle()
		p.settle()
		p.da.wantState(fits.ID, chat.StateDelivered)
	})
}

func TestF01LargeFileIsWithheld(t *testing.T) {
	for _, whose := range []string{"the sender's", "the reader's"} {
		t.Run(whose, func(t *testing.T) {
			scene(t, func(t *testing.T, p *pair) {
				ruled := map[bool]*user{true: p.alice, false: p.bob}[whose == "the sender's"]
				p.b.rule(ruled, smallFiles) // Alice's node has not heard
				content := noise(100_001)
				large, small := sendFile(t, p.da, p.bob, "large.bin", content), sendFile(t, p.da, p.bob, "small.bin", noise(100_000))
				p.settle()
				p.settle()
				p.da.wantState(small.ID, chat.StateDelivered)
				p.da.wantState(large.ID, chat.StateAtNode)
				got := p.db.with(p.alice)[0]
				if _, _, err := p.db.session().OpenFile(t.Context(), got.ID); got.Withheld != "convoy" || got.File != nil || !errors.Is(err, chat.ErrPolicy) {
					t.Fatalf("Bob sees %+v, and opens it: %v", got, err)
				}
				p.b.rule(ruled, chat.Policy{})
				p.settle()
				p.settle()
				p.da.wantState(large.ID, chat.StateDelivered)
				if !bytes.Equal(readAll(t, p.db.session(), got.ID), content) {
					t.Error("it came free with another content")
				}
			})
		})
	}
}

func TestM07LifetimeOfAGroup(t *testing.T) {
	short := chat.Policy{MaxLifetime: time.Hour}
	for name, rule := range map[string]func(p *pair){
		"the sender's node": func(p *pair) { p.a.rule(p.alice, short) },
		"a stale sender":    func(p *pair) { p.b.rule(p.alice, short) },
		"the reader's own":  func(p *pair) { p.b.rule(p.bob, short) },
	} {
		t.Run(name, func(t *testing.T) {
			scene(t, func(t *testing.T, p *pair) {
				rule(p)
				for text, ttl := range map[string]time.Duration{"default": 0, "longer": 48 * time.Hour, "shorter": 10 * time.Minute} {
					must(p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: text, TTL: ttl}))
				}
				p.settle()
				got := p.db.with(p.alice)
				for _, m := range got {
					want := map[bool]time.Duration{true: 10 * time.Minute, false: time.Hour}[m.Text == "shorter"]
					if left := m.Expires.Sub(m.Sent); left < want-time.Minute || left > want+time.Minute {
						t.Errorf("%q lives for %v, want %v", m.Text, left, want)
					}
					must(p.db.session().Read(t.Context(), m.ID))
				}
				p.rest(62 * time.Minute)
				if left := p.db.with(p.alice); len(got) != 3 || len(left) != 0 {
					t.Errorf("%d came, and after the hour there are %q", len(got), texts(left))
				}
			})
		})
	}
}

func TestM07LateMessageIsNotLostByTheReadersRule(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.b.rule(p.bob, chat.Policy{MaxLifetime: time.Hour})
		p.da.text(p.bob, "slow")
		p.rest(2 * time.Hour)
		p.settle()
		p.db.wantTexts(p.alice, "slow")
	})
}

var noGuests = chat.Policy{NoGuests: "convoy"}

func TestA13GuestsAreOff(t *testing.T) {
	for name, ruled := range map[string]string{"for the member": "A", "for the guest, who is blocked": "B"} {
		t.Run(name, func(t *testing.T) {
			inSquad(t, 3, func(t *testing.T, q *squad) {
				a, guest, c := q.one("A"), q.one("B"), q.one("C")
				q.change(func() { guest.user.guest = true })
				q.everywhere(ruled, noGuests)
				for from, to := range map[*device]*user{a: guest.user, guest: a.user} {
					s, in := from.session(), with(to.id)
					_, err := s.Send(t.Context(), chat.Draft{To: in, Text: "no"})
					wantRefusal(t, "a text", err, "guests")
					_, err = s.SendFile(t.Context(), chat.FileDraft{To: in, Name: "a"}, io.LimitReader(nil, 0))
					wantRefusal(t, "a file", err, "guests")
					_, err = s.ShareLive(t.Context(), chat.LiveDraft{To: in, Span: time.Hour, Every: time.Minute})
					wantRefusal(t, "a live position", err, "guests")
					wantRefusal(t, "a call", s.SendCall(t.Context(), to.id, invite), "guests")
				}
				a.text(c.user, "members write")
				q.settle()
				c.wantTexts(a.user, "members write")

				guest.node.rule(q.one(ruled).user, chat.Policy{}) // a node that has not heard
				m := guest.text(a.user, "from a stale node")
				q.ok(guest.session().SendCall(t.Context(), a.user.id, invite))
				q.settle()
				a.node.restart()
				q.settle()
				if a.wantTexts(guest.user); a.node.took() != nil || guest.message(m.ID).Delivered != 0 {
					t.Error("it rings, or the guest is told of a delivery")
				}
				q.everywhere(ruled, chat.Policy{})
				q.settle()
				a.wantTexts(guest.user, "from a stale node")
				guest.wantState(m.ID, chat.StateDelivered)
			})
		})
	}
}

func TestA13GuestInARoomGetsNoKey(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.change(func() { q.one("B").user.guest = true })
		q.create(true, "BC")
		q.settle()
		q.everywhere("A", noGuests)
		m := q.says("A", "of A")
		q.says("B", "of the guest")
		q.says("C", "of C")
		q.settle()
		q.wantTexts("A", "of A", "of C")
		q.wantTexts("B", "of the guest", "of C")
		q.wantTexts("C", "of A", "of the guest", "of C")
		if q.one("A").wantState(m.ID, chat.StateDelivered); q.opens("B", "A", m) {
			t.Error("the guest has the key")
		}
	})
}

func TestM15BotGetsWhatMentionsIt(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(true, "BC")
		q.settle()
		q.everywhere("B", chat.Policy{Bot: "bots"})
		before := q.says("A", "among people")
		q.says("A", "@B the weather")
		after := q.says("A", "among people again")
		q.one("A").text(q.one("B").user, "direct")
		q.settle()
		q.says("B", "rain")
		q.settle()
		q.wantTexts("B", "@B the weather", "rain")
		q.wantTexts("C", "among people", "@B the weather", "among people again", "rain")
		if q.one("B").wantTexts(q.one("A").user, "direct"); q.opens("B", "A", before) || q.opens("B", "A", after) {
			t.Error("the bot has the key of what does not mention it")
		}
		q.a.rule(q.one("B").user, chat.Policy{}) // a node that does not know it for a bot
		q.says("A", "from a stale node")
		q.settle()
		q.wantTexts("B", "@B the weather", "rain")
		q.everywhere("C", chat.Policy{BotsRead: true})
		q.says("C", "for bots too")
		q.settle()
		q.wantTexts("B", "@B the weather", "rain", "for bots too")
	})
}

func TestL02MapIsOff(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		a, b, noMap := q.one("A"), q.one("B"), chat.Policy{NoMap: "convoy"}
		for _, ruled := range []*user{a.user, b.user} { // A's node has not heard
			q.b.rule(ruled, noMap)
			a.putItem(toAll, "x", ruled.name)
			q.settle()
			if got := b.items(""); len(got) != 0 && string(got[0].Body) == ruled.name {
				t.Errorf("with the map off for %s it is shown", ruled.name)
			}
			q.b.rule(ruled, chat.Policy{})
			q.settle()
			q.wantItems("B", "x="+ruled.name+":A")
		}
		q.everywhere("A", noMap)
		_, err := a.tryItem(chat.ItemDraft{Key: "y", Body: []byte("no")})
		wantRefusal(t, "an object", err, "map")
		must(a.tryItem(chat.ItemDraft{Key: "z", Body: []byte("alert"), Personal: true}))
		a.place(t, b.user, false)
		q.settle()
		if q.wantItems("B", "x=B:A z=alert:A"); b.with(a.user)[0].Location == nil {
			t.Error("a position is withheld")
		}
	})
}

func TestM17FileOutsideTheListIsOnlyDownloaded(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.b.rule(p.bob, chat.Policy{PreviewTypes: "jpg,log"})
		for _, name := range []string{"a.JPG", "b.png", "jpg"} {
			must(p.da.session().SendFile(t.Context(), chat.FileDraft{To: with(p.bob.id), Name: name, Preview: "small"}, strings.NewReader(name)))
		}
		p.settle()
		p.settle()
		got := p.db.with(p.alice)
		for _, m := range got {
			listed := m.File.Name == "a.JPG"
			if m.File.NoInline == listed || (m.File.Preview != "") != listed || string(readAll(t, p.db.session(), m.ID)) != m.File.Name {
				t.Errorf("%+v", m.File)
			}
		}
		if len(got) != 3 {
			t.Errorf("%d came", len(got))
		}
	})
}

func TestM13SignsOfTypingAreForTheConversationAlone(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		a, b := q.one("A"), q.one("B")
		sign := func(in identity.Conversation) []byte { return must(a.node.svc.Sign(a.user.id, in)) }
		want := func(when string, sign []byte, in identity.Conversation, who string) {
			t.Helper()
			got := ""
			for _, d := range q.all {
				d.node.svc.Hear(sign, func(_ identity.UserID, where identity.Conversation, by identity.UserID) {
					if got += d.user.name; where != in || by != a.user.id {
						t.Errorf("%s: %v types in %v", when, by, where)
					}
				})
			}
			if got != who {
				t.Errorf("%s: %q see it, want %q", when, got, who)
			}
		}
		toB, fromA := with(b.user.id), with(a.user.id)
		want("before the first message", sign(toB), fromA, "")
		a.text(b.user, "hello")
		q.create(true, "BC")
		q.says("A", "hello all")
		q.settle()
		bundles, made := q.a.count(), sign(toB)
		want("direct", made, fromA, "B")
		want("in a group", sign(q.in), q.in, "BC")
		if q.a.count() != bundles || bytes.Equal(made[:8], sign(toB)[:8]) {
			t.Error("a sign is stored, or two look alike")
		}
		for i := range made {
			altered := bytes.Clone(made)
			altered[i] ^= 1
			want("altered", altered, fromA, "")
			want("cut", made[:i], fromA, "")
		}
		for _, ruled := range []*user{a.user, b.user} {
			q.b.rule(ruled, chat.Policy{NoTyping: "convoy"})
			want("off for "+ruled.name, made, fromA, "")
			q.b.rule(ruled, chat.Policy{})
		}
		q.do("A", q.remove("C"))
		q.settle()
		want("after a removal", sign(q.in), q.in, map[bool]string{false: "B"}[sign(q.in) == nil])
		q.a.rule(a.user, chat.Policy{NoTyping: "convoy"})
		_, err := a.node.svc.Sign(a.user.id, toB)
		wantRefusal(t, "a sign", err, "typing")
	})
}
