package haul_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/meshtest"
)

const ms = time.Millisecond

// agents are two, of which the first sends a file to the second.
type agents struct {
	*testing.T
	shells [2]*mesh.Shell
	stores [2]*meshtest.Store
	data   []byte
	file   blob.Descriptor
	began  time.Time
}

var tag = identity.Tag{9}

func sendFile(t *testing.T, a *air) *agents {
	x, y, _ := a.pair(t, 10)
	g := &agents{T: t, data: make([]byte, min(a.rate/8*120, 3_000_000))}
	for i, link := range []cla.Link{x, y} {
		g.stores[i] = meshtest.NewStore(uint64(i + 1))
		g.shells[i] = mesh.NewShell(mesh.ShellConfig{Self: identity.NodeID{byte(i + 1)}, Store: g.stores[i], Judge: nobody{}, Log: slog.New(slog.DiscardHandler)})
		go g.shells[i].Run(t.Context())
		go g.shells[i].AddLink(t.Context(), link)
	}
	g.shells[1].Watch([]identity.Tag{tag}, nil)
	time.Sleep(5 * time.Second)
	rand.NewChaCha8([32]byte{}).Read(g.data)
	g.file, g.began = g.stores[0].PutBlob(g.data), time.Now()
	payload, _ := g.file.MarshalBinary()
	g.submit(bundle.KindBlob, bundle.Routine, payload)
	return g
}

func (g *agents) submit(kind bundle.Kind, p bundle.Precedence, payload []byte) bundle.ID {
	b, err := bundle.New(bundle.Header{Version: 1, Tag: tag, Precedence: p, Lifetime: time.Hour, Commitment: bundle.PurgeKey{}.Commit(tag), Kind: kind}, payload, 0)
	if err == nil {
		err = g.shells[0].Submit(g.Context(), b, mesh.SubmitOptions{})
	}
	if err != nil {
		g.Fatal(err)
	}
	return b.ID()
}

// await returns the bit/s of the whole file.
func (g *agents) await() float64 {
	var back []byte
	for whole := false; !whole && time.Since(g.began) < 10*time.Minute; time.Sleep(50 * ms) {
		if int(g.shells[1].Status().BlobBytes) >= len(g.data) {
			back, whole = g.stores[1].Blob(g.file)
		}
	}
	if !bytes.Equal(back, g.data) {
		g.Fatal("the file has not come")
	}
	return float64(len(g.data)*8) / time.Since(g.began).Seconds()
}

// One transfer's share varies by a few points with the packets that it loses, and the order of
// goroutines changes those even for one seed. So the limits are for the mean of several transfers.
func TestGoodput(t *testing.T) {
	tier.Sweep(t)
	const seeds = 20
	for _, c := range []struct {
		rate         int64
		delay, queue time.Duration
		loss, least  float64
	}{
		{64_000, 5 * ms, 0, 0.05, 0.85}, {64_000, 5 * ms, 0, 0.2, 0.65},
		{256_000, 5 * ms, 0, 0.05, 0.85}, {256_000, 5 * ms, 0, 0.2, 0.68},
		{1_000_000, 5 * ms, 0, 0.05, 0.85}, {1_000_000, 5 * ms, 0, 0.2, 0.68},
		{16_000, 50 * ms, 0, 0.2, 0.25}, {256_000, 150 * ms, 0, 0.05, 0.75}, {8_000_000, 2 * ms, 0, 0.05, 0.6},
		{256_000, 5 * ms, 50 * ms, 0, 0.8}, // all loss is of a short queue
	} {
		t.Run(fmt.Sprint(c.rate, "/", c.delay, "/", c.loss), func(t *testing.T) {
			packet := time.Duration(1514 * 8 * int64(time.Second) / c.rate)
			mean := 0.0
			for seed := range uint64(seeds) {
				synctest.Test(t, func(t *testing.T) {
					a := &air{rate: c.rate, delay: c.delay, queue: c.queue, loss: c.loss, rand: rand.New(rand.NewPCG(1+seed, 2))}
					mean += sendFile(t, a).await() / float64(c.rate) / seeds
					a.change(func() {
						slices.Sort(a.waits)
						if median, most := a.waits[len(a.waits)/2], max(3*packet, 20*ms)+c.delay; median > most {
							t.Errorf("seed %d: median wait in the queue = %v, want at most %v", 1+seed, median, most)
						}
					})
				})
			}
			t.Logf("%.1f %% of the line", 100*mean)
			if mean < c.least {
				t.Errorf("mean share of the line = %.1f %%, want at least %.0f %%", 100*mean, 100*c.least)
			}
		})
	}
}

func TestFlashPassesTheLeavesThatWait(t *testing.T) {
	for rate, most := range map[int64]time.Duration{64_000: 2500 * ms, 256_000: 900 * ms} {
		synctest.Test(t, func(t *testing.T) {
			g := sendFile(t, &air{rate: rate, delay: 5 * ms, loss: 0.05})
			time.Sleep(30 * time.Second)
			events := g.shells[1].Events()
			for i := range 3 {
				sent, id := time.Now(), g.submit(bundle.KindMessage, bundle.Flash, []byte{byte(i)})
				for {
					e, err := events.Next(t.Context())
					if arrived, ok := e.(mesh.Arrived); err != nil || ok && arrived.ID == id {
						break
					}
				}
				took := time.Since(sent)
				if t.Logf("%d b/s: %v", rate, took); took > most {
					t.Error("too late")
				}
				time.Sleep(10 * time.Second)
			}
			g.await()
		})
	}
}

type nobody struct{}

func (nobody) Judge([]byte) mesh.Verdict { return mesh.Verdict{} }
