package mesh

import (
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

// submitted takes a bundle made on this node.
func (cu *custodian) submitted(a *arrival) {
	a.peer = cu.links.peer(0)
	if err := cu.acceptable(a); err != nil {
		cu.env.free(a.token)
		cu.env.emit(Reply{a.req, err})
		return
	}
	if cu.idx.scope(&entry{header: a.head.Header.Precedence, kind: kindByte(a.head.Header.Kind), size: uint32(a.head.Size)}) == routing.Spray {
		a.head.Hop.Budget = min(a.opts.Budget, bundle.MaxBudget)
		if a.head.Hop.Budget == 0 {
			a.head.Hop.Budget = cu.router.copies(uint64(a.head.Size))
		}
	}
	if a.head.Blob != nil {
		if a.head.Hop.Budget = 0; !cu.env.cfg.Opsec {
			a.head.Hop.Budget = cu.router.copies(a.head.Blob.Length)
		}
	}
	cu.proceed(a)
}

func (cu *custodian) acceptable(a *arrival) error {
	h := a.head
	switch {
	case h.Header.Kind != bundle.KindControl && h.Header.Lifetime > cu.env.lim.Ceiling:
		return ErrLifetime
	case h.Hop.Age >= cu.env.life(h.Header):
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

// consumedAsked marks bundles as handed over: they are not announced again.
func (cu *custodian) consumedAsked(req uint64, ids []bundle.ID) {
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
		cu.rejudge() // what waited for this object may be judged now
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

const (
	watchLoud    = 1 // told to neighbours
	watchQuiet   = 2 // watched only here
	watchArchive = 4 // of a compliance reader: kept although purged
)

// A served holds the tags that this node delivers, and what each neighbour knows of them.
type served struct {
	env   *env
	links *linkTable
	idx   *index

	modes   map[identity.Tag]uint8
	told    []uint32 // the advertised hashes, ascending
	all     bool     // neighbours are asked for everything
	archive bool     // some tags are an archive user's
	version uint64   // of the advertisement; 0 if there never was one
	begun   bool     // a tag has been watched
	perLink [maxLinks]*tagsLink
}

// newServed returns a list without tags.
func newServed(e *env, links *linkTable, idx *index) *served {
	w := &served{env: e, links: links, idx: idx, modes: map[identity.Tag]uint8{}}
	if e.cfg.ReadsAll {
		w.all, w.version = true, 1
	}
	return w
}

// watched reports whether bundles with a tag are delivered here.
func (w *served) watched(t identity.Tag) bool { return w.modes[t] != 0 }

// hash returns a tag as it is advertised: the upper half of its SipHash-2-4 under the
// network's salt.
func (w *served) hash(t identity.Tag) uint32 { return uint32(w.env.cfg.Salt.Hash(t[:]) >> 32) }

// watched changes the tags that are delivered here, and delivers what waited for them.
func (m *Machine) watched(in Watched) {
	if in.Archive {
		m.tags.watchedArchive(in.Add)
		m.custody.deliverKept()
		return
	}
	first := m.tags.update(in.Add, in.Remove, in.Quiet)
	m.custody.deliverTags(in.Add, first)
	if !in.Quiet && !m.env.cfg.Opsec {
		m.tags.retell()
	}
}

// retell works out what neighbours are to know of the served tags. A set too
// large to tell is told as "everything", which costs bytes and loses nothing.
func (w *served) retell() {
	var hashes []uint32
	for t, kind := range w.modes { // order does not matter: sorted below
		if kind&watchLoud != 0 {
			hashes = append(hashes, w.hash(t))
		}
	}
	slices.Sort(hashes)
	hashes = slices.Compact(hashes)
	all := w.env.cfg.ReadsAll || len(hashes) > reconcile.MaxRice
	if all {
		hashes = nil
	}
	if all == w.all && slices.Equal(hashes, w.told) {
		return
	}
	w.told, w.all = hashes, all
	w.version++
	for l := range w.links.ready() {
		w.tellTags(l)
	}
}

// tellTags sends what a neighbour does not know of the served tags.
func (w *served) tellTags(l *link) {
	ls := w.on(l)
	if ls.tagsVersion == w.version {
		return
	}
	add, remove := difference(ls.tagsTold, w.told)
	f := tagsFrame{All: w.all, Archive: w.archive, Add: add, Remove: remove}
	if ls.tagsVersion == 0 || len(add)+len(remove) > len(w.told) {
		f.Replace, f.Add, f.Remove = true, w.told, nil
	}
	ls.tagsTold, ls.tagsVersion = w.told, w.version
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

// receivedTags takes what a neighbour serves, and offers it what it reads.
func (w *served) receivedTags(l *link, f tagsFrame) {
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
