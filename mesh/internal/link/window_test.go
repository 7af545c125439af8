package link_test

import (
	"testing"
	"time"

	"outrider/mesh/internal/componenttest"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
)

// stallsAfter sends a frame that gets no credit, and returns when the link is closed.
func stallsAfter(b *componenttest.Base, l *link.Link, eachSecond func()) time.Duration {
	start := b.Env.Now
	l.SendCounted(make([]byte, 100), nil, 0, link.Stream{})
	for !l.Closed && b.Env.Now.Sub(start) < time.Hour {
		b.Env.Advance(b.Env.Now.Add(time.Second))
		eachSecond()
		l.CloseIfStalled()
	}
	return b.Env.Now.Sub(start)
}

func TestStallTime(t *testing.T) {
	for name, c := range map[string]struct {
		roundTrip time.Duration
		arriving  bool
		want      time.Duration
	}{
		"silence":             {want: 30 * time.Second},
		"a long round trip":   {roundTrip: 5 * time.Second, want: 80 * time.Second},
		"data without credit": {arriving: true, want: 5 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			b := componenttest.New(t, step.Limits{})
			l := b.Connect(1)
			l.SendCounted(make([]byte, 100), nil, 0, link.Stream{})
			b.Env.Advance(b.Env.Now.Add(c.roundTrip))
			l.Credit(frame.Ack{Got: 1})
			got := stallsAfter(b, l, func() {
				if c.arriving {
					l.CountReceived(frame.TypeLeaf, true)
				}
			})
			if got != c.want {
				t.Errorf("closed after %v, want %v", got, c.want)
			}
		})
	}
}

// fill sends until the window is full, and returns the bytes in flight.
func fill(l *link.Link) int {
	l.DecayWindow()
	for l.HasRoom() {
		l.SendCounted(nil, nil, l.Chunk(), link.Stream{})
	}
	return l.BytesInFlight()
}

func TestUnusedWindowReturnsToItsFirstSize(t *testing.T) {
	b := componenttest.New(t, step.Limits{})
	l := b.Connect(1)
	first := fill(l)
	for range 20 {
		l.Credit(frame.Ack{Got: l.FramesSent()})
		fill(l)
	}
	if got, want := l.BytesInFlight(), 7<<20; got < want {
		t.Fatalf("%d bytes in flight on a LAN without delay, want at least %d", got, want)
	}
	l.Credit(frame.Ack{Got: l.FramesSent()})
	b.Env.Advance(b.Env.Now.Add(time.Minute))
	if got := fill(l); got != first {
		t.Errorf("%d bytes in flight after an idle minute, want %d", got, first)
	}
}

func TestLinkIsFastOnlyWhileTrafficBearsItOut(t *testing.T) {
	b := componenttest.New(t, step.Limits{})
	l := b.Connect(1)
	if !l.Fast() {
		t.Fatal("an unmeasured LAN link is not fast, want fast")
	}
	for _, c := range []struct {
		bytesPerSecond int
		want           bool
	}{{32_000, false}, {250_000, false}, {5_000_000, true}, {32_000, false}} {
		for range 100 {
			took := time.Duration(fill(l)) * time.Second / time.Duration(c.bytesPerSecond)
			b.Env.Advance(b.Env.Now.Add(took))
			l.Credit(frame.Ack{Got: l.FramesSent()})
		}
		if got := l.Fast(); got != c.want {
			t.Errorf("Fast() at %d B/s = %v (measured %d B/s), want %v", c.bytesPerSecond, got, l.BytesPerSecond(), c.want)
		}
	}
}
