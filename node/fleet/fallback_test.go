package fleet

import (
	"testing"
	"time"

	"outrider/node/fleet/note"
)

func TestWhoNeedsTheWholeProgram(t *testing.T) {
	pack := note.Order{Number: 7, Made: 1e9, Version: "2.0.0", Deltas: []note.Delta{
		{From: "1.1.0", File: note.Program{Arch: "arm64"}}, {From: "1.0.0", File: note.Program{Arch: "amd64"}},
	}}
	for name, c := range map[string]struct {
		change func(*note.Report)
		age    time.Duration
		want   bool
	}{
		"has a delta":                {func(*note.Report) {}, firstReportWait, false},
		"runs another version":       {func(r *note.Report) { r.Version = "1.0.0" }, 0, true},
		"runs release 3":             {func(r *note.Report) { r.AppliesDeltas = false }, 0, true},
		"its delta failed":           {func(r *note.Report) { r.NeedsWhole = 7 }, 0, true},
		"an earlier delta failed":    {func(r *note.Report) { r.NeedsWhole = 6 }, 0, false},
		"is up to date":              {func(r *note.Report) { r.Version = "2.0.0" }, 0, false},
		"has another architecture":   {func(r *note.Report) { r.Arch, r.NeedsWhole = "arm", 7 }, 0, false},
		"has not reported yet":       {func(r *note.Report) { *r = note.Report{} }, time.Minute, false},
		"has not reported in time":   {func(r *note.Report) { *r = note.Report{} }, firstReportWait, true},
		"unreported, clock set back": {func(r *note.Report) { *r = note.Report{} }, -firstReportWait, true},
	} {
		r := note.Report{Number: 1, Arch: "arm64", Version: "1.1.0", AppliesDeltas: true}
		c.change(&r)
		if got := needsWhole(r, pack, "arm64", time.Unix(pack.Made, 0).Add(c.age)); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
