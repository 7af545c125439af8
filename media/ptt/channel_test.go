package ptt

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/exercise"
	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/mesh/memstore"
)

// An airPort is a node's radio and its trust in all others.
type airPort struct{ port *exercise.Port }

func (a airPort) Send(frame []byte) error {
	return a.port.Send(frame, netip.MustParseAddrPort("224.0.0.214:7414"))
}

func (a airPort) Recv(ctx context.Context) ([]byte, time.Time, error) {
	frame, _, at, err := a.port.Recv(ctx)
	return frame, at, err
}

func (airPort) Keys() [][]byte                                   { return [][]byte{bytes.Repeat([]byte{1}, 32)} }
func (airPort) Hello() []byte                                    { return []byte("certificate") }
func (airPort) Admit(identity.NodeID, []byte) (time.Time, error) { return time.Time{}, nil }
func (airPort) Held() []byte                                     { return nil }
func (airPort) Give(identity.NodeID, []byte) ([]byte, error)     { return nil, nil }
func (airPort) Take(identity.NodeID, []byte) error               { return nil }

// A squad is stations with the real broadcast link on one emulated channel, each with a page.
type squad struct {
	*world
	channel *exercise.Channel
	pages   []*page
}

// measuredRate is the rate of full frames, which includes the time to key. A node knows it from its probes.
func measuredRate(r exercise.Radio) uint64 {
	const bits = 8 * 1294
	return uint64(bits / (r.Keying.Seconds() + bits/float64(r.Bps)))
}

// onChannel runs a test with nodes that stand in a line and hear so many to each side.
func onChannel(t *testing.T, nodes, reach int, r exercise.Radio, test func(*squad)) {
	var names []string
	for i := range nodes {
		names = append(names, fmt.Sprint("user ", i))
	}
	bubble(t, names, func(w *world) {
		s := &squad{world: w, channel: exercise.NewChannel(nodes, 1)}
		s.channel.Tune(r, func(a, b int) bool { return max(a-b, b-a) <= reach })
		var running sync.WaitGroup
		w.Cleanup(running.Wait)
		var stations []*Station
		for i := range nodes {
			station, air := w.row(1, lan)[0], airPort{s.channel.Open(i)}
			agent := mesh.NewShell(mesh.ShellConfig{Self: station.Bus.Self(), Store: memstore.New(uint64(i)), Blind: true, Live: station.Bus, Log: slog.New(slog.DiscardHandler)})
			config := mesh.ChannelConfig{Medium: air, Trust: air, Key: station.Key, FrameSize: 1252, Overhead: 42, RateBps: measuredRate(r)}
			for _, run := range []func(context.Context) error{agent.Run, func(ctx context.Context) error { return agent.ServeChannel(ctx, config) }} {
				running.Go(func() {
					if err := run(w.Context()); err != nil {
						w.Error(err)
					}
				})
			}
			stations = append(stations, station)
		}
		time.Sleep(time.Minute)
		for i, station := range stations {
			s.pages = append(s.pages, w.listen(station, names[i]))
		}
		test(s)
	})
}

// airtime returns the channel's use during some work, and how long that took.
func (s *squad) airtime(work func()) (air, took time.Duration) {
	before, _ := s.channel.Counters()
	start := time.Now()
	work()
	after, _ := s.channel.Counters()
	return (after - before).Round(time.Millisecond), time.Since(start).Round(time.Millisecond)
}

// gather waits until all pages know of each other. Each lost request doubles the pause before the
// next, so it allows for several of the longest pauses.
func (s *squad) gather() {
	apart := func(p *page) bool { return p.listeners() != len(s.pages) }
	for end := time.Now().Add(4 * resyncMax); slices.ContainsFunc(s.pages, apart) && time.Now().Before(end); {
		time.Sleep(100 * time.Millisecond)
	}
	s.meet(s.pages...)
}

// turn has a page hand out its key and speak. It returns the delays of the packets, and how many
// listeners have lost the key, speech or its end in all repairs. Those would get the voice note.
func (s *squad) turn(speaker *page, id ID) (delays exercise.Delays, missed int) {
	others := slices.DeleteFunc(slices.Clone(s.pages), func(p *page) bool { return p == speaker })
	var boxes []Box
	for _, p := range others {
		boxes = append(boxes, Box{p.Page.Page, append(id[:], make([]byte, 44)...)})
	}
	start, speech := time.Now(), speaker.speaking(id, 0, 9*time.Second)
	speaker.Hand(boxes)
	sent := speech()
	time.Sleep(10 * time.Second)
	for _, p := range others {
		keys := p.all("box", ID{})
		if len(keys) == 0 || ID(keys[len(keys)-1].Box) != id || len(p.all("end", id)) == 0 {
			missed++
			continue
		}
		p.got(id, sent)
		for i, packet := range p.all("packet", id) {
			spoken := start.Add(time.Duration(i+1) * farBundle * Frame)
			delays = append(delays, max(packet.at.Sub(spoken), keys[len(keys)-1].at.Sub(spoken)))
		}
	}
	if got := len(speaker.all("heard", id)); got < len(others)-missed-1 {
		s.Errorf("%d of %d listeners confirm, want all but one at least", got, len(others)-missed)
	}
	return delays, missed
}

func TestASquadSpeaksOnABroadcastChannel(t *testing.T) {
	for name, c := range map[string]struct {
		nodes, reach int
		radio        exercise.Radio
		within       time.Duration // p95; a frame has two packets at 16 kb/s and with keying, so a repair takes longer
	}{
		"twelve listeners": {13, 13, exercise.Radio{Bps: 32_000, Loss: .05}, 2 * time.Second},
		"two at 16 kb/s":   {2, 2, exercise.Radio{Bps: 16_000, Loss: .05}, 3 * time.Second},
		"through a relay":  {5, 2, exercise.Radio{Bps: 64_000, Loss: .05}, 2 * time.Second},
		"keyed, colliding": {7, 7, exercise.Radio{Bps: 256_000, Loss: .1, Keying: 100 * time.Millisecond, Collisions: true}, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			onChannel(t, c.nodes, c.reach, c.radio, func(s *squad) {
				air, took := s.airtime(s.gather)
				time.Sleep(15 * time.Second)
				silent, _ := s.airtime(func() { time.Sleep(100 * time.Second) })
				var delays exercise.Delays
				missed := 0
				speech, period := s.airtime(func() {
					for i := range 3 {
						heard, without := s.turn(s.pages[i%c.nodes], ID{1, byte(i)})
						delays, missed = append(delays, heard...), missed+without
					}
				})
				if missed > 1 {
					s.Errorf("listeners miss %d transmissions, want one at most", missed)
				}
				slices.Sort(delays)
				p95 := delays.Percentile(95)
				s.Logf("all listen after %v, with %v of airtime; silence %.1f %%; p95 %v at %d %%", took, air, silent.Seconds(), p95, 100*speech/period)
				if silent > 6*time.Second || p95 > c.within {
					s.Errorf("silence takes %.1f %% and speech is %v late (p95), want 6 %% and %v at most", silent.Seconds(), p95, c.within)
				}
			})
		})
	}
}

func TestTheSpeakerIsToldOfAChannelThatIsUnfit(t *testing.T) {
	onChannel(t, 3, 3, exercise.Radio{Bps: 9600, Loss: .05}, func(s *squad) {
		time.Sleep(time.Minute)
		s.pages[0].Press(ID{1}, 0)
		if got := s.pages[0].await("busy", ID{1}).Reason; got != reasonSlow {
			s.Errorf("reason = %q, want %q", got, reasonSlow)
		}
	})
}

// The speech is live for a few seconds more, until the radio's queue has grown. The listeners'
// report then has to cross the slow channel.
func TestTheSpeakerIsToldWhenTheRateFalls(t *testing.T) {
	for _, c := range []struct{ from, to int }{{32_000, 7200}, {32_000, 2400}, {256_000, 4800}} {
		t.Run(fmt.Sprint(c.from, " to ", c.to), func(t *testing.T) {
			onChannel(t, 3, 3, exercise.Radio{Bps: c.from}, func(s *squad) {
				s.meet(s.pages...)
				speech := s.pages[0].speaking(ID{1}, 0, 50*time.Second)
				time.Sleep(5 * time.Second)
				s.channel.Tune(exercise.Radio{Bps: c.to}, func(int, int) bool { return true })
				_, took := s.airtime(func() { speech() })
				s.Logf("told after %v", took)
				if lost := s.pages[0].all("lost", ID{1}); len(lost) != 1 || lost[0].Reason != reasonSlow || took > 10*time.Second {
					s.Errorf("speech ends after %v with %d lost events, want one with the reason slow within 10 s", took, len(lost))
				}
			})
		})
	}
}
