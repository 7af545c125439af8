package exercise

import (
	"fmt"
	"maps"
	"slices"
)

// FigureLine formats the figures of one run as a line of Go's benchmark output, which
// `make figures` records. The name and the units are those of values.csv.
func FigureLine(name string, figures map[string]float64) string {
	line := "Benchmark" + name + " 1"
	for _, unit := range slices.Sorted(maps.Keys(figures)) {
		line += fmt.Sprintf(" %g %s", figures[unit], unit)
	}
	return line
}

// Figures returns the figures that every row of the exercise has, by their units.
func (r Result) Figures() map[string]float64 {
	figures := map[string]float64{
		"delivered-%": 100 * float64(r.Text.Arrived()) / float64(len(r.Text)),
		"text-s":      r.Text.Percentile(95).Seconds(),
		"flash-s":     r.Flash.Percentile(95).Seconds(),
		"position-s":  r.PositionAge.Percentile(95).Seconds(),
		"air-%":       r.AirPercent,
	}
	if photo := r.Photo.Percentile(100); photo > 0 && photo != Never {
		figures["photo-s"] = photo.Seconds()
	}
	return figures
}

// Figures returns the figures of a whole turnover, by their units.
func (r TurnoverResult) Figures() map[string]float64 {
	flash := func(e Event, percentile int) float64 { return r.Flash[e].Percentile(percentile).Seconds() }
	return map[string]float64{
		"settling-min":        r.Settling.Minutes(),
		"first-s":             flash(FirstMessage, 100),
		"receipt-s":           r.LastReceipt.Seconds(),
		"join-s":              flash(Join, 100),
		"revocation-s":        flash(Revocation, 100),
		"revocation-median-s": flash(Revocation, 50),
		"lost-s":              flash(LostNode, 100),
		"lost-median-s":       flash(LostNode, 50),
		"renewal-s":           flash(Renewal, 100),
		"revocation-kB":       float64(r.RevocationBytes) / 1000,
		"teams-air-%":         r.TeamAir,
		"far-position-s":      r.FarAge.Percentile(95).Seconds(),
	}
}
