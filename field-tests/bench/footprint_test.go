package bench

import (
	"context"
	"os"
	"testing"
	"time"

	"outrider/field-tests/scenario"
)

// idleAfter is how long a node is left alone before its memory is read.
const idleAfter = 10 * time.Second

// BenchmarkFootprint measures a node that does nothing: a member of a network
// with a user, its page, mesh and gossip listening, alone.
func BenchmarkFootprint(b *testing.B) { footprints(b) }

// BenchmarkFootprintNoAES is the same without crypto instructions, as on a Raspberry Pi 4.
func BenchmarkFootprintNoAES(b *testing.B) {
	Binary(b) // compiled at full speed
	b.Setenv("GODEBUG", "cpu.all=off")
	footprints(b)
}

// BenchmarkMemoryInUse reports the highest memory of two linked nodes with logged-in users,
// sampled after each of 500 texts. BenchmarkLogins has the peak during the password hash.
func BenchmarkMemoryInUse(b *testing.B) {
	from, to, send := chattingPair(b)
	var rss, anon float64
	for b.Loop() {
		for range 500 {
			send()
			for _, box := range []*scenario.Box{from, to} {
				rss = max(rss, procNumber(b, box.Pid(), "status", "VmRSS:")/1024)
				anon = max(anon, procNumber(b, box.Pid(), "status", "RssAnon:")/1024)
			}
		}
	}
	b.ReportMetric(rss, "rss-MB")
	b.ReportMetric(anon, "anon-MB")
}

func footprints(b *testing.B) {
	bin := Binary(b)
	st, err := os.Stat(bin)
	if err != nil {
		b.Fatal(err)
	}
	var rss, anon, start float64
	runs := 0
	for b.Loop() {
		m, a, s := footprint(b, bin)
		rss, anon, start, runs = rss+m, anon+a, start+s, runs+1
	}
	b.ReportMetric(rss/float64(runs), "rss-MB")
	b.ReportMetric(anon/float64(runs), "anon-MB")
	b.ReportMetric(start/float64(runs), "start-ms")
	b.ReportMetric(float64(st.Size())/1e6, "binary-MB")
}

// footprint starts a node for the second time, since the first makes the
// database, and returns its memory when idle and the time to its first answer.
func footprint(b *testing.B, bin string) (rssMiB, anonMiB, startMS float64) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), 2*time.Minute)
	defer cancel()
	box := member(b, bin)
	defer box.Kill()
	if err := box.Up(ctx); err != nil {
		b.Fatal(err)
	}
	if err := box.Stop(); err != nil {
		b.Fatal(err)
	}
	begin := time.Now()
	answered := firstAnswer(ctx, box)
	if err := box.Up(ctx); err != nil {
		b.Fatal(err)
	}
	at := <-answered
	if at.IsZero() {
		b.Fatal("the socket never answered")
	}
	<-time.After(idleAfter)
	anonMiB = procNumber(b, box.Pid(), "status", "RssAnon:") / 1024
	rssMiB, err := RSS(box.Pid())
	if err != nil {
		b.Fatal(err)
	}
	if err := box.Stop(); err != nil {
		b.Fatal(err)
	}
	return rssMiB, anonMiB, float64(at.Sub(begin).Microseconds()) / 1000
}

// member makes a node with a network of its own and a user.
func member(b *testing.B, bin string) *scenario.Box {
	rig := scenario.NewRigIn(b, Dir(b))
	box := rig.Blank("n", bin, "127.0.0.1")
	rig.Prepare(box, "")
	rig.Found(box, "bench", "alice")
	return box
}

// firstAnswer asks until the socket answers, a hundred times as often as
// scenario does, and sends the moment it did.
func firstAnswer(ctx context.Context, box *scenario.Box) <-chan time.Time {
	at := make(chan time.Time, 1)
	go func() {
		defer close(at)
		tick := time.NewTicker(time.Millisecond / 2)
		defer tick.Stop()
		for ctx.Err() == nil {
			if _, err := box.API.Status(ctx); err == nil {
				at <- time.Now()
				return
			}
			<-tick.C
		}
	}()
	return at
}
