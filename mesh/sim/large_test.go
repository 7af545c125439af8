//go:build field

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"time"

	"outrider/mesh/sim/trace"
)

// force is a trace of platoons of 12 in battalions of 13. Within a platoon all hear each
// other most of the time. Each platoon meets another of its battalion twice an hour, and
// one in ten of those meetings is with any other.
func force(t *testing.T, nodes int, length time.Duration) *trace.Trace {
	t.Helper()
	const platoon, battalion = 12, 13
	r, end := rand.New(rand.NewPCG(1, 4)), int(length/time.Second)
	var b strings.Builder
	contact := func(x, y, up, down int) {
		if x != y && max(x, y) < nodes && up < end {
			fmt.Fprintf(&b, "%d,%d,%d,up\n%d,%d,%d,down\n", up, x, y, min(down, end), x, y)
		}
	}
	for x := range nodes {
		for y := x - x%platoon; y < x; y++ {
			for up := r.IntN(600); up < end; up += r.IntN(600) {
				down := up + 60 + r.IntN(3000)
				contact(x, y, up, down)
				up = down + 1
			}
		}
	}
	platoons := (nodes + platoon - 1) / platoon
	for p := range platoons {
		for at := r.IntN(3600); at < end; at += 1 + r.IntN(3600) {
			q := p - p%battalion + r.IntN(battalion)
			if r.IntN(10) == 0 {
				q = r.IntN(platoons)
			}
			for i := 0; i < 40 && p != q; i++ {
				up := at + r.IntN(300)
				contact(p*platoon+r.IntN(platoon), q*platoon+r.IntN(platoon), up, up+20+r.IntN(400))
			}
		}
	}
	tr, err := trace.Read(strings.NewReader(b.String()))
	if err != nil {
		t.Fatal(err)
	}
	return tr
}

// processor is how much time this process has had.
func processor(t *testing.T) time.Duration {
	t.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// Half a day of seven battalions is played in ten minutes of one processor, and so are
// three hours of twenty. Texts arrive as they do among few.
func TestLargeForces(t *testing.T) {
	for _, c := range []struct {
		nodes  int
		length time.Duration
	}{{1099, 12 * time.Hour}, {3000, 3 * time.Hour}} {
		t.Run(fmt.Sprint(c.nodes), func(t *testing.T) {
			tr, before := force(t, c.nodes, c.length), processor(t)
			r := Play(context.Background(), tr, tr.Draw(1), Options{Rate: 250_000, TTL: 6 * time.Hour, Seed: 1})
			took, texts := processor(t)-before, r.Sizes[0]
			t.Logf("%d contacts in %v of processor: %.3f of the oracle's %d deliveries, %.3f of its texts, %.3f of flooding's bytes",
				r.Contacts, took.Round(time.Second), r.OfOracle, r.Oracle, texts.OfOracle, r.OfFlood)
			if r.Nodes != c.nodes || took > 10*time.Minute || texts.OfOracle < 0.99 {
				t.Errorf("%d nodes took %v, and %d of %d texts arrived that can", r.Nodes, took, texts.Delivered, texts.Oracle)
			}
		})
	}
}
