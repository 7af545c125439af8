package lan

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"outrider/field-tests/scenario"
)

const (
	// Links that began together are kept alive together. So idle traffic and texts are
	// each measured over the longest such period.
	idleTime = 3 * time.Minute
	texts    = 60
	textTime = idleTime / texts
)

// BenchmarkLAN measures what a crowd on one wire costs, by the frames that the wire
// carries:
//
//	contact-s   all nodes but the first are started at once for the first time;
//	            until links join all
//	power-s     the same when the power comes back for all who know each other
//	cpu-s       processor time of a node until then
//	links       of a node
//	idle-B/s    sent by a node, nobody doing anything
//	deliver-ms  median of 60 texts to one person, until they have arrived
//	B/text      sent by all nodes together for one of them, with the receipt and
//	            all that follows; the idle traffic of before and after is taken off
func BenchmarkLAN(b *testing.B) {
	for _, n := range []int{5, 30, 50, 100} {
		b.Run(fmt.Sprintf("nodes=%d", n), func(b *testing.B) { measure(b, n, scenario.Binary(b)) })
		if other := os.Getenv("OUTRIDER_BINARY"); other != "" {
			b.Run(fmt.Sprintf("nodes=%d,binary=%s", n, filepath.Base(other)), func(b *testing.B) { measure(b, n, other) })
		}
	}
}

func measure(b *testing.B, n int, bin string) {
	for b.Loop() {
		ctx, cancel := context.WithTimeout(b.Context(), 20*time.Minute)
		c := newCrowd(b, ctx, n, func(int) string { return bin })
		c.must(c.up(ctx, c.members[:1]))
		b.ReportMetric(c.meet(ctx, c.members[1:], n).Seconds(), "contact-s")
		_, err := c.settle(ctx)
		c.must(err)

		c.kill(c.members)
		c.must(c.links.await(ctx, "the end of all nodes", func() bool { return len(c.links.running) == 0 }))
		b.ReportMetric(c.meet(ctx, c.members, n).Seconds(), "power-s")
		cpu, _ := c.cpuTime(c.members)
		b.ReportMetric(cpu.Seconds(), "cpu-s")

		from, to := c.login(ctx, c.members[0]), c.login(ctx, c.members[n-1])
		c.must(from.awaitKeys(ctx, to))
		_, err = from.sendAndTime(ctx, to, "the first, with which they begin")
		c.must(err)
		_, err = c.settle(ctx)
		c.must(err)
		idle := c.over(idleTime)
		mean, _ := c.links.perNode()
		b.ReportMetric(mean, "links")

		var took []time.Duration
		began, before := time.Now(), c.sent()
		for i := range texts {
			next := time.After(textTime)
			t, err := from.sendAndTime(ctx, to, fmt.Sprintf("text %d, all is well", i))
			c.must(err)
			took = append(took, t)
			<-next
		}
		sent, seconds := float64(c.sent()-before), time.Since(began).Seconds()
		idle = (idle + c.over(idleTime)) / 2
		cost := sent - idle*seconds
		b.ReportMetric(idle/float64(n), "idle-B/s")
		b.ReportMetric(float64(median(took).Microseconds())/1000, "deliver-ms")
		b.ReportMetric(cost/texts, "B/text")
		b.ReportMetric(0, "ns/op") // says nothing here
		for _, m := range c.members {
			m.Kill()
		}
		cancel()
	}
}

// over measures what all nodes send in d, in bytes a second.
func (c *crowd) over(d time.Duration) float64 {
	c.Helper()
	began, before := time.Now(), c.sent()
	<-time.After(d)
	return float64(c.sent()-before) / time.Since(began).Seconds()
}
