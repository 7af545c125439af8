package week

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/node/home"
)

// brief is a week of every run of the tests: boards are on for a quarter of an
// hour each day.
func brief(seed uint64, f Faults) Config {
	return Config{Seed: seed, Days: 7, Trips: 1, Outing: 15 * time.Minute, Acts: 8, Faults: f}
}

// TestWeeks plays two short weeks. WEEK_SEED=n plays one seed and tells what
// happens, with WEEK_FAULTS=kills,cuts only with these faults, with
// WEEK_LOG=debug with the nodes' own words. WEEK_HOURS=n plays as many weeks as
// fit into the time.
func TestWeeks(t *testing.T) {
	switch {
	case os.Getenv(childEnv) != "":
		var c Config
		if err := json.Unmarshal([]byte(os.Getenv(childEnv)), &c); err != nil {
			t.Fatal(err)
		}
		report(t, play(t, c, nil))
	case os.Getenv("WEEK_SEED") != "":
		c := Drawn(number(t, "WEEK_SEED"))
		if only := os.Getenv("WEEK_FAULTS"); only != "" {
			var err error
			if c.Faults, err = ParseFaults(only); err != nil {
				t.Fatal(err)
			}
		}
		t.Logf("%+v", c)
		report(t, play(t, c, t.Logf))
	case os.Getenv("WEEK_HOURS") != "":
		hours, err := strconv.ParseFloat(os.Getenv("WEEK_HOURS"), 64)
		if err != nil {
			t.Fatalf("WEEK_HOURS=%q: want a number", os.Getenv("WEEK_HOURS"))
		}
		playFor(t, time.Duration(hours*float64(time.Hour)))
	default:
		for _, c := range []Config{brief(1, Kills|Cuts|Newcomer), brief(2, Kills|Cuts|Revocations|Stick)} {
			t.Run(fmt.Sprint("seed=", c.Seed), func(t *testing.T) {
				t.Parallel()
				if out, err := apartFrom(c); err != nil {
					t.Errorf("%v\n%s", err, out)
				}
			})
		}
	}
}

// A store that forgets what it has acknowledged must be found by the check.
func TestForgettingStoreIsFound(t *testing.T) {
	t.Parallel()
	c := Config{Seed: 1, Days: 1, Trips: 2, Outing: 15 * time.Minute, Acts: 8, Faults: Kills | Cuts, Forgets: true}
	out, err := apartFrom(c)
	if err == nil || !strings.Contains(out, "seed 1: day ") {
		t.Errorf("nothing is missing though boards came back without what they had acknowledged: %v\n%s", err, out)
	}
}

func number(t *testing.T, name string) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(os.Getenv(name), 10, 64)
	if err != nil {
		t.Fatalf("%s=%q: want a number", name, os.Getenv(name))
	}
	return n
}

// report fails the test for each violation.
func report(t *testing.T, w *world) {
	t.Helper()
	for _, v := range w.violations {
		t.Errorf("seed %d: %s", w.c.Seed, v)
	}
	read := 0
	for _, m := range w.ledger.all {
		if !m.read.IsZero() {
			read++
		}
	}
	if read == 0 {
		t.Error("nobody has read anything")
	}
	t.Logf("seed %d with %v: %d messages, %d read", w.c.Seed, w.c.Faults, len(w.ledger.all), read)
}

// play founds a unit and plays its week in virtual time.
func play(t *testing.T, c Config, tell func(string, ...any)) (w *world) {
	t.Helper()
	home.SealAtFloor()
	dir, a := scratch(t), newRealTimePool()
	defer a.close()
	heard := new(logChecker)
	log := slog.New(heard.handler())
	if tell != nil {
		var level slog.Level
		if err := level.UnmarshalText([]byte(cmp.Or(os.Getenv("WEEK_LOG"), "warn"))); err != nil {
			t.Fatal(err)
		}
		log = slog.New(slog.NewMultiHandler(heard.handler(), slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level})))
	}
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(began))
		u, err := newUnit(t.Context(), filepath.Join(dir, "unit"), names)
		if err != nil {
			t.Fatal(err)
		}
		if w, err = newWorld(c, u, dir, a, log); err != nil {
			t.Fatal(err)
		}
		w.tracef = tell
		w.play()
	})
	for _, l := range heard.leaks {
		t.Errorf("seed %d: %s", c.Seed, l)
	}
	if heard.addresses == 0 {
		t.Errorf("seed %d: none of %d lines in the log has an address: the search proves nothing", c.Seed, heard.lines)
	}
	return w
}

// scratch is a folder in memory if there is one: what a disk does to unsynced
// writes is the matter of the store's tests.
func scratch(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "outrider-week-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// childEnv holds the week that this process is to play.
const childEnv = "WEEK_CONFIG"

// apartFrom plays a week in a process of its own: what a library keeps for the
// whole process belongs to the virtual time in which it was made, and a week
// that ends in a crash must not end the others. It returns what the week printed.
func apartFrom(c Config) (string, error) {
	raw, err := json.Marshal(c)
	if err != nil {
		return "", err
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestWeeks$", "-test.timeout=1h")
	cmd.Env = append(os.Environ(), "GOGC=400", childEnv+"="+string(raw))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// playFor plays weeks until the time is over, as many at once as there are
// processors, and says how many they were and what they violated.
func playFor(t *testing.T, d time.Duration) {
	until, first := time.Now().Add(d), uint64(time.Now().Unix())
	var mu sync.Mutex
	var weeks, bad uint64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for time.Now().Before(until) {
				mu.Lock()
				seed := first + weeks
				weeks++
				mu.Unlock()
				out, err := apartFrom(Drawn(seed))
				if err == nil {
					continue
				}
				mu.Lock()
				bad++
				mu.Unlock()
				t.Errorf("play it again with WEEK_SEED=%d .ci/test -v -run TestWeeks ./field-tests/week: %v\n%s", seed, err, out)
			}
		})
	}
	workers.Wait()
	fmt.Printf("%d weeks of a unit of %d, %d with violations\n", weeks, len(names), bad)
}
