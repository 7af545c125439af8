package week

import (
	"bytes"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"testing"

	"outrider/field-tests/exercise"
)

// A noteCounter counts the lines of a debug log that tell of a repair note.
type noteCounter struct{ atomic.Int64 }

func (c *noteCounter) Write(line []byte) (int, error) {
	c.Add(int64(bytes.Count(line, []byte("sending a repair note"))))
	return len(line), nil
}

// TestRepairAirtime plays eight nodes on a channel of 64 kb/s. The row with a partition shows that
// notes are counted.
func TestRepairAirtime(t *testing.T) {
	const noteBytes = 400 // on the air, with its purge
	name := os.Getenv("REPAIR_ROW")
	if name == "" {
		for _, row := range []string{"64k-plain", "64k"} {
			t.Run(row, func(t *testing.T) { inOwnProcess(t, "TestRepairAirtime", "REPAIR_ROW="+row) })
		}
		return
	}
	p := exercise.Table[slices.IndexFunc(exercise.Table, func(r exercise.Row) bool { return r.Name == name })].Plan
	var notes noteCounter
	inVirtualTime(t, func(t *testing.T, dir string, pool realTimePool, _ *slog.Logger) {
		s, err := newSquad(t.Context(), dir, p, pool, slog.New(slog.NewTextHandler(&notes, &slog.HandlerOptions{Level: slog.LevelDebug})))
		if err == nil {
			_, err = exercise.Run(t.Context(), p, s)
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	percent := float64(notes.Load()) * noteBytes * 8 * 100 / float64(p.Bps) / p.Work.Seconds()
	t.Logf("%d notes, about %.2f %% of the channel", notes.Load(), percent)
	if p.Events && notes.Load() == 0 {
		t.Error("no note during a partition, want some")
	}
	if !p.Events && percent > 0.2 {
		t.Errorf("repair takes %.2f %% of the channel while nothing is wrong, want at most 0.2", percent)
	}
}
