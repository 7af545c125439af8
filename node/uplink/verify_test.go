package uplink

import (
	"context"
	"encoding/binary"
	"math"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/offline/coresync"
)

// A countedCore has acknowledged the items 1 to n in this order, and counts the bytes of its link.
type countedCore struct {
	n uint32

	mu      sync.Mutex
	st      coresync.Status
	missing map[uint32]bool
	forgets bool // it loses again what is uploaded
	asked   map[uint32]int
}

func itemCheck(rank uint32) (c check) {
	binary.BigEndian.PutUint32(c.ID[:], rank)
	return c
}

func (c *countedCore) newest(n int, below uint32) (list []check, last uint32) {
	for rank := min(c.n, below-1); rank > 0 && len(list) < n; rank-- {
		list, last = append(list, itemCheck(rank)), rank
	}
	return list, last
}

func (c *countedCore) probe(n int) []check {
	list, _ := c.newest(n, math.MaxUint32)
	return list
}

func (c *countedCore) repair(_ context.Context, list []check) (lost bool, err error) {
	time.Sleep(time.Second)
	c.change(func() {
		cost := int64(requestCost + nameCost*len(list))
		c.st.Bytes, c.st.LookupBytes = c.st.Bytes+cost, c.st.LookupBytes+cost
		for _, item := range list {
			rank := binary.BigEndian.Uint32(item.ID[:])
			c.asked[rank]++
			lost = lost || c.missing[rank] || c.forgets
			delete(c.missing, rank)
		}
	})
	return lost, nil
}

func (c *countedCore) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *countedCore) status() (st coresync.Status) {
	c.change(func() { st = c.st })
	return st
}

func (c *countedCore) lose(ranks ...uint32) {
	c.change(func() {
		for _, rank := range ranks {
			c.missing[rank] = true
		}
	})
}

func (c *countedCore) wantMissing(t *testing.T, when string, want int) {
	t.Helper()
	c.change(func() {
		if got := len(c.missing); got != want {
			t.Errorf("%s: %d items are missing, want %d", when, got, want)
		}
	})
}

func newCountedCore(n uint32) *countedCore {
	return &countedCore{n: n, st: coresync.Status{Up: true}, missing: map[uint32]bool{}, asked: map[uint32]int{}}
}

// verify runs a verifier until stop is called or the test ends.
func (c *countedCore) verify(t *testing.T, dir string) (v *verifier, stop func()) {
	v = newVerifier(c, c.status, filepath.Join(dir, sweepFile))
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { v.run(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	time.Sleep(10 * time.Second) // for the first probe
	return v, stop
}

func dueCheck(p bundle.Precedence, from, to uint32) (r mesh.Recheck) {
	for rank := from; rank <= to; rank++ {
		r.Bundles = append(r.Bundles, mesh.OpenBundle{ID: itemCheck(rank).ID, Precedence: p, Age: time.Hour})
	}
	return r
}

func TestChecksStayWithinTwoPercentOfTheLink(t *testing.T) {
	tier.Sweep(t)
	for name, perHour := range map[string]int64{"idle and metered": 21_000, "idle": 200_000, "64 kb/s": 28_000_000} {
		synctest.Test(t, func(t *testing.T) {
			c := newCountedCore(20_000)
			v, _ := c.verify(t, t.TempDir())
			for minute := 0; minute < 6*60 || c.status().Bytes < 1_000_000; minute++ {
				if minute%60 == 0 {
					v.recheck(dueCheck(bundle.Routine, 1, 5000))
				}
				c.change(func() { c.st.Bytes += perHour / 60 })
				time.Sleep(time.Minute)
			}
			st := c.status()
			got := float64(st.LookupBytes) / float64(st.Bytes)
			t.Logf("%s: %.2f %%", name, 100*got)
			if got > 0.02 || got < 0.005 {
				t.Errorf("%s: checks took %.2f %% of %d bytes, want 0.5 to 2 %%", name, 100*got, st.Bytes)
			}
		})
	}
}

func TestUrgentAndForcedChecksNeedNoCredit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCountedCore(1000)
		v, _ := c.verify(t, t.TempDir())
		forced, young := dueCheck(bundle.Routine, 3, 3), dueCheck(bundle.Flash, 4, 4)
		forced.Cause, young.Bundles[0].Age = mesh.RecheckForced, 4*time.Second
		for _, r := range []mesh.Recheck{dueCheck(bundle.Routine, 1, 1), dueCheck(bundle.Flash, 2, 2), forced, young} {
			v.recheck(r)
		}
		time.Sleep(time.Minute)
		c.change(func() {
			if got, want := [4]int{c.asked[1], c.asked[2], c.asked[3], c.asked[4]}, [4]int{0, 1, 1, 0}; got != want {
				t.Errorf("checks of ROUTINE, FLASH, a forced one and a FLASH just sent = %v, want %v", got, want)
			}
		})
	})
}

func TestFewRoutineChecksAreMadeOnAQuietLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCountedCore(1000)
		v, _ := c.verify(t, t.TempDir())
		for range 60 {
			v.recheck(dueCheck(bundle.Flash, 2, 2)) // spends all credit
			v.recheck(dueCheck(bundle.Routine, 1, 1))
			time.Sleep(time.Minute)
		}
		c.change(func() {
			if got := c.asked[1]; got < 5 || got > 6 {
				t.Errorf("checks of a ROUTINE bundle in an hour = %d, want one in %v", got, freeEvery)
			}
		})
	})
}

func TestOneMissingItemHasEverythingChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := newCountedCore(10_000), t.TempDir()
		v, stop := c.verify(t, dir)
		c.lose(1, 5000, 10_000)
		v.probe(probeAfterCut)
		time.Sleep(10 * time.Second)
		c.wantMissing(t, "after the probe", 2)
		stop()
		v, _ = c.verify(t, dir)
		time.Sleep(2 * time.Minute)
		c.wantMissing(t, "after a restart in the middle of the sweep", 0)
		if v.busy() {
			t.Error("busy after the sweep, want idle")
		}

		c.lose(9990)
		c.change(func() { c.st.LostFeeds++ })
		time.Sleep(2 * time.Minute)
		c.wantMissing(t, "after the mailbox service started over", 0)

		c.lose(7)
		for range 120 {
			c.change(func() { c.st.Bytes += 500_000 })
			time.Sleep(time.Minute)
		}
		c.wantMissing(t, "after two hours of traffic", 0)
	})
}

func TestACoreThatKeepsLosingIsNotSweptWithoutBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCountedCore(1000)
		c.forgets = true
		v, _ := c.verify(t, t.TempDir())
		for range 60 {
			v.probe(probeAfterCut)
			time.Sleep(time.Minute)
		}
		c.change(func() {
			if got, most := c.asked[1], lossBurst+int(time.Hour/lossEvery); got > most {
				t.Errorf("%d sweeps in an hour, want at most %d", got, most)
			}
		})
	})
}
