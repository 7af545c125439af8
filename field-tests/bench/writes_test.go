package bench

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/scenario"
)

// BenchmarkDiskWrites measures what wears a card: the bytes that two linked nodes with a logged-in user each
// hand to the disk, in whole pages. The file system's journal and the card's own copying come on top.
// The idle day is extrapolated from the third minute after a text, or from OUTRIDER_BENCH_IDLE.
func BenchmarkDiskWrites(b *testing.B) {
	const texts = 50
	idle, err := time.ParseDuration(os.Getenv("OUTRIDER_BENCH_IDLE"))
	if err != nil {
		idle = time.Minute
	}
	from, to, send := chattingPair(b)
	written := func(box *scenario.Box) float64 { return procNumber(b, box.Pid(), "io", "\nwrite_bytes:") }
	send()
	<-time.After(2 * time.Minute) // the saves that follow a text are not idle writes
	for b.Loop() {
		before := written(from) + written(to)
		<-time.After(idle)
		sender, recipient := written(from), written(to)
		b.ReportMetric((sender+recipient-before)/2e6*24/idle.Hours(), "idle-MB/day")
		for range texts {
			send()
		}
		b.ReportMetric((written(from)-sender)/1e3/texts, "sender-kB")
		b.ReportMetric((written(to)-recipient)/1e3/texts, "recipient-kB")
	}
}

// chattingPair starts two linked nodes with a logged-in user each. send sends a text and waits for its receipt.
func chattingPair(b *testing.B) (from, to *scenario.Box, send func()) {
	rig := scenario.NewRigIn(b, Dir(b))
	from, to = rig.Blank("a", Binary(b), "127.0.0.1"), rig.Blank("b", Binary(b), "127.0.0.1")
	rig.Prepare(from, "")
	rig.Prepare(to, "")
	rig.Found(from, "bench", "alice")
	bob := rig.Join(from, to, "bob")
	rig.Start(from, "alice")
	rig.Start(to, "bob")
	return from, to, func() { // one at a time, so that no two share a page
		m, err := from.API.Send(rig.Step(), bob, strings.Repeat("all quiet ", 10))
		rig.Must(err)
		rig.Await("the receipt", func() (bool, error) {
			now, err := from.API.Message(b.Context(), m.ID)
			return now.State == "delivered", err
		})
	}
}

func procNumber(b *testing.B, pid int, file, field string) (n float64) {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	if err != nil {
		b.Fatalf("%v: a node hides this from all but root", err)
	}
	_, rest, _ := strings.Cut(string(raw), field)
	if _, err := fmt.Sscan(rest, &n); err != nil {
		b.Fatal(err)
	}
	return n
}
