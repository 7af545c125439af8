package radio

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"
)

// dialWhileOpen stands for gossip and dials with the timings of a LAN. While a host may use links,
// it sends a datagram of a handshake to every other host each second.
func (h *host) dialWhileOpen(nodes int) {
	a := h.air
	a.running.Go(func() {
		for {
			for i := range nodes {
				var queued int
				a.set(func() { queued = len(a.medium.Queued(h.index)) })
				if p := h.Path(addrOf(i)); i != h.index && p.Open() && !p.Mode.Thin() && queued < 8 {
					_ = h.Send(make([]byte, 200), netip.AddrPortFrom(addrOf(i), 7411))
				}
			}
			select {
			case <-time.After(time.Second):
			case <-a.t.Context().Done():
				return
			}
		}
	})
}

// powerOn starts nodes that dial each other, one after another within some time.
func (a *air) powerOn(nodes int, within time.Duration, change ...func(*Config)) {
	for _, id := range rand.Perm(nodes) {
		h := a.add(append(change, func(c *Config) { c.Self = ShortID(100 + id) })...)
		h.dialWhileOpen(nodes)
		time.Sleep(rand.N(2 * within / time.Duration(nodes)))
	}
}

func keyedRadio(rate uint64, keying time.Duration, loss float64) *air {
	a := radioAt(rate, loss)
	a.keying, a.arp = keying, true
	return a
}

// A seed draws a thin radio and a unit that is switched on. RADIO_SEEDS sets how many.
func TestEveryThinRadioIsFound(t *testing.T) {
	seeds, err := strconv.ParseUint(os.Getenv("RADIO_SEEDS"), 10, 64)
	if err != nil {
		seeds = 40
	}
	if testing.Short() {
		seeds = 5
	}
	for seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 0))
		rate := uint64(2400) << r.IntN(9)
		keying := []time.Duration{0, 20, 100, 300}[r.IntN(4)] * time.Millisecond
		loss := float64(r.IntN(4)) / 10
		nodes := 2 + r.IntN(11)
		within := []time.Duration{time.Second, time.Minute}[r.IntN(2)]
		t.Run(fmt.Sprintf("%d: %d nodes within %v, %d bit/s, keying %v, loss %v", seed, nodes, within, rate, keying, loss), func(t *testing.T) {
			a := keyedRadio(rate, keying, loss)
			a.during(t, func(t *testing.T) {
				beacon := keying + airtime(beaconSize, rate)
				a.powerOn(nodes, within)
				a.await("channel", 3*time.Minute+time.Duration(40*nodes)*beacon, onChannel)
				time.Sleep(time.Minute)
				a.connect()
				before := a.airtime()
				time.Sleep(20 * time.Minute)
				idle := a.airtime() - before
				if idle > time.Minute {
					t.Errorf("probes take %v of 20 minutes", idle)
				}
			})
		})
	}
}

func TestASlowRadioIsFoundWithoutUnicast(t *testing.T) {
	var took []time.Duration
	for range 21 {
		a := keyedRadio(2400, 300*time.Millisecond, .1)
		a.during(t, func(t *testing.T) {
			a.drops = func(_, to int, dst netip.Addr) bool { return dst == addrOf(to) }
			a.powerOn(5, time.Second/2)
			took = append(took, a.await("channel", 3*time.Minute, onChannel))
			if s := a.hosts[0].Status()[0]; s.RateBps == 0 || s.RateBps > 2400 {
				t.Errorf("status = %+v, want a rate of at most 2,400", s)
			}
		})
	}
	slices.Sort(took)
	if median := took[len(took)/2]; median > 20*time.Second {
		t.Errorf("the median start takes %v", median)
	}
}

func TestNeighboursThatCannotBeMeasuredCountAsThin(t *testing.T) {
	a := radioAt(64_000, 0)
	a.drops = func(_, to int, dst netip.Addr) bool { return dst == addrOf(to) }
	a.during(t, func(t *testing.T) {
		a.start(4)
		a.await("channel", measureHold+5*time.Second, func(h *host) bool {
			s := h.Status()[0]
			if s.Mode == Links {
				t.Fatal("links with the timings of a LAN")
			}
			return onChannel(h) && s.Unmeasured
		})
		channel := a.hosts[0].Channels()[0]
		a.set(func() { a.drops = nil })
		a.await("a measurement", 5*time.Minute, func(h *host) bool { return !h.Status()[0].Unmeasured && h.Status()[0].RateBps > 0 })
		if !slices.Equal(a.hosts[0].Channels(), []*Channel{channel}) {
			t.Error("the measurement has restarted the broadcast link")
		}
	})
}

func TestAThinVerdictOutlastsARestart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "radios", "interfaces")
	remembering := func(c *Config) { c.File = file }
	aloneIn := func(want Mode) {
		t.Helper()
		a := keyedRadio(9600, 0, 0)
		a.during(t, func(t *testing.T) {
			h := a.add(remembering)
			time.Sleep(silenceHold + time.Second)
			if got := h.Status()[0]; got.Mode != want || got.Unmeasured {
				t.Errorf("a node alone has %+v, want mode %v", got, want)
			}
		})
	}
	aloneIn(Links)

	slow := keyedRadio(9600, 0, 0)
	slow.during(t, func(*testing.T) {
		slow.add(remembering)
		slow.add()
		slow.connect()
	})
	aloneIn(Broadcast)

	cable := &air{rate: 100e6}
	cable.during(t, func(*testing.T) {
		cable.add(remembering)
		time.Sleep(10 * time.Second)
		cable.add()
		cable.await("links", time.Second, isFast)
	})
	aloneIn(Links)
}

func TestFramesFromBeforeTheVerdictAreKept(t *testing.T) {
	a := keyedRadio(2400, 300*time.Millisecond, 0)
	a.during(t, func(t *testing.T) {
		h := a.add()
		h.in <- datagram{data: []byte{markFrame, 7}, from: netip.AddrPortFrom(addrOf(1), Port), at: time.Now()}
		a.add()
		a.await("channel", time.Minute, onChannel)
		frames := h.Channels()[0].frames
		if len(frames) != 1 || time.Since((<-frames).at) >= staleFrame {
			t.Error("the broadcast link does not get the frame")
		}
	})
}

// A recording of a slow channel can stop the timings of a LAN while it plays, but gives no verdict.
func TestASlowRecordingDecidesNothing(t *testing.T) {
	recorded := keyedRadio(2400, 300*time.Millisecond, 0)
	recorded.during(t, func(*testing.T) {
		recorded.start(3)
		recorded.connect()
	})
	a := &air{rate: 100e6}
	a.during(t, func(t *testing.T) {
		h := a.add()
		for _, d := range recorded.tape {
			h.in <- datagram{data: d.data, from: d.from, at: time.Now()}
			time.Sleep(time.Second)
		}
		time.Sleep(2*slowHello + scanInterval)
		if s := h.Status()[0]; s.Mode != Links || s.RateBps != 0 {
			t.Errorf("after a recording: %+v", s)
		}
	})
}

func FuzzParseMemory(f *testing.F) {
	f.Add([]byte(`{"air 192.0.2.0/24":{"rate_bps":9600,"broadcast":true}}`))
	f.Add([]byte(`null`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		m := memory{verdicts: parseMemory(raw)}
		for _, v := range m.verdicts {
			if !v.thin() || v.RateBps > thin.limit() {
				t.Errorf("a rate of %d", v.RateBps)
			}
		}
		want := thinVerdict{RateBps: 64_000}
		if err := m.update(map[string]thinVerdict{"new": want}); err != nil || !m.verdicts["new"].resembles(want) || len(m.verdicts) > maxRemembered {
			t.Errorf("after an update: %d verdicts, %v", len(m.verdicts), err)
		}
	})
}
