package cascade_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/media/cascade"
	"outrider/media/cascade/cascadetest"
	"outrider/mesh/identity"
)

type (
	shape = cascadetest.Shape
	frame = cascade.Frame
)

const ms = time.Millisecond

var (
	topic = cascade.TopicOf("test", nil)
	lan   = shape{Delay: ms}
	radio = shape{Rate: 256_000, Delay: 150 * ms, Loss: 0.05}
)

// A world is numbered nodes in virtual time.
type world struct {
	*cascadetest.Network
	t     *testing.T
	nodes []*cascade.Bus
	links [][2]int
}

func inWorld(t *testing.T, nodes int, f func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{Network: cascadetest.New(t), t: t}
		for i := range nodes {
			w.nodes = append(w.nodes, w.Node(fmt.Sprint(i)))
		}
		f(t, w)
	})
}

// chain links each node to the next.
func (w *world) chain(s shape, nodes ...int) {
	for i := 1; i < len(nodes); i++ {
		a, b := min(nodes[i-1], nodes[i]), max(nodes[i-1], nodes[i])
		if w.Link(w.nodes[a], w.nodes[b], s); !slices.Contains(w.links, [2]int{a, b}) {
			w.links = append(w.links, [2]int{a, b})
		}
	}
}

func (w *world) sent(a, b int) cascadetest.Count { return w.Sent(w.nodes[a], w.nodes[b]) }

func (w *world) bytes() (n int) {
	for _, l := range w.links {
		n += w.sent(l[0], l[1]).Bytes + w.sent(l[1], l[0]).Bytes
	}
	return n
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// An ear is a member that notes what it hears.
type ear struct {
	*cascade.Member
	t  *testing.T
	id identity.NodeID

	mu    sync.Mutex
	heard []heard
	ways  []cascade.Way
}

type heard struct {
	frame
	at time.Time
}

func (h heard) delay() time.Duration {
	return h.at.Sub(time.Unix(0, int64(binary.BigEndian.Uint64(h.Data))))
}

func (w *world) join(i int) *ear {
	e := &ear{t: w.t, id: w.nodes[i].Self()}
	seen := map[string]bool{}
	var err error
	e.Member, err = w.nodes[i].Join(topic, cascade.Handler{
		Frame: func(f frame) {
			e.mu.Lock()
			defer e.mu.Unlock()
			key := fmt.Sprint(f.Origin[:4], f.Class, f.Stream, f.To[:4], f.Seq)
			if seen[key] {
				w.t.Errorf("node %d hears a frame twice", i)
			}
			seen[key], e.heard = true, append(e.heard, heard{f, time.Now()})
		},
		Reach: func(ways []cascade.Way) {
			e.mu.Lock()
			defer e.mu.Unlock()
			e.ways = ways
		},
	})
	if err != nil {
		w.t.Fatal(err)
	}
	return e
}

func (e *ear) reach() []cascade.Way {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.ways
}

func (e *ear) of(class cascade.Class, stream uint32) []heard {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(e.heard), func(h heard) bool { return h.Class != class || h.Stream != stream })
}

// say sends n frames that tell when they were sent.
func (e *ear) say(class cascade.Class, stream uint32, size, n int, every time.Duration) {
	data := make([]byte, size)
	for range n {
		binary.BigEndian.PutUint64(data, uint64(time.Now().UnixNano()))
		if err := e.Send(frame{Class: class, Stream: stream, Data: data}); err != nil {
			e.t.Error(err)
		}
		time.Sleep(every)
	}
}

// talk is Opus at 6 kb/s, sealed.
func (e *ear) talk(stream uint32, d time.Duration) {
	e.say(cascade.Voice, stream, 56, int(d/(60*ms)), 60*ms)
}

func longestGap(all []heard, until time.Time) (gap time.Duration) {
	if len(all) == 0 {
		return time.Hour
	}
	for i := 1; i < len(all); i++ {
		gap = max(gap, all[i].at.Sub(all[i-1].at))
	}
	return max(gap, until.Sub(all[len(all)-1].at))
}

func slowest(all []heard) (d time.Duration) {
	for _, h := range all {
		d = max(d, h.delay())
	}
	return d
}

func within(t *testing.T, limit time.Duration, what string, ok func() bool) time.Duration {
	t.Helper()
	began := time.Now()
	for !ok() {
		if time.Since(began) > limit {
			t.Fatalf("not within %v: %s", limit, what)
		}
		pass(10 * ms)
	}
	return time.Since(began)
}

func TestC01OneCopyOnEachLink(t *testing.T) {
	inWorld(t, 7, func(t *testing.T, w *world) {
		w.chain(lan, 0, 1, 2, 3)
		w.chain(lan, 4, 2, 5)
		w.chain(lan, 1, 6)
		a, ears := w.join(0), []*ear{w.join(3), w.join(4), w.join(5)}
		t.Log("in reach after", within(t, 300*ms, "all in reach", func() bool { return len(a.reach()) == 3 }))
		pass(time.Second)
		trunk, aside := w.sent(1, 2), w.sent(1, 6)
		a.talk(7, 6*time.Second)
		for _, e := range ears {
			got := e.of(cascade.Voice, 7)
			if len(got) != 100 || got[0].Origin != a.id || got[99].Seq-got[0].Seq != 99 || slowest(got) > 3*ms {
				t.Errorf("%d of 100 frames, the slowest after %v", len(got), slowest(got))
			}
		}
		if n := w.sent(1, 2).Packets - trunk.Packets; n > 103 {
			t.Errorf("%d packets for 100 frames and three listeners", n)
		}
		if n := (w.sent(1, 2).Bytes-trunk.Bytes)/100 - 56 - 28 - 12; n > 8 {
			t.Errorf("%d B of header a frame", n)
		}
		if w.sent(1, 6) != aside {
			t.Error("frames went where nobody listens")
		}
		if way := a.reach()[0]; way.Hops != 3 || way.RTT != 6*ms || !way.Voice() {
			t.Errorf("way %+v", way)
		}
	})
}

func TestSilenceCostsLittle(t *testing.T) {
	for name, c := range map[string]struct {
		s    shape
		most int
	}{"lan": {lan, 0}, "radio": {shape{Rate: 64_000, Delay: 150 * ms}, 2 * 81 * 90}} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 4, func(t *testing.T, w *world) {
				w.chain(c.s, 0, 1, 2, 3)
				if pass(time.Hour); w.bytes() != 0 {
					t.Fatalf("%d B while nobody calls", w.bytes())
				}
				a, b := w.join(0), w.join(2)
				pass(10 * time.Second)
				t.Log("two joins over three links:", w.bytes(), "B")
				a.talk(1, time.Second)
				pass(10 * time.Second)
				before := w.bytes()
				pass(time.Hour)
				if n := w.bytes() - before; n > c.most || n < c.most/2 {
					t.Errorf("%d B in an hour of silence, want about %d", n, c.most)
				}
				a.talk(1, 600*ms)
				if pass(time.Second); len(b.of(cascade.Voice, 1)) != 16+10 {
					t.Errorf("%d frames of 26", len(b.of(cascade.Voice, 1)))
				}
				a.Leave()
				within(t, time.Second, "gone", func() bool { return len(b.reach()) == 0 })
				b.Leave()
				pass(10 * time.Second)
				before = w.bytes()
				if pass(time.Hour); w.bytes() != before {
					t.Errorf("%d B after all have left", w.bytes()-before)
				}
			})
		})
	}
}

func TestAWayTooThinIsKnownInFiveSeconds(t *testing.T) {
	for _, rate := range []int{4800, 9600, 16_000, 64_000, 256_000} {
		for _, noUDP := range []bool{false, true} {
			inWorld(t, 3, func(t *testing.T, w *world) {
				w.chain(lan, 0, 1)
				w.chain(shape{Rate: rate, Delay: 150 * ms, NoUDP: noUDP}, 1, 2)
				a, _ := w.join(0), w.join(2)
				pass(5 * time.Second)
				ways := a.reach()
				if voice := len(ways) == 1 && ways[0].Voice(); voice != (rate >= 16_000) {
					t.Errorf("%d b/s, without UDP %v: %v", rate, noUDP, ways)
				}
				pass(10 * time.Second)
				if way := a.reach()[0]; way.Rate < rate*9/10 || way.Rate > rate*11/10 {
					t.Errorf("%d b/s, without UDP %v: measured %d", rate, noUDP, way.Rate)
				}
			})
		}
	}
}

func TestALinkThatHasFadedIsMeasuredAnewAtAJoin(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.chain(shape{Rate: 64_000, Delay: 150 * ms}, 0, 1)
		w.join(1)
		pass(2 * time.Minute)
		w.chain(shape{Rate: 9600, Delay: 150 * ms}, 0, 1)
		a := w.join(0)
		within(t, 5*time.Second, "no voice", func() bool { return len(a.reach()) == 1 && !a.reach()[0].Voice() })
	})
}

// A viewer asks for the pictures that its way has room for, so a rate that is too
// low must not stay, though the viewer sends no frame.
func TestWhoOnlyListensLearnsThatALinkIsBetter(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.chain(shape{Rate: 200_000, Delay: 20 * ms}, 0, 1)
		speaker, listener := w.join(0), w.join(1)
		pass(5 * time.Second)
		w.chain(shape{Rate: 1_000_000, Delay: 20 * ms}, 0, 1)
		speaker.say(cascade.Voice, 1, 100, 25*50, 20*ms)
		if ways := listener.reach(); len(ways) != 1 || ways[0].Rate < 800_000 {
			t.Errorf("after 25 s: %+v", ways)
		}
	})
}

func TestVoiceOnAThinLossyRadio(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.chain(shape{Rate: 16_000, Delay: 150 * ms, Loss: 0.05}, 0, 1)
		a, b := w.join(0), w.join(1)
		pass(10 * time.Second)
		a.say(cascade.Voice, 1, 160, 1, 5*time.Second) // opens the stream
		before, opened := w.bytes(), len(b.of(cascade.Voice, 1))
		a.say(cascade.Voice, 1, 160, 1000, 180*ms)
		got := b.of(cascade.Voice, 1)[opened:]
		rate := float64(w.bytes()-before) * 8 / 180_000
		t.Logf("%d of 1000 frames, the slowest after %v; %.2f kb/s in both directions with UDP and IPv4", len(got), slowest(got), rate)
		if len(got) < 930 || slowest(got) > 500*ms || rate > 10 {
			t.Error("not usable")
		}
	})
}

func TestC01HealsInThreeSeconds(t *testing.T) {
	faults := map[string]func(*world){
		"link closed": func(w *world) { w.Cut(w.nodes[1], w.nodes[2]) },
		"link silent": func(w *world) { w.chain(shape{Dead: true}, 1, 2) },
		"node killed": func(w *world) { w.Kill(w.nodes[2]) },
	}
	for name, fault := range faults {
		for medium, s := range map[string]shape{"lan": lan, "radio": radio} {
			t.Run(name+"/"+medium, func(t *testing.T) {
				inWorld(t, 7, func(t *testing.T, w *world) {
					w.chain(s, 0, 1, 2, 3)
					w.chain(s, 1, 4, 2) // the second best way has the same node in it
					w.chain(s, 4, 5, 6, 3)
					a, b := w.join(0), w.join(3)
					pass(20 * time.Second)
					time.AfterFunc(3*time.Second, func() { fault(w) })
					var words sync.WaitGroup
					words.Go(func() { a.say(cascade.Control, 2, 20, 40, 250*ms) })
					a.talk(1, 12*time.Second)
					words.Wait()
					gap := longestGap(b.of(cascade.Voice, 1), time.Now())
					t.Log("silent for", gap)
					if gap > 3*time.Second {
						t.Error("too long")
					}
					if n := len(b.of(cascade.Control, 2)); n != 40 {
						t.Errorf("%d of 40 frames of control", n)
					}
				})
			})
		}
	}
}

func TestHalvesCarryOnAndJoinAgain(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		w.chain(lan, 0, 1, 2, 3)
		a, b, c, d := w.join(0), w.join(1), w.join(2), w.join(3)
		pass(time.Second)
		var talk sync.WaitGroup
		talk.Go(func() { a.talk(1, 30*time.Second) })
		pass(time.Second)
		w.chain(shape{Dead: true}, 1, 2)
		within(t, 5500*ms, "each half by itself", func() bool { return len(a.reach()) == 1 && len(d.reach()) == 1 })
		if d.talk(2, 600*ms); len(c.of(cascade.Voice, 2)) != 10 {
			t.Error("the far half does not carry on")
		}
		pass(10 * time.Second)
		w.chain(lan, 1, 2)
		before := len(d.of(cascade.Voice, 1))
		within(t, 3*time.Second, "joined", func() bool { return len(d.reach()) == 3 && len(d.of(cascade.Voice, 1)) > before })
		if talk.Wait(); len(b.of(cascade.Voice, 1)) != 500 || slowest(d.of(cascade.Voice, 1)) > 3*ms {
			t.Error("the near half lost frames, or stale ones came")
		}
	})
}

func TestWithoutDatagrams(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		s := shape{Rate: 256_000, Delay: 20 * ms}
		w.chain(s, 0, 1)
		a, b := w.join(0), w.join(1)
		pass(2 * time.Second)
		s.NoUDP = true
		time.AfterFunc(time.Second, func() { w.chain(s, 0, 1) })
		a.talk(1, 6*time.Second)
		if gap := longestGap(b.of(cascade.Voice, 1), time.Now()); gap > 1500*ms {
			t.Errorf("silent for %v", gap)
		}
		w.chain(shape{Rate: 256_000, Delay: 20 * ms}, 0, 1)
		a.talk(1, 12*time.Second)
		before := w.sent(0, 1)
		a.talk(1, 600*ms)
		if n := w.sent(0, 1).Datagrams - before.Datagrams; n < 10 {
			t.Errorf("%d datagrams for 10 frames, now that they pass again", n)
		}
	})
}

func TestControlArrivesOnceAndInOrder(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		w.chain(shape{Rate: 256_000, Delay: 50 * ms, Loss: 0.2}, 0, 1, 2)
		w.chain(lan, 1, 3)
		a, b := w.join(0), w.join(2)
		pass(15 * time.Second)
		a.say(cascade.Control, 1, 30, 100, 100*ms)
		a.say(cascade.Control, 1, cascade.MaxControl, 1, 15*time.Second)
		got := b.of(cascade.Control, 1)
		if len(got) != 101 || len(got[100].Data) != cascade.MaxControl {
			t.Fatalf("%d of 101", len(got))
		}
		for i, h := range got {
			if h.Seq != got[0].Seq+uint16(i) {
				t.Fatalf("frame %d is out of order", i)
			}
		}
		a.say(cascade.Control, 1, 30, 1, time.Second)
		late := w.join(3)
		if err := a.Send(frame{Stream: 2, To: late.id, Data: []byte("for one")}); err != nil {
			t.Fatal(err)
		}
		pass(4 * time.Second)
		if one := late.of(cascade.Control, 2); len(late.of(cascade.Control, 1)) != 1 || len(one) != 1 || one[0].To != late.id || len(b.of(cascade.Control, 2)) != 0 {
			t.Errorf("who joins late has %d frames for all and %d for itself", len(late.of(cascade.Control, 1)), len(one))
		}
	})
}

func TestVideoGoesToViewersOnly(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		w.chain(lan, 0, 1, 2)
		w.chain(lan, 1, 3)
		viewer, other := w.join(2), w.join(3)
		if err := viewer.Want(w.nodes[0].Self(), cascade.VideoLow, 5, true); err != nil {
			t.Fatal(err)
		}
		a := w.join(0)
		pass(time.Second)
		aside := w.sent(1, 3)
		a.say(cascade.VideoHigh, 5, 1200, 10, 10*ms)
		a.say(cascade.VideoLow, 5, 1200, 200, 100*ms) // longer than a want counts
		if len(viewer.of(cascade.VideoLow, 5)) != 200 || len(viewer.of(cascade.VideoHigh, 5)) != 0 || w.sent(1, 3) != aside || len(other.of(cascade.VideoLow, 5)) != 0 {
			t.Errorf("the viewer has %d of 200, and %d B went aside", len(viewer.of(cascade.VideoLow, 5)), w.sent(1, 3).Bytes-aside.Bytes)
		}
		_ = viewer.Want(a.id, cascade.VideoLow, 5, false)
		pass(100 * ms)
		before := w.sent(0, 1).Bytes
		if a.say(cascade.VideoLow, 5, 1200, 10, 10*ms); w.sent(0, 1).Bytes-before > 200 {
			t.Error("video is sent without a viewer")
		}
	})
}

func TestBudget(t *testing.T) {
	for _, c := range []struct {
		name       string
		first, now int
		low, high  bool
	}{{"all", 2_000_000, 2_000_000, true, true}, {"no high", 256_000, 256_000, true, false}, {"voice", 32_000, 32_000, false, false}, {"fades", 2_000_000, 256_000, true, false}} {
		t.Run(c.name, func(t *testing.T) {
			inWorld(t, 2, func(t *testing.T, w *world) {
				w.chain(shape{Rate: c.first, Delay: 50 * ms}, 0, 1)
				a, b := w.join(0), w.join(1)
				_, _ = b.Want(a.id, cascade.VideoLow, 0, true), b.Want(a.id, cascade.VideoHigh, 0, true)
				pass(5 * time.Second)
				w.chain(shape{Rate: c.now, Delay: 50 * ms}, 0, 1)
				var all sync.WaitGroup
				all.Go(func() { a.say(cascade.VideoHigh, 0, 1200, 3000, 10*ms) })
				all.Go(func() { a.say(cascade.VideoLow, 0, 600, 750, 40*ms) })
				a.talk(0, 30*time.Second)
				all.Wait()
				since := time.Now().Add(-18 * time.Second)
				pass(time.Second)
				share := func(class cascade.Class, every time.Duration) (float64, time.Duration) {
					got := slices.DeleteFunc(b.of(class, 0), func(h heard) bool { return h.at.Add(-h.delay()).Before(since) })
					return float64(len(got)) * every.Seconds() / 18, slowest(got)
				}
				voice, delay := share(cascade.Voice, 60*ms)
				low, _ := share(cascade.VideoLow, 40*ms)
				high, _ := share(cascade.VideoHigh, 10*ms)
				t.Logf("voice %.2f after %v at most, low %.2f, high %.2f; left to files %d b/s", voice, delay, low, high, w.sent(0, 1).Spare)
				if voice < 1 || delay > 450*ms || low > 0.99 != c.low || high > 0.99 != c.high || w.sent(0, 1).Yields < 20 {
					t.Error("the link is not shared by class")
				}
			})
		})
	}
}

func TestOneVoiceStaysWholeAndAnAlertGoesFirst(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.chain(shape{Rate: 20_000, Delay: 50 * ms}, 0, 1)
		a, b := w.join(0), w.join(1)
		pass(5 * time.Second)
		var all sync.WaitGroup
		all.Go(func() { a.talk(1, 12*time.Second) })
		time.Sleep(3010 * ms)
		a.talk(2, 9*time.Second)
		all.Wait()
		all.Go(func() { a.talk(3, 9*time.Second) })
		time.Sleep(3010 * ms)
		a.say(cascade.Alert, 4, 56, 100, 60*ms)
		all.Wait()
		if pass(time.Second); len(b.of(cascade.Voice, 1)) != 200 || len(b.of(cascade.Alert, 4)) != 100 {
			t.Errorf("%d of 200 frames of the first voice, %d of 100 of the alert", len(b.of(cascade.Voice, 1)), len(b.of(cascade.Alert, 4)))
		}
	})
}

// Links come and go under a call. A ring stays, so that there is always a way.
func TestSeededNetworks(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			const nodes = 12
			inWorld(t, nodes, func(t *testing.T, w *world) {
				r := rand.New(rand.NewPCG(seed, 1))
				some := func() shape {
					return shape{Rate: []int{0, 2_000_000, 256_000}[r.IntN(3)], Delay: time.Duration(1+r.IntN(60)) * ms, Loss: 0.02 * float64(r.IntN(2))}
				}
				for i := range nodes {
					w.chain(some(), i, (i+1)%nodes)
				}
				chord := func() [2]int {
					a := r.IntN(nodes)
					b := (a + 2 + r.IntN(nodes-3)) % nodes
					w.chain(some(), a, b)
					return [2]int{a, b}
				}
				var chords [][2]int
				for range 14 {
					chords = append(chords, chord())
				}
				var ears []*ear
				for _, i := range r.Perm(nodes)[:5] {
					ears = append(ears, w.join(i))
				}
				pass(8 * time.Second)
				var all sync.WaitGroup
				all.Go(func() { ears[0].talk(1, 36*time.Second) })
				all.Go(func() { ears[0].say(cascade.Control, 2, 20, 60, 500*ms) })
				for i := range 8 {
					if c := chords[i]; i%2 == 0 {
						w.Cut(w.nodes[c[0]], w.nodes[c[1]])
					} else {
						w.chain(shape{Dead: true}, c[0], c[1])
					}
					chord()
					time.Sleep(4 * time.Second)
				}
				all.Wait()
				for _, e := range ears[1:] {
					if gap, n := longestGap(e.of(cascade.Voice, 1), time.Now()), len(e.of(cascade.Control, 2)); gap > 3*time.Second || n != 60 {
						t.Errorf("silent for %v, %d of 60 frames of control", gap, n)
					}
				}
				pass(5 * time.Second)
				count := func() (n int) {
					for _, l := range w.links {
						n += w.sent(l[0], l[1]).Bytes/10_000 + w.sent(l[1], l[0]).Bytes/10_000
					}
					return n
				}
				before := count()
				ears[0].say(cascade.Voice, 1, 952, 100, 50*ms)
				if copies := (count() - before) / 10; copies > nodes-1 {
					t.Errorf("%d copies of each frame: no tree", copies)
				}
				w.Kill(w.nodes[slices.IndexFunc(w.nodes, func(b *cascade.Bus) bool { return b.Self() == ears[4].id })])
				all.Go(func() { ears[0].talk(1, 9*time.Second) })
				t.Log("forgotten after", within(t, 9*time.Second, "a dead node leaves", func() bool { return len(ears[0].reach()) == 3 }))
				all.Wait()
			})
		})
	}
}

func TestWayToANodeInNoTopic(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		w.chain(lan, 0, 1)
		w.chain(shape{Rate: 9600, Delay: 150 * ms}, 1, 2)
		ctx, cancel := context.WithTimeout(t.Context(), 4500*ms)
		defer cancel()
		if way, ok := w.nodes[0].WayTo(ctx, w.nodes[2].Self()); !ok || way.Hops != 2 || way.Voice() {
			t.Errorf("%+v, %v", way, ok)
		}
		if way, ok := w.nodes[0].WayTo(ctx, w.nodes[3].Self()); ok {
			t.Errorf("%+v to a node without links", way)
		}
		pass(20 * time.Second)
		before := w.bytes()
		if pass(time.Hour); w.bytes() != before {
			t.Errorf("%d B afterwards", w.bytes()-before)
		}
	})
}

func TestAJoinHasIdleLinksMadeAnew(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		w.OnDial(func(id identity.NodeID) {
			for i := range 3 {
				if a, b := w.nodes[i], w.nodes[i+1]; a.Self() == id || b.Self() == id {
					w.Link(a, b, lan)
				}
			}
		})
		w.join(3)
		for range 2 { // the second time all have heard of it before
			pass(2 * time.Minute)
			for i := range 3 {
				w.Cut(w.nodes[i], w.nodes[i+1])
			}
			pass(time.Minute)
			a := w.join(0)
			within(t, time.Second, "in reach", func() bool { return len(a.reach()) == 1 })
			a.Leave()
		}
	})
}

// All nodes listen to one net, and each has 8 links.
func TestALargeNet(t *testing.T) {
	const nodes = 60
	inWorld(t, nodes, func(t *testing.T, w *world) {
		var ears []*ear
		for i := range nodes {
			for _, step := range []int{1, 3, 9, 23} {
				w.chain(shape{Delay: time.Duration(1+(i+step)%3) * ms}, i, (i+step)%nodes)
			}
		}
		spent := 0
		costs := func(what string, most int) {
			pass(10 * time.Second)
			n := (w.bytes() - spent) / len(w.links)
			if spent = w.bytes(); n > most {
				t.Errorf("%s: %d B on each link", what, n)
			}
			t.Logf("%s: %d B on each link", what, n)
		}
		for i := range nodes {
			ears = append(ears, w.join(i))
		}
		costs("all join", 15_000)
		ears[0].say(cascade.Control, 0, 20, 1, 0)
		costs("the first word", 150)
		ears[1].Leave()
		costs("one leaves", 300)
		ears[1] = w.join(1)
		costs("one joins", 500)
		w.Kill(w.nodes[2])
		ears[0].say(cascade.Control, 0, 20, 1, 0)
		t.Log("forgotten after", within(t, 6*time.Second, "the dead node leaves", func() bool { return len(ears[0].reach()) == nodes-2 }))
		costs("one dies", 10_000)
		for _, e := range ears[3:] {
			if len(e.of(cascade.Control, 0)) != 2 || len(e.reach()) != nodes-2 {
				t.Fatalf("%d of 2 words, %d nodes in reach", len(e.of(cascade.Control, 0)), len(e.reach()))
			}
		}
	})
}

func TestLimits(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.chain(shape{Rate: 64_000}, 0, 1)
		a, _ := w.join(0), w.join(1)
		pass(3 * time.Second)
		var busy, topics, streams error
		for i := 0; i < 10 && busy == nil; i++ {
			busy = a.Send(frame{Data: make([]byte, cascade.MaxControl)})
		}
		for i := range cascade.MaxTopics {
			_, topics = w.nodes[0].Join(cascade.TopicOf("more", []byte{byte(i)}), cascade.Handler{})
		}
		for i := uint32(0); i < 5000 && streams == nil; i++ {
			streams = a.Send(frame{Class: cascade.VideoLow, Stream: i, Data: []byte{1}})
		}
		left := w.join(1)
		left.Leave()
		for _, c := range [][2]error{
			{busy, cascade.ErrBusy}, {topics, cascade.ErrTopics}, {streams, cascade.ErrStreams},
			{a.Send(frame{}), cascade.ErrSize},
			{a.Send(frame{Class: cascade.Voice, Data: make([]byte, cascade.MaxMedia+1)}), cascade.ErrSize},
			{a.Send(frame{Class: 5, Data: []byte{1}}), cascade.ErrClass},
			{a.Want(a.id, cascade.Voice, 0, true), cascade.ErrClass},
			{left.Send(frame{Data: []byte{1}}), cascade.ErrLeft},
		} {
			if !errors.Is(c[0], c[1]) {
				t.Errorf("%v, want %v", c[0], c[1])
			}
		}
	})
}
