package mesh_test

import (
	"context"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/meshtest"
	"outrider/mesh/steer"
)

// A linkedPair is a sender and the reader of its bundles.
type linkedPair struct {
	t      *testing.T
	a, b   *testNode
	serial uint64
}

func newLinkedPair(t *testing.T, first byte) *linkedPair {
	p := &linkedPair{t: t, a: startNode(t, first, meshtest.NewStore(1), nil), b: startNode(t, 3-first, meshtest.NewStore(2), nil)}
	p.a.Watch([]identity.Tag{tagOf(8)}, nil)
	p.b.Watch([]identity.Tag{tagOf(9)}, nil)
	return p
}

// await returns a channel that gets the time from now until a node has an event.
func await[E mesh.Event](t *testing.T, n *testNode, ok func(E) bool) <-chan time.Duration {
	sub, start, took := n.Events(), time.Now(), make(chan time.Duration, 1)
	go func() {
		defer sub.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		for {
			ev, err := sub.Next(ctx)
			if e, is := ev.(E); err != nil || is && ok(e) {
				took <- time.Since(start)
				return
			}
		}
	}()
	return took
}

// flash sends a FLASH from a to b.
func (p *linkedPair) flash() <-chan time.Duration { return p.flashTo(p.a, p.b, tagOf(9)) }

// flashBack sends a FLASH from b to a.
func (p *linkedPair) flashBack() <-chan time.Duration { return p.flashTo(p.b, p.a, tagOf(8)) }

func (p *linkedPair) flashTo(from, to *testNode, tag identity.Tag) <-chan time.Duration {
	p.serial++
	msg, _ := makeBundle(p.t, tag, p.serial, 300, bundle.Flash)
	took := await(p.t, to, func(e mesh.Arrived) bool { return e.ID == msg.ID() })
	submit(p.t, from, msg)
	return took
}

// file sends a file from a to b.
func (p *linkedPair) file(size int) <-chan time.Duration { return p.fileTo(p.a, p.b, tagOf(9), size) }

func (p *linkedPair) fileTo(from, to *testNode, tag identity.Tag, size int) <-chan time.Duration {
	return p.announce(from, to, tag, p.storeFile(from, size))
}

func (p *linkedPair) storeFile(n *testNode, size int) blob.Descriptor {
	p.serial++
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(p.serial)}).Read(data)
	return n.store.PutBlob(data)
}

func (p *linkedPair) announce(from, to *testNode, tag identity.Tag, d blob.Descriptor) <-chan time.Duration {
	payload, err := d.MarshalBinary()
	if err != nil {
		p.t.Fatal(err)
	}
	msg, err := bundle.New(bundle.Header{Version: 1, Tag: tag, Lifetime: time.Hour, Kind: bundle.KindBlob}, payload, 0)
	if err != nil {
		p.t.Fatal(err)
	}
	took := await(p.t, to, func(e mesh.BlobComplete) bool { return e.Root == d.Root })
	submit(p.t, from, msg)
	return took
}

// flashesUntil sends FLASH both ways until a file is complete. It returns the file's time and the p95 of FLASH.
func (p *linkedPair) flashesUntil(file <-chan time.Duration) (took, p95 time.Duration) {
	var flashes []<-chan time.Duration
	for took == 0 {
		select {
		case took = <-file:
		case <-time.After(2300 * time.Millisecond):
			flashes = append(flashes, p.flash(), p.flashBack())
		}
	}
	delays := []time.Duration{0} // the file may be complete before the first FLASH
	for _, f := range flashes {
		delays = append(delays, <-f)
	}
	slices.Sort(delays)
	return took, delays[(len(flashes)*95+99)/100]
}

// testedMedia returns named media, and those of WINDOW_SEEDS seeds.
func testedMedia() []medium {
	media := []medium{
		{bps: 256_000, delay: 5 * time.Millisecond, slot: 40 * time.Millisecond, slots: 2},
		{bps: 64_000, delay: 5 * time.Millisecond, slot: 40 * time.Millisecond, slots: 4},
		{bps: 2_000_000, delay: 320 * time.Millisecond},
		{bps: 256_000, delay: 320 * time.Millisecond},
	}
	seeds, err := strconv.Atoi(os.Getenv("WINDOW_SEEDS"))
	if err != nil {
		seeds = 8
	}
	for seed := range seeds {
		media = append(media, drawMedium(rand.New(rand.NewPCG(uint64(seed), 79))))
	}
	return media
}

func TestFlashOvertakesAFileThatFillsTheLink(t *testing.T) {
	for i, m := range testedMedia() {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newLinkedPair(t, 1+byte(i%2))
				m.connect(t, p.a, p.b)
				const settled = fadePeriod * time.Second
				time.Sleep(settled / 2)
				alone := <-p.flash()
				time.Sleep(settled/2 - alone)
				size := m.bps / 8 * 20
				took, p95 := p.flashesUntil(p.file(size))

				// A new TCP connection needs a round trip to open, and one for each doubling of its window.
				best := m.transmitted(settled, size) - settled + m.roundTrip()
				for window := 14_000; window < m.bps/8*int(m.roundTrip()/time.Millisecond)/1000; window *= 2 {
					best += m.roundTrip()
				}
				share := 100 * best / took
				t.Logf("%v: FLASH alone %v, p95 beside the file %v; file at %d %%", m, alone, p95, share)
				if p95 > alone+time.Second {
					t.Errorf("FLASH p95 is %v, want at most 1 s more than %v", p95, alone)
				}
				if share < 85 {
					t.Errorf("file took %v, want at least 85 %% of the speed of %v", took, best)
				}
				if stalls := p.a.Status().Counters.Stalls + p.b.Status().Counters.Stalls; stalls > 0 {
					t.Errorf("%d links were closed as stalled, want none", stalls)
				}
			})
		})
	}
}

func TestFlashGoesBeforeAFileAfterAReconnection(t *testing.T) {
	for i, m := range testedMedia()[:4] {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newLinkedPair(t, 1+byte(i%2))
				var cut func()
				// reconnect returns the slowest of the FLASH that were written, among other mail, during an outage.
				reconnect := func() time.Duration {
					for range 100 {
						p.serial++
						msg, _ := makeBundle(t, tagOf(9), p.serial, 100, bundle.Routine)
						submit(t, p.a, msg)
					}
					there, back := p.flash(), p.flashBack()
					cut = m.connect(t, p.a, p.b)
					return max(<-there, <-back)
				}
				alone := reconnect()
				time.Sleep(time.Minute)
				p.file(m.bps / 8 * 30)
				time.Sleep(5 * time.Second)
				cut()
				beside := reconnect()
				t.Logf("%v: FLASH alone %v, beside the file %v", m, alone, beside)
				if beside > alone+time.Second {
					t.Errorf("FLASH took %v beside the file, want at most 1 s more than %v", beside, alone)
				}
			})
		})
	}
}

// A window that shrinks whenever credit is late would starve where the delay is not its own.
func TestFileKeepsItsRateWhenTheDelayHasAnotherCause(t *testing.T) {
	const size = 7_500_000 // a minute
	link := medium{bps: 1_000_000, delay: 5 * time.Millisecond}
	best := link.transmitted(0, size)
	longer := func(detour time.Duration) medium {
		m := link
		m.detourFrom, m.detour = 5*time.Second, detour
		return m
	}
	for name, c := range map[string]struct {
		medium
		bothWays bool
	}{
		"a slightly longer path": {medium: longer(170 * time.Millisecond)},
		"a satellite hop":        {medium: longer(320 * time.Millisecond)},
		"a file the other way":   {medium: link, bothWays: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newLinkedPair(t, 1)
				c.connect(t, p.a, p.b)
				files := []<-chan time.Duration{p.file(size)}
				if c.bothWays {
					time.Sleep(5 * time.Second)
					files = append(files, p.fileTo(p.b, p.a, tagOf(8), size))
				}
				for _, file := range files {
					took, p95 := p.flashesUntil(file)
					if most := c.roundTrip()/2 + c.detour + time.Second; p95 > most {
						t.Errorf("FLASH p95 is %v, want at most %v", p95, most)
					}
					t.Logf("file at %d %%, FLASH p95 %v", 100*best/took, p95)
					if took > best*3/2 {
						t.Errorf("file took %v, want at most half as much again as %v", took, best)
					}
				}
			})
		})
	}
}

// Without FLASH, files have the larger window of slow links.
func TestFileAloneKeepsItsRateOnALongerPath(t *testing.T) {
	for _, detour := range []time.Duration{170 * time.Millisecond, 320 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			const size = 7_500_000
			m := medium{bps: 1_000_000, delay: 5 * time.Millisecond, detourFrom: 5 * time.Second, detour: detour}
			p := newLinkedPair(t, 1)
			m.connect(t, p.a, p.b)
			if took, best := <-p.file(size), m.transmitted(0, size); took > best*5/4 {
				t.Errorf("with %v more delay the file took %v, want at most a quarter more than %v", detour, took, best)
			}
		})
	}
}

// The repair of a lost packet delays the frames behind it, which is no reason to send less.
func TestFileKeepsUpWithTCPOnALossyPath(t *testing.T) {
	for _, m := range []medium{
		{bps: 2_000_000, delay: 320 * time.Millisecond, lossEvery: 100},
		{bps: 2_000_000, delay: 320 * time.Millisecond, lossEvery: 10},
		{bps: 256_000, delay: 320 * time.Millisecond, lossEvery: 20},
		{bps: 128_000, delay: 320 * time.Millisecond, slot: 40 * time.Millisecond, slots: 6, lossEvery: 20},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newLinkedPair(t, 1)
			m.connect(t, p.a, p.b)
			// The rate of TCP, by Mathis, Semke, Mahdavi and Ott (1997).
			tcp := min(1.22*packetPayload*math.Sqrt(float64(m.lossEvery))/m.roundTrip().Seconds(), float64(m.bps/8))
			size := int(60 * tcp)
			took, p95 := p.flashesUntil(p.file(size))
			share := int(100 * time.Minute / took)
			t.Logf("%v, one packet in %d lost: file at %d %% of TCP, FLASH p95 %v", m, m.lossEvery, share, p95)
			if share < 85 {
				t.Errorf("file at %d %% of TCP's rate, want at least 85 %%", share)
			}
		})
	}
}

func TestWindowGrowsToALANAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 4 << 20
		m := medium{bps: 1_000_000_000, delay: 200 * time.Microsecond}
		p := newLinkedPair(t, 1)
		m.connect(t, p.a, p.b)
		for _, pause := range []time.Duration{time.Second, time.Hour / 2} {
			time.Sleep(pause)
			best := m.transmitted(0, size)
			if took := <-p.file(size); took > 2*best {
				t.Errorf("after a pause of %v the file took %v, want at most twice %v", pause, took, best)
			}
		}
	})
}

// The links of a node share its radio, so together they may queue little more than one alone.
func TestFlashOvertakesFilesForSeveralNeighbours(t *testing.T) {
	for i, m := range testedMedia()[:4] {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newLinkedPair(t, 1)
				radio := &transmitter{start: time.Now()}
				m.connectThrough(t, radio, p.a, p.b)
				var others []*testNode
				for id := byte(3); id <= 5; id++ {
					n := startNode(t, id, meshtest.NewStore(uint64(id)), nil)
					n.Watch([]identity.Tag{tagOf(10 + id)}, nil)
					m.connectThrough(t, radio, p.a, n)
					others = append(others, n)
				}
				time.Sleep(10 * time.Second)
				idle := make(chan time.Duration, 1)
				time.AfterFunc(time.Minute, func() { idle <- time.Minute })
				_, alone := p.flashesUntil(idle) // it depends on the order in which the neighbours get their copies
				time.Sleep(10 * time.Minute)     // files have their larger window again
				var last <-chan time.Duration
				for i, n := range others {
					last = p.fileTo(p.a, n, tagOf(13+byte(i)), m.bps/8*30)
					time.Sleep(5 * time.Second)
				}
				took, p95 := p.flashesUntil(last)
				t.Logf("%v: FLASH alone %v, p95 beside the files %v; last file %v", m, alone, p95, took)
				const smallestFrames = 2 * 512 // bytes that each further link keeps in flight, however late its credit is
				if most := alone + time.Second + m.transmitted(0, (len(others)-1)*smallestFrames); p95 > most {
					t.Errorf("FLASH p95 is %v, want at most %v", p95, most)
				}
			})
		})
	}
}

// A link that came as a LAN is used as one only while traffic bears that out.
func TestTrafficCorrectsTheRateOfALink(t *testing.T) {
	for _, m := range testedMedia() {
		m.fade = 0
		synctest.Test(t, func(t *testing.T) {
			p := newLinkedPair(t, 1)
			m.connect(t, p.a, p.b)
			<-p.flash()
			if n := p.a.Neighbours()[0]; n.RateMeasured {
				t.Errorf("%v: one message measured %d B/s, want no measurement", m, n.Rate)
			}
			<-p.file(m.bps / 8 * 20)
			n, want := p.a.Neighbours()[0], uint64(m.bps/8)
			if !n.RateMeasured || n.Rate < want*2/3 || n.Rate > want*4/3 {
				t.Errorf("%v: rate is %d B/s (measured: %v), want within a third of %d", m, n.Rate, n.RateMeasured, want)
			}
		})
	}
}

// restrict sets the way of one of a's files.
func (p *linkedPair) restrict(d blob.Descriptor, way steer.Way) {
	if err := p.a.Steer(p.t.Context(), d.Root, steer.Change{Way: &way}); err != nil {
		p.t.Fatal(err)
	}
}

// arrived returns how many bytes of a file b has.
func (p *linkedPair) arrived(d blob.Descriptor) uint64 { return p.b.Transfer(d.Root).Coming.Bytes }

// A slotted radio is probed as a LAN. Its traffic corrects that for files that must avoid radios.
func TestTrafficShowsThatALinkIsARadio(t *testing.T) {
	for _, m := range testedMedia()[:4] {
		synctest.Test(t, func(t *testing.T) {
			p := newLinkedPair(t, 1)
			m.connect(t, p.a, p.b)
			d := p.storeFile(p.a, m.bps/8*60)
			p.restrict(d, steer.NotOverRadio)
			<-p.announce(p.a, p.b, tagOf(9), d) // gives up after ten minutes
			radio := m.bps < 1_200_000
			if got := p.a.Neighbours()[0].OverRadio; got != radio {
				t.Errorf("%v: OverRadio = %v, want %v", m, got, radio)
			}
			t.Logf("%v: %d of %d bytes arrived", m, p.arrived(d), d.Length)
			if radio {
				if got, most := p.arrived(d), uint64(m.bps/8*30); got > most {
					t.Errorf("%v: %d bytes crossed the radio, want those of 30 s at most: %d", m, got, most)
				}
				p.restrict(d, steer.AnyWay)
				time.Sleep(3 * time.Minute)
			}
			if got := p.arrived(d); got != d.Length {
				t.Errorf("%v: %d bytes arrived, want all %d", m, got, d.Length)
			}
		})
	}
}

// The core's agent takes files as slowly as the backhaul does.
func TestASlowLinkToTheCoreIsNoRadio(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := testedMedia()[0]
		p := &linkedPair{t: t}
		p.b = startNode(t, 2, meshtest.NewStore(2), func(c *mesh.ShellConfig) { c.Blind, c.ReadsAll = true, true })
		p.a = startNode(t, 1, meshtest.NewStore(1), nil)
		p.a.SetCore(p.b.id)
		m.connect(t, p.a, p.b)
		d := p.storeFile(p.a, m.bps/8*60)
		p.restrict(d, steer.NotOverRadio)
		<-p.announce(p.a, p.b, tagOf(9), d)
		if got := p.arrived(d); got != d.Length {
			t.Errorf("%d bytes arrived, want all %d", got, d.Length)
		}
	})
}

// A LAN that was slow for a while does not hold such a file for ever.
func TestALinkIsTriedAgainAsALANAfterAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := testedMedia()[0]
		p := newLinkedPair(t, 1)
		m.connect(t, p.a, p.b)
		<-p.file(m.bps / 8 * 40)
		time.Sleep(30 * time.Minute)
		d := p.storeFile(p.a, 1000)
		p.restrict(d, steer.NotOverRadio)
		<-p.announce(p.a, p.b, tagOf(9), d) // gives up after ten minutes
		if got := p.arrived(d); got != 0 {
			t.Errorf("%d bytes arrived within the hour, want none", got)
		}
		time.Sleep(30 * time.Minute)
		if got := p.arrived(d); got != d.Length {
			t.Errorf("%d bytes arrived after the hour, want all %d", got, d.Length)
		}
	})
}
