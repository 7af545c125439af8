package sim

import (
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync"
	"testing"
	"time"
)

var pointNames = [numFaultPoints]string{
	killAtRest: "kill at rest", killInContact: "kill in a contact", killBeforeSync: "kill before a sync",
	killAfterSync: "kill between a sync and its answer", killAmidLeaves: "kill amid the leaves of a file",
	clockForgets: "clock stood still while off", clockDrifts: "clock drifts", diskRefuses: "disk full", storeRefuses: "store at its limit",
	partitionParts: "partition", frameReplayed: "frame replayed", frameFlipped: "bit flipped", frameCut: "frame cut short",
	secretInContact: "new secret in a contact", secretLost: "new secret not handed over",
}

// The first simulation of every commit: 30 nodes, two hours of faults, and
// forty minutes in which the healed network must deliver the rest.
func standard(seed uint64) Config {
	return Config{Seed: seed, Nodes: 30, Faulty: 2 * time.Hour, Heal: 40 * time.Minute, Messages: 150, Small: os.Getenv("SIM_SMALL") != ""}
}

func env(t testing.TB, name string, def int) int {
	v := os.Getenv(name)
	if v == "" {
		return def
	}
	n, err := strconv.Atoi(v)
	if err != nil || n < 0 {
		t.Fatalf("%s=%q: want a number", name, v)
	}
	return n
}

// TestSeeds plays SIM_SEEDS seeds (default 20). A failing one is printed;
// SIM_SEED=n plays it alone and tells what happens. From 100 seeds on, every fault
// point has to be reached. SIM_SMALL=1 gives every seed small stores, not one in four.
func TestSeeds(t *testing.T) {
	if os.Getenv("SIM_SEED") != "" {
		c := standard(uint64(env(t, "SIM_SEED", 0)))
		c.Verbose = t.Logf
		hash, stats, broken := Run(c)
		t.Logf("log %s  %+v", hash, stats)
		for _, b := range broken {
			t.Error(b)
		}
		return
	}
	count, first := env(t, "SIM_SEEDS", 20), env(t, "SIM_FIRST", 1)
	defer debug.SetGCPercent(debug.SetGCPercent(600)) // a seed holds little memory and makes much garbage
	begin := time.Now()
	seeds := make(chan uint64)
	var mu sync.Mutex
	var total Stats
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for seed := range seeds {
				c := standard(seed)
				c.NoHash = true
				_, s, broken := Run(c)
				mu.Lock()
				total.add(s)
				if len(broken) > 0 {
					t.Errorf("SEED %d (%s ): replay it with SIM_SEED=%d go test -run TestSeeds -v ./field-tests/sim\n  %s", seed, s.Faults, seed, broken[0])
				}
				mu.Unlock()
			}
		})
	}
	for i := range count {
		seeds <- uint64(first + i)
	}
	close(seeds)
	wg.Wait()
	if total.Delivered == 0 || total.Purged == 0 || total.Expired == 0 || total.BlobsDone == 0 {
		t.Errorf("nothing happened: %+v", total)
	}
	if total.Waited == 0 && count >= 100 {
		t.Error("no message has waited for space in a small store")
	}
	for p, n := range total.Struck {
		if n == 0 && count >= 100 {
			t.Errorf("no seed has reached the fault point %q", pointNames[p])
		}
		t.Logf("%9d  %s", n, pointNames[p])
	}
	t.Logf("%d seeds in %v: %+v", count, time.Since(begin).Round(time.Millisecond), total)
}

func (s *Stats) add(o Stats) {
	s.Steps += o.Steps
	s.Frames += o.Frames
	s.Bytes += o.Bytes
	s.Links += o.Links
	s.Kills += o.Kills
	s.Accepted += o.Accepted
	s.Refused += o.Refused
	s.Delivered += o.Delivered
	s.Purged += o.Purged
	s.Expired += o.Expired
	s.Waited += o.Waited
	s.Blobs += o.Blobs
	s.BlobsDone += o.BlobsDone
	for p, n := range o.Struck {
		s.Struck[p] += n
	}
}

// One seed must give one event log, whatever maps and schedulers do.
func TestSameSeedSameLog(t *testing.T) {
	c := standard(7)
	c.Nodes, c.Faulty, c.Heal = 12, 40*time.Minute, 10*time.Minute
	first, _, _ := Run(c)
	for range 2 {
		if again, _, _ := Run(c); again != first {
			t.Fatalf("SEED %d: logs differ: %s and %s", c.Seed, first, again)
		}
	}
	c.Seed++
	if other, _, _ := Run(c); other == first {
		t.Fatal("another seed gave the same log: the log hashes nothing")
	}
}

// These come once in thousands of seeds: a replayed age, an overstated one, an eviction
// while a bundle is read, a reader's replica that is passed on, and an offer that follows a GONE.
func TestRareSeeds(t *testing.T) {
	for _, seed := range []uint64{1250, 2753, 7366, 8429, 1000} {
		if _, _, broken := Run(standard(seed)); len(broken) > 0 {
			t.Errorf("seed %d: %s", seed, broken[0])
		}
	}
}
