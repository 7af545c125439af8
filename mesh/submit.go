package mesh

import (
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

// submit stores a bundle made on this node, and replies to its request.
func (cu *custodian) submit(a *arrival) {
	a.peer = cu.links.peer(0)
	if err := cu.acceptable(a); err != nil {
		cu.env.free(a.token)
		cu.env.emit(Reply{a.req, err})
		return
	}
	if cu.idx.scope(&entry{precedence: a.head.Header.Precedence, kind: kindByte(a.head.Header.Kind), size: uint32(a.head.Size)}) == routing.Spray {
		a.head.Hop.Budget = min(a.options.Budget, bundle.MaxBudget)
		if a.head.Hop.Budget == 0 {
			a.head.Hop.Budget = cu.router.budget(uint64(a.head.Size))
		}
	}
	if a.head.Blob != nil {
		if a.head.Hop.Budget = 0; !cu.env.config.Opsec {
			a.head.Hop.Budget = cu.router.budget(a.head.Blob.Length)
		}
	}
	cu.accept(a)
}

func (cu *custodian) acceptable(a *arrival) error {
	h := a.head
	switch {
	case h.Header.Kind != bundle.KindControl && h.Header.Lifetime > cu.env.limits.Ceiling:
		return ErrLifetime
	case h.Hop.Age >= cu.env.lifetime(h.Header):
		return ErrLifetime
	case cu.idx.collides(h.ID):
		cu.env.drop(DropCollision)
		return ErrExists
	}
	if slot := cu.idx.find(h.ID); slot != 0 && !cu.idx.entry(slot).wanted() {
		return ErrExists
	}
	return nil
}

// consume marks bundles as delivered, so that Arrived is not repeated.
func (cu *custodian) consume(req uint64, ids []bundle.ID) {
	var ops []Op
	var marked []ref
	control := false
	for _, id := range ids {
		slot := cu.idx.find(id)
		if slot == 0 {
			continue // purged or expired meanwhile: there is nothing to announce
		}
		e := cu.idx.entry(slot)
		control = control || e.kind == uint8(bundle.KindControl)
		// What was evicted stays wanted: the caller may have come too late to read it.
		if e.is(flagConsumed) || e.state != held && !(e.state == purged && e.is(flagKept)) {
			continue
		}
		e.set(flagConsumed, true)
		marked = append(marked, cu.idx.ref(slot))
		ops = append(ops, SetMeta{id, cu.meta(slot)})
	}
	if control {
		cu.retryDeferred() // what waited for this object may be judged now
	}
	if len(ops) == 0 {
		cu.env.emit(Reply{req, nil})
		return
	}
	cu.idx.commit(func(err error) {
		for _, r := range marked {
			if e := cu.idx.at(r); err != nil && e != nil {
				e.set(flagConsumed, false)
			}
		}
		cu.env.emit(Reply{req, err})
	}, ops...)
}

// The ways in which a tag is watched, as bits.
const (
	watchLoud    = 1 // advertised to neighbours
	watchQuiet   = 2 // not advertised
	watchArchive = 4 // of an archive user: kept although purged
)

// A served holds the tags that this node delivers, and what each neighbour knows of them.
type served struct {
	env   *env
	links *linkTable
	idx   *index

	modes   map[identity.Tag]uint8
	hashes  []uint32 // the advertised hashes, ascending
	all     bool     // neighbours are asked for everything
	archive bool     // some tags are an archive user's
	version uint64   // of the advertisement; 0 if there never was one
	begun   bool     // a tag has been watched
	perLink [maxLinks]*tagsLink
}

// newServed returns a list without tags.
func newServed(e *env, links *linkTable, idx *index) *served {
	w := &served{env: e, links: links, idx: idx, modes: map[identity.Tag]uint8{}}
	if e.config.ReadsAll {
		w.all, w.version = true, 1
	}
	return w
}

// watched reports whether bundles with a tag are delivered here.
func (w *served) watched(t identity.Tag) bool { return w.modes[t] != 0 }

// hash returns a tag as it is advertised: the upper half of its SipHash-2-4 under the
// network's salt.
func (w *served) hash(t identity.Tag) uint32 { return uint32(w.env.config.Salt.Hash(t[:]) >> 32) }

// watched changes the tags that are delivered here, and delivers what waited for them.
func (m *Machine) watched(in Watched) {
	if in.Archive {
		m.tags.addArchive(in.Add)
		m.custody.deliverKept()
		return
	}
	first := m.tags.update(in.Add, in.Remove, in.Quiet)
	m.custody.deliverTags(in.Add, first)
	if !in.Quiet && !m.env.config.Opsec {
		m.tags.advertise()
	}
}

// advertise recomputes the advertisement and sends any change to all neighbours. Too many tags
// are advertised as "everything", which costs bandwidth but loses nothing.
func (w *served) advertise() {
	var hashes []uint32
	for t, kind := range w.modes { // order does not matter: sorted below
		if kind&watchLoud != 0 {
			hashes = append(hashes, w.hash(t))
		}
	}
	slices.Sort(hashes)
	hashes = slices.Compact(hashes)
	all := w.env.config.ReadsAll || len(hashes) > reconcile.MaxRice
	if all {
		hashes = nil
	}
	if all == w.all && slices.Equal(hashes, w.hashes) {
		return
	}
	w.hashes, w.all = hashes, all
	w.version++
	for l := range w.links.ready() {
		w.advertiseTo(l)
	}
}

// advertiseTo brings one neighbour up to date.
func (w *served) advertiseTo(l *link) {
	ls := w.on(l)
	if ls.version == w.version {
		return
	}
	add, remove := difference(ls.hashes, w.hashes)
	f := tagsFrame{All: w.all, Archive: w.archive, Add: add, Remove: remove}
	if ls.version == 0 || len(add)+len(remove) > len(w.hashes) {
		f.Replace, f.Add, f.Remove = true, w.hashes, nil
	}
	ls.hashes, ls.version = w.hashes, w.version
	l.send(f)
}

// difference returns what is only in new and what is only in old, both of
// which are sorted.
func difference(old, new []uint32) (add, remove []uint32) {
	for len(old) > 0 || len(new) > 0 {
		switch {
		case len(old) == 0 || len(new) > 0 && new[0] < old[0]:
			add, new = append(add, new[0]), new[1:]
		case len(new) == 0 || old[0] < new[0]:
			remove, old = append(remove, old[0]), old[1:]
		default:
			old, new = old[1:], new[1:]
		}
	}
	return add, remove
}

// handleTags applies a neighbour's advertisement.
func (w *served) handleTags(l *link, f tagsFrame) {
	p := l.peer
	if f.Replace {
		p.tags = nil
	}
	merged := append(only(p.tags, f.Remove), f.Add...)
	slices.Sort(merged)
	merged = slices.Compact(merged)
	if p.allTags = f.All; len(merged) > reconcile.MaxRice {
		merged, p.allTags = nil, true
	}
	p.setTags(merged)
	p.archive = f.Archive
}

func only(set, without []uint32) []uint32 {
	_, keep := difference(set, without)
	return keep
}
