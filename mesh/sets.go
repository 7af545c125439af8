package mesh

import (
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

const (
	keptSymbols = 4096 // symbols kept up to date for each scope: 96 KiB
	maxChanges  = 4096 // changes that a snapshot tolerates
)

// sets holds the reconciled scopes. The sketches are in step with the index:
// an entry is in its scope's sketch while flagInSet is on.
type sets struct {
	sketch [routing.Scopes]*reconcile.Sketch
	open   [routing.Scopes][]*snapshot
}

// A snapshot lets one reconciliation see a set as it was when it began.
type snapshot struct {
	scope  routing.Scope
	count  uint64
	since  []reconcile.Change
	broken bool // too many changes
}

func newSets() sets {
	var s sets
	for i := range s.sketch {
		s.sketch[i] = reconcile.NewSketch(keptSymbols)
	}
	return s
}

func (s *sets) change(scope routing.Scope, short uint64, delta int8) {
	if delta > 0 {
		s.sketch[scope].Add(short)
	} else {
		s.sketch[scope].Remove(short)
	}
	for _, snap := range s.open[scope] {
		if len(snap.since) >= maxChanges {
			snap.broken, snap.since = true, nil
		}
		if !snap.broken {
			snap.since = append(snap.since, reconcile.Change{Short: short, Delta: delta})
		}
	}
}

// addPending adds the bundles that are being written to snapshots, so that they are not sent
// again. If a write fails, a later reconciliation finds the gap.
func (x *index) addPending(snaps *[routing.Scopes]*snapshot) {
	if x.writing == 0 {
		return
	}
	for _, e := range x.all() {
		if e.state != pending || e.is(flagBack) {
			continue
		}
		if scope := x.scope(e); scope < routing.Scopes && snaps[scope] != nil {
			n := snaps[scope]
			n.count++
			n.since = append(n.since, reconcile.Change{Short: x.setShort(e), Delta: -1})
		}
	}
}

// symbols returns [from, to) of a snapshot, growing the sketch as needed.
func (x *index) symbols(n *snapshot, from, to int) []reconcile.Symbol {
	sk := x.sets.sketch[n.scope]
	if to > sk.Len() {
		sk.Grow(min(max(to, 2*sk.Len()), reconcile.MaxSymbols), x.members(n.scope))
	}
	return sk.Range(from, to, n.since)
}

// addToSet adds an entry to its scope's set, unless it is sprayed or in direct delivery.
func (x *index) addToSet(slot uint32) {
	e := x.entry(slot)
	scope := x.scope(e)
	if scope >= routing.Scopes || e.is(flagInSet|flagBack) {
		return
	}
	e.set(flagInSet, true)
	x.sets.change(scope, x.setShort(e), 1)
	x.rootStale = true
}

// removeFromSet removes an entry from its set. Call it before any change to the entry's short
// id or scope.
func (x *index) removeFromSet(slot uint32) {
	e := x.entry(slot)
	if !e.is(flagInSet) {
		return
	}
	e.set(flagInSet, false)
	x.sets.change(x.scope(e), x.setShort(e), -1)
	x.rootStale = true
}
