package squad

import (
	"fmt"
	"slices"
	"testing"

	"outrider/mesh/sim/air"
)

func play(tb testing.TB, c Config) Report {
	tb.Helper()
	r, err := Play(tb.Context(), c)
	if err != nil {
		tb.Fatal(err)
	}
	return r
}

func TestEveryTextArrivesDespiteLossAndHiddenStations(t *testing.T) {
	for _, direct := range []bool{false, true} {
		c := Default()
		c.Preset, c.Hops, c.LossPercent, c.Hours, c.Direct = "short-fast", 3, 20, 2, direct
		r := play(t, c)
		if o := r.Outrider; o.Delivered != o.Expected || o.DutyPercent > 5 || r.Flooding.Delivered == o.Expected {
			t.Errorf("%+v", r)
		}
		if again := play(t, c); again != r {
			t.Errorf("the same seed gave %+v, then %+v", r, again)
		}
	}
}

func TestOverloadKeepsTheDutyCycle(t *testing.T) {
	c := Default()
	c.Region, c.TextsPerHour, c.Hours = "ua868", 300, 1
	if r := play(t, c); r.Outrider.DutyPercent > 0.5 || r.Flooding.DutyPercent > 1.1 || r.Outrider.Delivered == 0 {
		t.Errorf("%+v", r)
	}
}

// The comparison is fair only if flooding wastes nothing on a clear channel.
func TestFloodingSendsNoMoreThanItMust(t *testing.T) {
	for _, want := range []struct {
		nodes, hops int
		direct      bool
		frames      int
	}{
		{8, 1, false, 2}, // one repeat stops the others
		{5, 4, false, 5},
		{2, 1, true, 2}, // the text and its acknowledgement
	} {
		c := Config{Nodes: want.nodes, Hops: want.hops, Direct: want.direct, TextsPerHour: 1, TextBytes: 100, Hours: 1, Seed: 1}
		w := newWorld(c, air.LongFast, air.Region{DutyPercent: 10})
		if !c.Direct {
			w.texts[0].from = 0 // in the middle of a line, the repeats from both sides would collide
		}
		if o := w.play(t.Context(), newFlooders); o.Delivered != o.Expected || len(w.Frames()) != want.frames {
			t.Errorf("%+v: %d frames, %+v", want, len(w.Frames()), o)
		}
	}
}

// BenchmarkSquad reports what `outrider sim radio` does for a squad of eight, as the median of
// the seeds from 1 to 5.
func BenchmarkSquad(b *testing.B) {
	for _, row := range []struct {
		preset      string
		hops, texts int
	}{
		{"long-fast", 1, 60}, {"long-fast", 1, 240}, {"long-fast", 1, 480},
		{"long-fast", 3, 60}, {"long-fast", 3, 120}, {"long-fast", 3, 150},
		{"short-fast", 1, 60}, {"short-fast", 1, 1200}, {"short-fast", 3, 240},
	} {
		b.Run(fmt.Sprintf("preset=%s/hops=%d/texts=%d", row.preset, row.hops, row.texts), func(b *testing.B) {
			c := Default()
			c.Preset, c.Hops, c.TextsPerHour = row.preset, row.hops, row.texts
			for b.Loop() {
				values := map[string][]float64{}
				for c.Seed = 1; c.Seed <= 5; c.Seed++ {
					r := play(b, c)
					for prefix, o := range map[string]Outcome{"": r.Outrider, "flood-": r.Flooding} {
						for unit, v := range map[string]float64{
							"texts/h": o.CompletePerHour, "delivered-%": o.DeliveredPercent, "p50-s": o.P50S, "p95-s": o.P95S, "air-%": o.AirPercent,
						} {
							values[prefix+unit] = append(values[prefix+unit], v)
						}
					}
				}
				for unit, list := range values {
					slices.Sort(list)
					b.ReportMetric(list[len(list)/2], unit)
				}
			}
		})
	}
}
