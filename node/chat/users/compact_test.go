package users

import (
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/receipts"
)

const hundredBytes = "The second truck has a broken axle, so we are moving its load to the others and will be an hour late"

func (n *node) setPacketRadio(has bool) {
	n.packetRadio.Store(has)
	n.svc.Handle(chat.ContactsChanged{})
}

// plugIn gives the nodes of some people a packet radio.
func (q *squad) plugIn(who string) {
	for _, d := range q.who(who) {
		d.node.setPacketRadio(true)
	}
	q.settle()
}

func (q *squad) gather() {
	q.settle()
	q.rest(receipts.RadioPatience)
	q.settle()
}

func TestWhoGetsTheCompactForm(t *testing.T) {
	opsec := func(q *squad) { q.a.change(func() { q.a.unmarked = true }); q.a.restart() }
	for name, c := range map[string]struct {
		radios  string
		prepare func(*squad)
		prec    bundle.Precedence
		want    envelope.Form
	}{
		"somebody else's radio": {radios: "C"},
		"the sender's radio":    {radios: "A", want: envelope.FormUnsigned},
		"the reader's radio":    {radios: "B", want: envelope.FormUnsigned},
		"a removed radio":       {radios: "B", prepare: func(q *squad) { q.b.setPacketRadio(false) }},
		"flash":                 {radios: "A", prec: bundle.Flash, want: envelope.FormCompact},
		"a third device":        {radios: "A", prepare: func(q *squad) { q.another(q.one("A").user) }, want: envelope.FormCompact},
		"an archive":            {radios: "A", prepare: func(q *squad) { q.nameEverywhere(q.one("C").user) }, want: envelope.FormCompact},
		"an earlier release":    {radios: "A", prepare: func(q *squad) { q.setOld("B", true) }},
		"the policy is on":      {prepare: func(q *squad) { q.everywhere("B", chat.Policy{Compact: true}) }, want: envelope.FormUnsigned},
		"the sender's is off":   {radios: "AB", prepare: func(q *squad) { q.everywhere("A", chat.Policy{NoCompact: true}) }},
		"the reader's is off":   {radios: "AB", prepare: func(q *squad) { q.everywhere("B", chat.Policy{NoCompact: true}) }},
		"opsec":                 {radios: "AB", prepare: opsec},
	} {
		t.Run(name, func(t *testing.T) {
			inSquad(t, 3, func(t *testing.T, q *squad) {
				if q.plugIn(c.radios); c.prepare != nil {
					c.prepare(q)
					q.settle()
				}
				sent := q.direct(hundredBytes, c.prec)
				q.wantTexts("B", hundredBytes)
				q.one("A").wantState(sent.ID, chat.StateDelivered)
				for who, m := range map[string]chat.Message{"A": sent, "B": q.messages(q.one("B"))[0]} {
					says := slices.ContainsFunc(must(q.one(who).session().Why(t.Context(), m.ID)).Facts, func(s chat.Sentence) bool { return s.Code == "unsigned" })
					if m.Form != c.want || says != (c.want == envelope.FormUnsigned) {
						t.Errorf("%s sees form %d, and that it is unsigned: %v", who, m.Form, says)
					}
				}
				if name == "an archive" && len(q.one("C").queue(t)) != 1 {
					t.Error("it is not archived")
				}
			})
		})
	}
}

func TestACompactTextIsSentAgainToWhoWentBack(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		q.plugIn("A")
		q.direct("first", bundle.Routine)
		m := q.one("A").text(q.one("B").user, "second")
		q.setOld("B", true)
		q.wantTexts("B", "first", "second")
		if got := q.one("A").wantState(m.ID, chat.StateDelivered); m.Form == envelope.FormStandard || got.Form != envelope.FormStandard {
			t.Errorf("forms %d, then %d", m.Form, got.Form)
		}
	})
}

func TestCompactTextsSurviveARestoredSender(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		q.plugIn("AB")
		q.direct("before", bundle.Routine)
		folder := q.a.copyFolder()
		q.a.restart()
		q.direct("forgotten", bundle.Routine)
		q.b.restart()
		q.a.putBack(folder, false)
		q.direct("after", bundle.Routine)
		q.meetFor(5 * time.Minute)
		q.wantTexts("B", "before", "forgotten", "after")
	})
}

func TestReadReceiptsAreGatheredForARadio(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		q.plugIn("A")
		var m chat.Message
		read := func() { m = q.direct("report", bundle.Routine); q.readAll("B"); q.settle() }
		q.wantMade("three texts", map[string]int{"priority wrap": 1, "routine message": 3, "routine receipt": 1}, func() { read(); read(); read(); q.gather() })
		q.one("A").wantState(m.ID, chat.StateRead)
		read()
		q.b.svc.Lock(q.one("B").user.id)
		q.settle()
		q.one("A").wantState(m.ID, chat.StateRead)
	})
}

func TestALateMessageShortensTheWaitOfItsReceipt(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.plugIn("ABC")
		q.create(false, "BC")
		q.meetFor(11 * time.Minute)
		m := q.says("A", "moving")
		q.rest(10 * time.Minute)
		q.wantTexts("BC")
		q.meetFor(6 * time.Minute)
		q.one("A").wantState(m.ID, chat.StateDelivered)
	})
}

func TestReceiptsDoNotWaitForARadioThatNobodyNeeds(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.plugIn("ABC")
		q.create(false, "BC")
		q.meetFor(11 * time.Minute)
		read := func() bool {
			m := q.says("A", "moving")
			q.settle()
			q.readAll("BC")
			q.meetFor(20 * time.Second)
			return q.one("A").message(m.ID).State == chat.StateRead
		}
		if read() {
			t.Error("receipts do not wait although the radio may be the only way")
		}
		a := q.one("A")
		q.one("B").node.allOverIP.Store(true)
		q.one("C").node.homes.Store(a.user.id, a.node.id)
		if !read() {
			t.Error("receipts wait although they need no radio")
		}
	})
}

func TestReceiptsAreNotPacedForARadioThatNobodyNeeds(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.plugIn("ABC")
		q.create(false, "BC")
		q.meetFor(11 * time.Minute)
		for _, n := range q.nodes {
			n.change(func() { n.channel = chat.Channel{RateBps: 1000, Nodes: 3, Packet: true} })
			n.allOverIP.Store(true)
		}
		for range 3 {
			m := q.says("A", "moving")
			q.settle()
			q.readAll("BC")
			q.meetFor(4 * time.Second)
			q.one("A").wantState(m.ID, chat.StateRead)
		}
	})
}

func TestARoomOfEightByRadio(t *testing.T) {
	inSquad(t, 8, func(t *testing.T, q *squad) {
		q.plugIn("BCDEFGH") // its owner is on a cable
		q.create(false, "BCDEFGH")
		q.meetFor(11 * time.Minute) // two turns to confirm the room: its owner may draw the first, and skips it
		fits := func(what string, do func()) {
			bs := q.submits(do)
			if n := len(bs[len(bs)-1].Payload); n > 134 {
				t.Errorf("%s has %d B", what, n)
			}
		}
		fits("a text", func() { q.says("A", hundredBytes) })
		fits("a TAK client's text", func() { q.one("B").send(chat.Draft{To: q.in, Text: hundredBytes, ClientID: strings.Repeat("u", 16)}) })
		fits("a position", func() { q.locate("C") })
		var m chat.Message
		q.wantMade("texts that all read", map[string]int{"routine message": 4, "routine receipt": 8}, func() {
			for _, by := range "CDEA" {
				m = q.says(string(by), "moving")
				q.settle()
				q.readAll("ABCDEFGH")
			}
			q.gather()
		})
		q.one("A").wantState(m.ID, chat.StateRead)
		fits("an alert", func() {
			m = q.one("A").send(chat.Draft{To: q.in, Text: hundredBytes, Precedence: bundle.Flash, Ask: true})
		})
		q.settle()
		q.one("A").wantState(m.ID, chat.StateDelivered)
		// One step for all who stay. The wrap starts the direct conversation that tells H.
		q.wantMade("a removal", map[string]int{"immediate message": 3, "priority wrap": 1}, func() { q.do("A", q.remove("H")) })
	})
}

func TestOnlyWhoKnowsOfTheBridgeWritesPublicTexts(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.plugIn("C")
		g := q.convoy("ABC", "Convoy")
		q.hear("ABC", g)
		a, earlier := q.one("A"), q.says("A", "earlier")
		g.PublicRooms = g.Rooms
		q.hear("AC", g)
		if !q.room("A").Default.Public || q.room("B").Default.Public {
			t.Error("the mark does not follow the policy")
		}
		q.says("A", "public")
		q.says("B", "unaware")
		a.send(chat.Draft{To: q.in, Text: "burns", Burn: time.Minute})
		a.send(chat.Draft{To: q.in, Text: "@C from outside", Relayed: true})
		must(a.talk().Find().Forward(t.Context(), earlier.ID, q.in, bundle.Routine, ""))
		q.settle()
		got := q.messages(q.one("C"))
		if len(got) != 6 || slices.ContainsFunc(got, func(m chat.Message) bool { return m.Public != (m.Text == "public") || m.Mentions != nil }) {
			t.Errorf("%+v", got)
		}
	})
}
