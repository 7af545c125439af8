package link

import (
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// density caches routing.Sparse, which takes a pass over all peers.
type density struct {
	sparse bool
	until  step.Time // a minute on, or until a link begins or ends
}

// CarriesSpare reports whether spare copies may cross a link: it is fast, no call needs it,
// and this node's contacts are sparse.
func (t *Table) CarriesSpare(l *Link) bool {
	return l.Supports(frame.FeatureSpare) && l.Info.Class != cla.Radio && l.rate.bytesPerSecond >= routing.SpareRate &&
		t.env.Now >= l.yield.until && t.sparse() && !t.AnyOnChannel()
}

func (t *Table) sparse() bool {
	if t.env.Now < t.density.until {
		return t.density.sparse
	}
	now := t.env.Now.Secs()
	var linked, away, around int
	for _, p := range t.Others() {
		around += int(p.Together.Lead(now))
		if p.Links > 0 {
			linked++
		} else if p.Together.Recent(now) {
			away++
		}
	}
	t.density = density{routing.Sparse(linked, away, around), t.env.Now.Add(time.Minute)}
	return t.density.sparse
}

// Acquainted reports whether a recent neighbour that is now away serves the tag with this hash.
func (t *Table) Acquainted(hash uint32) bool {
	for _, p := range t.Others() {
		if p.Links == 0 && !p.AllTags && p.Serves(hash) && p.Together.Recent(t.env.Now.Secs()) {
			return true
		}
	}
	return false
}
