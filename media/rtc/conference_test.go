package rtc

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"outrider/field-tests/wait"
	"outrider/media"
	"outrider/media/rtc/rtctest"
	"outrider/mesh/identity"
)

type options = rtctest.MemberOptions

func (p *place) speaking(want ...*guest) {
	p.t.Helper()
	wait.Until(p.t, "the speakers", func() bool {
		got := p.View(theCall, identity.UserID{}).Speaking
		return len(got) == len(want) && !slices.ContainsFunc(want, func(g *guest) bool { return !slices.Contains(got, g.user) })
	})
}

func TestC01TheThreeLoudestAreHeard(t *testing.T) {
	t.Parallel()
	var changes atomic.Int32
	p := newPlace(t, func(c *Config) { untapped(c); c.Changed = func(media.CallID) { changes.Add(1) } })
	var g []*guest
	for i := range byte(5) {
		g = append(g, p.enter(i, options{}))
	}
	ear := g[4]
	for i, level := range []uint32{20, 25, 35, 48} {
		g[i].level.Store(level)
	}
	p.speaking(g[0], g[1], g[2])
	for _, from := range g[:3] {
		ear.gets(t, from, rtctest.Voice)
	}
	ear.lacks(t, g[3], rtctest.Voice, g[0])

	g[3].level.Store(22)
	p.speaking(g[0], g[1], g[3])
	ear.gets(t, g[3], rtctest.Voice)
	ear.lacks(t, g[2], rtctest.Voice, g[0])
	if v := p.View(theCall, g[0].user); len(v.Audio) != 3 || slices.Contains(v.Audio, g[0].user) || !slices.Contains(v.Audio, g[3].user) {
		t.Errorf("%+v", v)
	}
	if g[0].count(g[0], rtctest.Voice) > 0 || g[0].count(ear, rtctest.Voice) > 0 || changes.Load() == 0 {
		t.Errorf("an own or a silent voice was forwarded, or none of it told: %d changes", changes.Load())
	}
}

func TestC01NoClaimIsLouderThanLoudSpeech(t *testing.T) {
	r := newRoom(New(Config{}), roomID{})
	r.use = conference
	for range seats + 1 {
		s := &sender{room: r}
		s.newTrack(voice)
		r.senders = append(r.senders, s)
	}
	now := time.Now()
	speak := func(frames int, levels ...uint8) (last bool) {
		for range frames {
			now = now.Add(20 * time.Millisecond)
			for i, s := range r.senders {
				last = r.hear(s, levels[i], now)
			}
		}
		return last
	}
	speak(100, 22, 22, 22, 127)
	if speak(500, 22, 22, 22, 0) {
		t.Error("a claim of the utmost level took a seat")
	}
	speak(200, 40, 40, 40, 127)
	if speak(1, 40, 40, 40, 0) {
		t.Error("a click took a seat")
	}
	speak(200, 40, 40, 127, 127)
	if !speak(1, 40, 40, 127, 35) {
		t.Error("a first syllable did not get the seat of who is silent")
	}
}

// It is not parallel: its load would delay the packets by which other tests measure their links.
func TestC01HundredParticipants(t *testing.T) {
	p := newPlace(t, untapped)
	var all []*guest
	var wg sync.WaitGroup
	for i := range byte(MaxMembers) {
		g, answer := p.admit(i, options{})
		all = append(all, g)
		wg.Go(func() { g.accept(t, answer) })
	}
	wg.Wait()
	for _, g := range all[:3] {
		g.play(true)
		g.level.Store(rtctest.Loud)
	}
	wait.Until(t, "three voices at everybody", func() bool {
		return !slices.ContainsFunc(all, func(g *guest) bool {
			return slices.ContainsFunc(all[:3], func(from *guest) bool { return g != from && g.count(from, rtctest.Voice) < 10 })
		})
	})
	offer, err := newGuest(t, 200, options{}).Offer()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.Enter(t.Context(), theCall, userOf(200), media.Offer{SDP: offer, Loopback: true}, Rights{}); !errors.Is(err, media.ErrFull) {
		t.Errorf("one more: %v", err)
	}
	p.enter(201, options{NoVoice: true}).gets(t, all[0], rtctest.Voice) // listeners have places of their own
}

func TestC02ListenersAreLimited(t *testing.T) {
	t.Parallel()
	p, listens := newPlace(t, untapped), offer{}
	offer, err := newGuest(t, 0, options{NoVoice: true, AudioSlots: 1}).Offer()
	if err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "a full room", func() (full bool) {
		p.change(roomID{call: theCall}, true, func(r *room) { // without connections: those that nobody uses would be given up
			for r.use = conference; len(r.all) < MaxListeners-1; {
				l := newParticipant(r, identity.UserID{1, byte(len(r.all)), byte(len(r.all) >> 8)}, &listens)
				l.giveUp = time.Now().Add(time.Hour)
				r.add(l)
			}
			full = true
		})
		return full
	})
	for i, want := range []error{nil, media.ErrFull} {
		if _, err := p.Enter(t.Context(), theCall, userOf(byte(i)), media.Offer{SDP: offer, Loopback: true}, Rights{}); !errors.Is(err, want) {
			t.Fatalf("listener %d: %v", MaxListeners+i, err)
		}
	}
}

func TestC03VideoFollowsSpeakerPinAndScreen(t *testing.T) {
	t.Parallel()
	p := newPlace(t, untapped)
	a, b := p.enter(1, options{Layers: 2}), p.enter(2, options{Layers: 2, Screen: true})
	eye := p.enter(3, options{VideoSlots: 1})
	shows := func(g *guest, track rtctest.Track) {
		t.Helper()
		eye.gets(t, g, track)
		wait.Until(t, "the view", func() bool {
			return p.View(theCall, eye.user).Video[0] == Shown{g.user, track == rtctest.Screen, track == rtctest.High}
		})
	}
	shows(a, rtctest.High)
	b.level.Store(rtctest.Loud)
	shows(b, rtctest.High)
	b.sizes[rtctest.High].Store(0) // as a browser does on a thin link
	shows(b, rtctest.Low)
	b.sizes[rtctest.Screen].Store(1000)
	shows(b, rtctest.Screen)
	p.Watch(theCall, eye.user, Wish{Pin: a.user})
	shows(a, rtctest.High)

	asked := a.KeysAsked(rtctest.High)
	if err := eye.AskKey(0); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the request for a key frame", func() bool { return a.KeysAsked(rtctest.High) > asked })
	p.Watch(theCall, eye.user, Wish{Hidden: true})
	wait.Until(t, "an empty slot", func() bool { return p.View(theCall, eye.user).Video[0] == Shown{} })
	eye.lacks(t, a, rtctest.High, b)
	eye.decodable(t)
}

func TestC04RightsHoldAtTheNodeAndChangeInMidCall(t *testing.T) {
	t.Parallel()
	p := newPlace(t, untapped)
	a, clock, eye := p.enter(1, options{Layers: 1, Screen: true}), p.enter(2, options{}), p.enter(3, options{VideoSlots: 2})
	a.level.Store(rtctest.Loud)
	a.sizes[rtctest.Screen].Store(500)
	clock.level.Store(rtctest.Loud)
	for _, c := range []struct {
		who    *guest
		rights Rights
		track  rtctest.Track
	}{{a, Rights{Mute: true}, rtctest.Voice}, {a, Rights{NoCamera: true}, rtctest.Low}, {a, Rights{NoScreen: true}, rtctest.Screen}, {eye, Rights{Blind: true}, rtctest.Low}} {
		eye.gets(t, a, c.track)
		p.Restrict(theCall, c.who.user, c.rights)
		eye.lacks(t, a, c.track, clock)
		p.Restrict(theCall, c.who.user, Rights{})
	}
	eye.gets(t, a, rtctest.Low)
	eye.decodable(t)
}

func TestC05TCPOnlyInMidCall(t *testing.T) {
	t.Parallel()
	p := newPlace(t, untapped)
	a, clock, ear := p.enter(1, options{}, (&radio{t: t}).way), p.enter(2, options{}), p.enter(3, options{})
	a.level.Store(rtctest.Loud)
	clock.level.Store(rtctest.Loud)
	ear.gets(t, a, rtctest.Voice)
	p.Restrict(theCall, a.user, Rights{TCPOnly: true})
	ear.lacks(t, a, rtctest.Voice, clock)
	heard := a.count(clock, rtctest.Voice)

	again := newGuest(t, 1, options{})
	offer, err := again.Offer()
	if err != nil {
		t.Fatal(err)
	}
	answer, err := p.Enter(t.Context(), theCall, a.user, media.Offer{SDP: offer, Loopback: true}, Rights{TCPOnly: true})
	if err != nil || strings.Contains(answer.SDP, " udp ") {
		t.Fatalf("%v\n%s", err, answer.SDP)
	}
	again.accept(t, answer.SDP)
	again.gets(t, clock, rtctest.Voice)
	if a.count(clock, rtctest.Voice) != heard {
		t.Error("UDP went on")
	}
}

// Each leg loses one packet in twenty, and one repair in five. The losses are planned,
// since random ones now and then outlast the node's requests.
func TestC01LossIsRepairedOnBothLegs(t *testing.T) {
	t.Parallel()
	p := newPlace(t, untapped)
	up, down := &radio{t: t}, &radio{t: t}
	a := p.enter(1, options{Layers: 1, Repair: true}, up.way)
	// Without reports the node cannot take a busy machine for a full link and pause the video.
	eye := p.enter(2, options{VideoSlots: 1, Repair: true, Insist: true, ReportEvery: time.Hour}, down.way)
	a.sizes[rtctest.Low].Store(4000)
	eye.gets(t, a, rtctest.Low)
	up.plan(func(seq uint16) int { return boolInt(seq%20 == 5) + boolInt(seq%100 == 5) })
	down.plan(func(seq uint16) int { return boolInt(seq%20 == 15) + boolInt(seq%100 == 15) })
	clean := eye.count(a, rtctest.Low)
	wait.NoError(t, "every packet from the first to the 300th with losses", func() error {
		got := slices.DeleteFunc(eye.arrivals(), func(x arrival) bool { return !x.Video })
		for i := range uint16(clean + 300) {
			if seq := got[0].Seq + i; !slices.ContainsFunc(got, func(x arrival) bool { return x.Seq == seq }) {
				return fmt.Errorf("packet %d is missing", seq)
			}
		}
		return nil
	})
	wait.Until(t, "losses on both legs", func() bool { return up.losses() >= 15 && down.losses() >= 15 })
	if p.Figures().Repeated == 0 {
		t.Error("nothing was repeated")
	}
}

func TestC01VideoYieldsToSpeechOnAThinLink(t *testing.T) {
	t.Parallel()
	p := newPlace(t, untapped)
	thin := &radio{t: t}
	a := p.enter(1, options{Layers: 2})
	eye, other := p.enter(2, options{VideoSlots: 1, Repair: true}, thin.way), p.enter(3, options{VideoSlots: 1})
	a.level.Store(rtctest.Loud)
	eye.gets(t, a, rtctest.High)
	thin.rate.Store(256_000)
	thin.loss.Store(5)
	wait.Until(t, "the low layer", func() bool { return p.View(theCall, eye.user).Video[0] == Shown{User: a.user} })
	eye.gets(t, a, rtctest.Low)
	eye.gets(t, a, rtctest.Voice)
	other.gets(t, a, rtctest.High)
}

func TestC01BudgetFollowsTheLink(t *testing.T) {
	l, now := newLink(false), time.Now()
	// run sends what the budget allows of two layers over a link, and counts the seconds in the high one.
	run := func(seconds, rate int, loss float64) (high int) {
		for range seconds {
			sent := 150_000
			if l.budget >= 700_000 {
				sent, high = 700_000, high+1
			}
			for range sent / 8000 {
				l.sent(1000-overhead, true)
			}
			l.lost = int(float64(l.packets) * max(loss, 1-float64(rate)/float64(sent)))
			now = now.Add(time.Second)
			l.judge(now)
		}
		return high
	}
	if high := run(60, 2_000_000, 0.05); high != 60 {
		t.Errorf("a radio's loss cost the high layer %d seconds", 60-high)
	}
	if high := run(300, 256_000, 0.05); high > 8 {
		t.Errorf("a thin link was overrun for %d seconds of 300", high)
	}
	if high := run(120, 2_000_000, 0); high < 45 {
		t.Errorf("after the link got better the high layer was back for %d seconds of 120", high)
	}
	l.sent(1000, true)
	l.measured(20 * time.Millisecond)
	l.judge(now)
	l.sent(1000, true)
	l.measured(400 * time.Millisecond)
	if l.judge(now); l.budget > 700_000 {
		t.Errorf("a queue that loses nothing left a budget of %d", l.budget)
	}
}

func TestC05SlowTCPClientHoldsNobodyUp(t *testing.T) {
	t.Parallel()
	p := newPlace(t, untapped)
	var stalled atomic.Bool
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	way := func(answer string) string {
		return detour(answer, "tcp", func(node string) int {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { l.Close() })
			wg.Go(func() {
				near, err := l.Accept()
				if err != nil {
					return
				}
				defer near.Close()
				far, err := net.Dial("tcp", node)
				if err != nil {
					return
				}
				defer far.Close()
				wg.Go(func() { _, _ = io.Copy(far, near) })
				for !stalled.Load() && err == nil {
					_, err = io.CopyN(near, far, 1)
				}
				<-t.Context().Done()
			})
			return l.Addr().(*net.TCPAddr).Port
		})
	}
	a := p.enter(1, options{Layers: 1})
	slow, eye := p.enter(2, options{VideoSlots: 1, TCPOnly: true}, way), p.enter(3, options{VideoSlots: 1})
	a.level.Store(rtctest.Loud)
	slow.gets(t, a, rtctest.Low)
	stalled.Store(true)
	a.sizes[rtctest.Low].Store(11_000)
	wait.Until(t, "the slow client's video to be held back", func() bool { return p.View(theCall, slow.user).Thin })
	eye.gets(t, a, rtctest.Voice)
	eye.gets(t, a, rtctest.Low)
	eye.decodable(t)
}

func TestC01NewAddressIsFollowed(t *testing.T) {
	t.Parallel()
	p := newPlace(t, untapped)
	way := &radio{t: t}
	a, b := p.enter(1, options{}, way.way), p.enter(2, options{})
	a.level.Store(rtctest.Loud)
	b.level.Store(rtctest.Loud)
	a.gets(t, b, rtctest.Voice)
	way.move()
	a.gets(t, b, rtctest.Voice)
	b.gets(t, a, rtctest.Voice)

	again := p.enter(1, options{}) // as the page does, which does not wait for its next check
	again.level.Store(rtctest.Loud)
	a.stop()
	again.gets(t, b, rtctest.Voice)
	b.gets(t, again, rtctest.Voice)
	if f := p.Figures(); f.Participants != 2 {
		t.Errorf("%+v", f)
	}
}

func TestC01WrongPasswordOrCertificateGetsNothing(t *testing.T) {
	t.Parallel()
	p := newPlace(t, nil)
	g, other := newGuest(t, 1, options{}), newGuest(t, 2, options{})
	offer, err1 := g.Offer()
	others, err2 := other.Offer()
	answer, err3 := p.Enter(t.Context(), theCall, g.user, media.Offer{SDP: offer, Loopback: true}, Rights{})
	if err := errors.Join(err1, err2, err3); err != nil || offer == others {
		t.Fatal(err)
	}
	var c *connection
	p.change(roomID{call: theCall}, false, func(r *room) { c = r.all[0].conn })
	way := candidateLine.FindStringSubmatch(detour(answer.SDP, "udp", func(node string) int { return int(netip.MustParseAddrPort(node).Port()) }))
	conn, err := net.Dial("udp", way[2]+":"+way[3])
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	user := c.ufrag + ":" + regexp.MustCompile(`a=ice-ufrag:(\S+)`).FindStringSubmatch(offer)[1]
	var first stun.Message
	var right [][]byte
	wait.Until(t, "an answer to a check", func() bool { // the node takes them in order
		right = append(right, bindingRequest(t, user, c.password))
		_, _ = conn.Write(bindingRequest(t, user, "another password of some length"))
		_, _ = conn.Write(right[len(right)-1])
		_ = conn.SetReadDeadline(time.Now().Add(time.Second))
		first.Raw = make([]byte, maxPacket)
		n, err := conn.Read(first.Raw)
		first.Raw = first.Raw[:n]
		return err == nil && first.Decode() == nil && first.Type == stun.BindingSuccess
	})
	if !slices.ContainsFunc(right, func(check []byte) bool { return bytes.Contains(check, first.TransactionID[:]) }) {
		t.Error("a check passes without the password")
	}
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() { _ = other.Accept(t.Context(), answer.SDP) }) // it has the password, but not the certificate of the offer
	select {
	case u := <-p.gone:
		p.mu.Lock()
		defer p.mu.Unlock()
		if u.left || p.connected > 0 {
			t.Errorf("%+v, %d connected", u, p.connected)
		}
	case <-time.After(patience):
		t.Fatal("the connection stays")
	}
}
