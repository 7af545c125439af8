package exercise

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func pairOn(r Radio) *Channel {
	c := NewChannel(2, 1)
	c.Tune(r, func(int, int) bool { return true })
	return c
}

// arrivals sends datagrams of 1,000 bytes on the air back to back, and returns when each has arrived.
func arrivals(t *testing.T, r Radio, count int) (times []time.Duration) {
	c, start := pairOn(r), time.Now()
	for range count {
		if err := c.Open(0).Send(make([]byte, 1000-udpOverhead), netip.AddrPortFrom(Addr(1), 1)); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	receiver := c.Open(1)
	for {
		if _, _, _, err := receiver.Recv(ctx); err != nil {
			return times
		}
		times = append(times, time.Since(start))
	}
}

func TestASlotDeliversItsFramesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Medium{Slot: 45 * time.Millisecond, Slots: 2, Delay: 300 * time.Millisecond}
		first := m.untilSlotEnds(0, time.Now().Add(10*time.Millisecond)) + 10*time.Millisecond + latency + m.Delay
		got := slices.Compact(arrivals(t, Radio{Bps: 800_000, Medium: m}, 18)) // 180 ms of airtime
		if len(got) > 3 || got[0] != first || got[1] != first+m.Cycle() {
			t.Errorf("bursts arrive at %v, want at %v and then every %v", got, first, m.Cycle())
		}
	})
}

func TestTheQueueHoldsItsAirtime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if got, want := len(arrivals(t, Radio{Bps: 8000, Medium: Medium{Queue: 30 * time.Second}}, 40)), 30; got != want {
			t.Errorf("%d frames of one second arrive, want %d", got, want)
		}
	})
}

func TestEachDirectionFadesByItself(t *testing.T) {
	const periods = 1000
	m := Medium{Fade: time.Second, FadeShare: .5}
	count := map[[2]bool]int{}
	for second := range int64(periods) {
		begin := time.Unix(second, 0)
		there := m.faded(1, 0, 1, begin)
		if m.faded(1, 0, 1, begin.Add(m.Fade-1)) != there {
			t.Fatalf("the fade changes within second %d", second)
		}
		count[[2]bool{there, m.faded(1, 1, 0, begin)}]++
	}
	if len(count) < 4 || count[[2]bool{}] < periods/4 {
		t.Errorf("periods by fade there and back: %v, want all four kinds and a quarter without a fade", count)
	}
}

func TestStreamsOfHiddenNodesBackOffUntilBothArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const middle = 1
		c := NewChannel(3, 1)
		c.Tune(Radio{Bps: 4800, Keying: 300 * time.Millisecond, Collisions: true}, func(a, b int) bool { return a == middle || b == middle })
		streams := []*Stream{c.Stream(0, middle, 1<<20, 5*time.Minute), c.Stream(2, middle, 1<<20, 5*time.Minute)}
		for i, s := range streams {
			if err := s.Write(t.Context(), make([]byte, 50+100*i)); err != nil {
				t.Fatal(err)
			}
		}
		for i, s := range streams {
			if _, err := s.Read(t.Context()); err != nil {
				t.Errorf("stream %d: %v", i, err)
			}
		}
		if _, collisions := c.Counters(); collisions == 0 {
			t.Error("the streams have not collided")
		}
	})
}

func TestAStreamRepairsLossesAndEndsOutOfRange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const frames, silence = 100, 6 * time.Second
		radio := Radio{Bps: 256_000, Loss: .2, Medium: Medium{Slot: 20 * time.Millisecond, Slots: 2}}
		c := pairOn(radio)
		s := c.Stream(0, 1, 1<<20, silence)
		frame := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, 1+50*i) }
		for i := range frames {
			if err := s.Write(t.Context(), frame(i)); err != nil {
				t.Fatal(err)
			}
		}
		for i := range frames {
			if got, err := s.Read(t.Context()); !bytes.Equal(got, frame(i)) {
				t.Fatalf("frame %d has %d bytes (%v), want %d bytes of %[1]d", i, len(got), err, len(frame(i)))
			}
		}

		c.Tune(radio, func(int, int) bool { return false })
		parted := time.Now()
		if err := s.Write(t.Context(), frame(0)); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Read(t.Context()); !errors.Is(err, ErrStreamEnded) {
			t.Errorf("out of range, Read returns %v, want %v", err, ErrStreamEnded)
		}
		if got := time.Since(parted); got < silence || got > silence+time.Second {
			t.Errorf("the stream ends after %v, want just over %v", got, silence)
		}
	})
}
