// Package watch holds the tags that a node delivers locally, and exchanges their hashes with neighbours.
package watch

import (
	"maps"
	"slices"

	"outrider/mesh/identity"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
)

// The ways in which a tag is watched, as bits.
const (
	advertised = 1 // advertised to neighbours
	quietly    = 2 // not advertised
	forArchive = 4 // of an archive user: kept although purged
)

// A List holds the tags that this node delivers, and what each neighbour knows of them.
type List struct {
	env   *step.Env
	links *link.Table
	idx   *index.Index

	modes   map[identity.Tag]uint8
	hashes  []uint32 // the advertised hashes, ascending
	all     bool     // neighbours are asked for everything
	archive bool     // some tags are an archive user's
	version uint64   // of the advertisement; 0 if there never was one
	begun   bool     // a tag has been watched
	perLink [link.Max]*linkState
}

// linkState is what was advertised on one link.
type linkState struct {
	hashes  []uint32
	version uint64
	mayKeep bool // the neighbour offered something that the archive here may turn out to lack
}

// New returns a list without tags.
func New(e *step.Env, links *link.Table, idx *index.Index) *List {
	w := &List{env: e, links: links, idx: idx, modes: map[identity.Tag]uint8{}}
	if e.Config.ReadsAll {
		w.all, w.version = true, 1
	}
	return w
}

func (w *List) on(l *link.Link) *linkState { return w.perLink[l.Slot] }

// Update adds and removes tags, and reports whether the first tag ever was added.
// Neighbours learn of the change at the next Advertise.
func (w *List) Update(add, remove []identity.Tag, quiet bool) (first bool) {
	mode := uint8(advertised)
	if quiet {
		mode = quietly
	}
	for _, t := range remove {
		w.modes[t] &^= mode | forArchive
		if w.modes[t] == 0 {
			delete(w.modes, t)
		}
	}
	for _, t := range add {
		w.modes[t] |= mode
	}
	first = !w.begun && len(add) > 0
	w.begun = w.begun || first
	return first
}

// Watched reports whether bundles with a tag are delivered here.
func (w *List) Watched(t identity.Tag) bool { return w.modes[t] != 0 }

// Public reports whether neighbours may know that a tag is delivered here.
func (w *List) Public(t identity.Tag) bool { return w.modes[t]&advertised != 0 }

// Tags returns all watched tags, in no order.
func (w *List) Tags() []identity.Tag { return slices.Collect(maps.Keys(w.modes)) }

// Hash returns a tag as it is advertised: the upper half of its SipHash-2-4 under the
// network's salt.
func (w *List) Hash(t identity.Tag) uint32 { return uint32(w.env.Config.Salt.Hash(t[:]) >> 32) }
