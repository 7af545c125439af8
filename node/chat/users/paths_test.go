package users

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
	"outrider/node/internal/base/paths"
)

// observing restarts somebody's node with a service for paths, which the test updates.
func (q *squad) observing(who string, state paths.State) *paths.Service {
	n := q.one(who).node
	s := paths.New(paths.Config{Self: n.id}, state.PacketRadio)
	s.Update(state)
	n.change(func() { n.paths = s })
	n.restart()
	q.settle()
	return s
}

func (q *squad) linkTo(who string) []paths.Link { return []paths.Link{{Peer: q.one(who).node.id}} }

func (q *squad) radioTo(who string, c paths.Channel) []paths.Radio {
	c.Name, c.Nodes = "radio", 2
	return []paths.Radio{{Channel: c, Neighbours: []identity.NodeID{q.one(who).node.id}}}
}

// readByA has somebody write to A, who reads the text at once.
func (q *squad) readByA(by string) chat.Message {
	text := fmt.Sprint("moving at ", time.Now().UnixNano(), ".")
	m := q.one(by).send(chat.Draft{To: identity.With(q.one("A").user.id), Text: text})
	q.settle()
	q.one("A").readText(identity.With(q.one(by).user.id), text)
	return m
}

func TestReceiptsWaitOnlyForTheirOwnChannel(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.observing("A", paths.State{Links: q.linkTo("B"), Radios: q.radioTo("C", paths.Channel{RateBps: 1200})})
		q.readByA("C")
		q.meetFor(30 * time.Second) // that receipt spends the radio's share for three minutes
		byRadio := q.readByA("C")
		for range 3 {
			onLAN := q.readByA("B")
			q.settle()
			q.one("B").wantState(onLAN.ID, chat.StateRead)
		}
		q.one("C").wantState(byRadio.ID, chat.StateDelivered)
		q.meetFor(5 * time.Minute)
		q.one("C").wantState(byRadio.ID, chat.StateRead)
	})
}

func TestAnUrgentReceiptStaysUrgentBesideReceiptsOnTheLAN(t *testing.T) {
	inSquad(t, 4, func(t *testing.T, q *squad) {
		q.create(false, "CD")
		q.meetFor(5 * time.Minute)
		radio := q.radioTo("C", paths.Channel{RateBps: 1200})
		q.observing("A", paths.State{Links: append(q.linkTo("B"), q.linkTo("D")...), Radios: radio})
		q.says("C", "routine")
		q.meetFor(30 * time.Second)
		q.readByA("B")
		flash := q.flash("C", "contact")
		meet(q.one("C").node, q.one("A").node) // before the receipt on the LAN is sent
		q.settle()
		if got := q.one("C").message(flash.ID); got.Delivered != got.Devices {
			t.Errorf("FLASH is confirmed by %d devices after 12 s, want %d", got.Delivered, got.Devices)
		}
	})
}

func TestAFasterPathEndsTheWaitForAPacketRadio(t *testing.T) {
	for _, inRoom := range []bool{false, true} {
		inSquad(t, 3, func(t *testing.T, q *squad) {
			q.plugIn("A")
			q.create(false, "BC")
			q.meetFor(11 * time.Minute)
			observed := q.observing("A", paths.State{PacketRadio: true}) // the mail is faster than the news of its link
			var m chat.Message
			if inRoom {
				m = q.says("B", "moving")
				q.settle()
				q.readAll("AC")
			} else {
				m = q.readByA("B")
			}
			readerA := func(r chat.Reader) bool { return r.ID == q.one("A").user.id && r.State == chat.StateRead }
			isRead := func() bool {
				got := q.one("B").message(m.ID)
				return got.State == chat.StateRead || slices.ContainsFunc(got.Readers, readerA)
			}
			q.meetFor(20 * time.Second)
			if isRead() {
				t.Fatalf("in a room: %v. The receipt has come, want it to wait for the radio", inRoom)
			}
			observed.Update(paths.State{PacketRadio: true, Links: q.linkTo("B")})
			q.settle()
			if !isRead() {
				t.Errorf("in a room: %v. The receipt still waits, want it on the link", inRoom)
			}
		})
	}
}

func TestALiveShareByRadioDoesNotSlowDevicesOnTheLAN(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.observing("A", paths.State{Links: q.linkTo("B"), Radios: q.radioTo("C", paths.Channel{RateBps: 1200})})
		a, patrol := q.one("A"), identity.With(q.one("C").user.id)
		s := a.session()
		share := must(s.ShareLive(t.Context(), chat.LiveDraft{To: patrol, Span: time.Hour, Every: chat.MinLiveEvery, Source: chat.LiveDevice}))
		must(s.SendLive(t.Context(), share, chat.Location{Lat: 48, Lon: 11}))
		a.place(t, q.one("B").user, true)
		if got, want := s.ShareInterval(patrol), 40*time.Second; got != want {
			t.Errorf("the share by radio goes every %v, want %v", got, want)
		}
		if got := s.DeviceInterval(); got != 0 {
			t.Errorf("positions on the LAN go every %v, want no limit", got)
		}
	})
}

func TestCallbacksDescribeAPath(t *testing.T) {
	yes, no := func() bool { return true }, func() bool { return false }
	radio := chat.Channel{RateBps: 1200, Nodes: 3, Packet: true}
	for name, c := range map[string]struct {
		overIP, allOverIP func() bool
		want              paths.Path
	}{
		"only the radio":      {no, no, paths.Path{Missing: 1, RateBps: 1200, Channel: radio, Packet: true, PacketPossible: true, PacketBack: true, PacketOnly: true}},
		"a link and a patrol": {yes, no, paths.Path{Missing: 1, RateBps: 1200, Channel: radio, Packet: true, PacketPossible: true, PacketBack: true}},
		"a spare radio":       {yes, yes, paths.Path{Missing: 1, PacketPossible: true}},
	} {
		cfg := chat.Config{PacketRadio: yes, OverIP: c.overIP, AllOverIP: c.allOverIP, Channel: func() chat.Channel { return radio }}
		if got := cfg.PathTo(paths.Reader{}); got != c.want {
			t.Errorf("%s: path = %+v, want %+v", name, got, c.want)
		}
	}
}
