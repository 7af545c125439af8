package mesh

import (
	"maps"
	"slices"

	"outrider/mesh/cla"
)

// One neighbour at a time is asked for a bundle, or for a run of leaves. When it
// does not deliver, the next has its turn.

// An asking is an id that a neighbour was asked for.
type asking struct {
	link   LinkID
	at     Time
	others uint64 // bits of the links whose offer was declined meanwhile: they do not offer again
}

// ask notes that a neighbour is asked for an id, unless another is already.
func (rc *reconciler) ask(l *link, short uint64) bool {
	a, ok := rc.asked[short]
	if ok {
		other := rc.links.get(a.link)
		if other != nil && (other == l || rc.env.now.Sub(a.at) < patience(other.info.Class)) {
			if other != l {
				a.others |= l.bit
				rc.asked[short] = a
				rc.links.expect(other)
			}
			return false
		}
		if other != nil {
			rc.on(other).asked--
		}
	} else if len(rc.asked) >= maxAsked {
		return false
	}
	rc.asked[short] = asking{l.id, rc.env.now, a.others &^ l.bit}
	rc.on(l).asked++
	return true
}

func (rc *reconciler) unasked(short uint64) {
	if a, ok := rc.asked[short]; ok {
		delete(rc.asked, short)
		if l := rc.links.get(a.link); l != nil {
			rc.on(l).asked--
			l.dirty = true
		}
	}
}

// unaskLate gives up what did not come in ample time: its neighbour may have dropped
// it since.
func (rc *reconciler) unaskLate() {
	if rc.env.now < rc.askedAt {
		return
	}
	rc.askedAt = rc.env.now.Add(patience(cla.LAN) / 4)
	for _, short := range slices.Sorted(maps.Keys(rc.asked)) {
		a := rc.asked[short]
		switch l := rc.links.get(a.link); {
		case l == nil:
		case rc.env.now.Sub(a.at) >= patience(l.info.Class):
			rc.askNext(short)
			rc.on(l).sprayUpto = 0 // not all was dealt with: it is offered again in the next contact
		case a.others != 0:
			rc.links.expect(l)
		}
	}
}

// askNext gives up on who was asked for an id, and turns to another who has offered it.
func (rc *reconciler) askNext(short uint64) {
	others := rc.asked[short].others
	rc.unasked(short)
	for l := range rc.links.ready() {
		if others&l.bit != 0 && l.agrees() && !rc.links.avoided(l.peer, short) {
			rc.asked[short] = asking{l.id, rc.env.now, others &^ l.bit}
			rc.on(l).asked++
			l.send(wantFrame{Shorts: []uint64{short}})
			rc.links.expect(l)
			return
		}
	}
}

// expect has somebody look later whether a neighbour has delivered.
func (t *linkTable) expect(l *link) {
	t.overdue = min(t.overdue, t.env.now.Add(patience(l.info.Class)/4))
}

// betterSource reports whether leaves that are missing can be had from a neighbour that
// has kept this node waiting less often than l.
func (fs *blobTable) betterSource(l *link, st *blobState) bool {
	return fs.on(l).stalls > 0 && fs.links.any(func(other *link) bool {
		if !other.ready || fs.on(other).stalls >= fs.on(l).stalls {
			return false
		}
		there := fs.on(other).have[st.desc.Root]
		for i := st.have.NextMissing(0); there != nil && i < st.have.Len(); i = st.have.NextMissing(i + 1) {
			if there.Has(i) {
				return true
			}
		}
		return false
	})
}

// pullAnew lets all links look for leaves that nobody is asked for.
func (fs *blobTable) pullAnew() {
	for l := range fs.links.all() {
		if len(fs.on(l).have) > 0 {
			l.dirty = true
		}
	}
}

// answered notes that a bundle or its purge record came.
func (rc *reconciler) answered(id [16]byte) {
	rc.unasked(rc.env.cfg.Salt.Short(id, false))
	rc.unasked(rc.env.cfg.Salt.Short(id, true))
	rc.answeredBefore(id)
}

// receivedGone notes what a neighbour cannot deliver after all.
func (rc *reconciler) receivedGone(l *link, f goneFrame) {
	for _, short := range f.Shorts {
		if a, ok := rc.asked[short]; ok && a.link == l.id {
			rc.links.avoid(l.peer, short)
			rc.askNext(short)
		}
	}
}
