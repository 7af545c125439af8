package index

import (
	"slices"

	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

const (
	keptSymbols = 4096 // symbols kept up to date for each large scope: 96 KiB
	maxChanges  = 4096 // changes that a snapshot tolerates
)

// sets holds the reconciled scopes. The sketches are in step with the index:
// an entry is in its scope's sketch while FlagInSet is on.
type sets struct {
	sketch [routing.Scopes]*reconcile.Sketch
	open   [routing.Scopes][]*Snapshot
}

// A Snapshot lets one reconciliation see a set as it was when it began.
type Snapshot struct {
	scope  routing.Scope
	Count  uint64
	since  []reconcile.Change
	Broken bool // too many changes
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
			snap.Broken, snap.since = true, nil
		}
		if !snap.Broken {
			snap.since = append(snap.since, reconcile.Change{Short: short, Delta: delta})
		}
	}
}

// Prints returns the fingerprint of each scope's set.
func (x *Index) Prints() (p [routing.Scopes]reconcile.Fingerprint) {
	for i := range p {
		p[i] = x.sets.sketch[i].Fingerprint()
	}
	return p
}

// CurrentRoot returns the hash of all sets. Two nodes with equal roots are in sync.
func (x *Index) CurrentRoot() [16]byte {
	if x.rootStale {
		p := x.Prints()
		x.root, x.rootStale = reconcile.Root(p[:]...), false
	}
	return x.root
}

// RootChanged reports whether a set has changed since the root was last computed.
func (x *Index) RootChanged() bool { return x.rootStale }

// InvalidateRoot has the root computed and compared again.
func (x *Index) InvalidateRoot() { x.rootStale = true }

// Snapshot freezes a view of a scope's set. The caller must release it.
func (x *Index) Snapshot(scope routing.Scope) *Snapshot {
	n := &Snapshot{scope: scope, Count: x.sets.sketch[scope].Fingerprint().Count}
	x.sets.open[scope] = append(x.sets.open[scope], n)
	return n
}

// Release ends a snapshot, which may be nil. After the last one the sketch shrinks again.
func (x *Index) Release(n *Snapshot) {
	if n == nil {
		return
	}
	open := slices.DeleteFunc(x.sets.open[n.scope], func(other *Snapshot) bool { return other == n })
	x.sets.open[n.scope] = open
	if len(open) == 0 {
		x.sets.sketch[n.scope].Shrink()
	}
}

// AddPending adds the bundles that are being written to snapshots, so that they are not sent
// again. If a write fails, a later reconciliation finds the gap.
func (x *Index) AddPending(snaps *[routing.Scopes]*Snapshot) {
	if x.writing == 0 {
		return
	}
	for _, e := range x.All() {
		if e.State != Pending || e.Is(FlagDirect) {
			continue
		}
		if scope := x.Scope(e); scope < routing.Scopes && snaps[scope] != nil {
			n := snaps[scope]
			n.Count++
			n.since = append(n.since, reconcile.Change{Short: x.ShortInSet(e), Delta: -1})
		}
	}
}

// Symbols returns [from, to) of a snapshot, growing the sketch as needed.
func (x *Index) Symbols(n *Snapshot, from, to int) []reconcile.Symbol {
	sk := x.sets.sketch[n.scope]
	if to > sk.Len() {
		sk.Grow(min(max(to, 2*sk.Len()), reconcile.MaxSymbols), x.members(n.scope))
	}
	return sk.Range(from, to, n.since)
}

// Sums returns the power sums of all scopes together, including bundles that are being written.
func (x *Index) Sums() (all reconcile.Sums) {
	for _, sk := range x.sets.sketch {
		one := sk.Sums()
		all.Add(&one)
	}
	if x.writing == 0 {
		return all
	}
	for _, e := range x.All() {
		if e.State == Pending && !e.Is(FlagDirect) && x.Scope(e) < routing.Scopes {
			all.Toggle(x.ShortInSet(e))
		}
	}
	return all
}

// AddToSet adds an entry to its scope's set, unless it is sprayed or in direct delivery.
func (x *Index) AddToSet(slot uint32) {
	e := x.Entry(slot)
	scope := x.Scope(e)
	if scope >= routing.Scopes || e.Is(FlagInSet|FlagDirect) {
		return
	}
	e.Set(FlagInSet, true)
	x.sets.change(scope, x.ShortInSet(e), 1)
	x.rootStale = true
}

// RemoveFromSet removes an entry from its set. Call it before any change to the entry's short
// id or scope.
func (x *Index) RemoveFromSet(slot uint32) {
	e := x.Entry(slot)
	if !e.Is(FlagInSet) {
		return
	}
	e.Set(FlagInSet, false)
	x.sets.change(x.Scope(e), x.ShortInSet(e), -1)
	x.rootStale = true
}
