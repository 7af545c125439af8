package mesh

import (
	"maps"
	"slices"

	"outrider/mesh/cla"
)

// A bundle is requested from one neighbour at a time. If it does not deliver, the request
// moves to another that has offered the bundle.

// A asking records which neighbour was asked for an id.
type asking struct {
	link   LinkID
	at     Time
	others uint64 // bits of the links whose offer was declined meanwhile: they do not offer again
}

// claim assigns the request for an id to a link, and reports whether to send it. It does not
// while an earlier request is open.
func (rc *reconciler) claim(l *link, short uint64) bool {
	a, ok := rc.requests[short]
	if ok {
		other := rc.links.get(a.link)
		if other != nil && (other == l || rc.env.now.Sub(a.at) < patience(other.info.Class)) {
			if other != l {
				a.others |= l.bit
				rc.requests[short] = a
				rc.links.expectReply(other)
			}
			return false
		}
		if other != nil {
			rc.on(other).requests--
		}
	} else if len(rc.requests) >= maxAsked {
		return false
	}
	rc.requests[short] = asking{l.id, rc.env.now, a.others &^ l.bit}
	rc.on(l).requests++
	return true
}

func (rc *reconciler) closeRequest(short uint64) {
	if a, ok := rc.requests[short]; ok {
		delete(rc.requests, short)
		if l := rc.links.get(a.link); l != nil {
			rc.on(l).requests--
			l.dirty = true
		}
	}
}

// reassignLate moves requests that have timed out, since the neighbour may have dropped the
// bundle.
func (rc *reconciler) reassignLate() {
	if rc.env.now < rc.scanAt {
		return
	}
	rc.scanAt = rc.env.now.Add(patience(cla.LAN) / 4)
	for _, short := range slices.Sorted(maps.Keys(rc.requests)) {
		a := rc.requests[short]
		switch l := rc.links.get(a.link); {
		case l == nil:
		case rc.env.now.Sub(a.at) >= patience(l.info.Class):
			rc.reassign(short)
			rc.on(l).sprayUpto = 0 // not all was dealt with: it is offered again in the next contact
		case a.others != 0:
			rc.links.expectReply(l)
		}
	}
}

// reassign moves a request to the next neighbour that has offered the id.
func (rc *reconciler) reassign(short uint64) {
	others := rc.requests[short].others
	rc.closeRequest(short)
	for l := range rc.links.ready() {
		if others&l.bit != 0 && l.sameGeneration() && !rc.links.avoided(l.peer, short) {
			rc.requests[short] = asking{l.id, rc.env.now, others &^ l.bit}
			rc.on(l).requests++
			l.send(wantFrame{Shorts: []uint64{short}})
			rc.links.expectReply(l)
			return
		}
	}
}

// expectReply schedules a timeout check for a request sent on l. Bundles and files share the
// timer.
func (t *linkTable) expectReply(l *link) {
	t.overdue = min(t.overdue, t.env.now.Add(patience(l.info.Class)/4))
}

// betterSource reports whether a neighbour with fewer timeouts than l has missing leaves.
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

// retryAll makes every link look for leaves to request at the end of this step.
func (fs *blobTable) retryAll() {
	for l := range fs.links.all() {
		if len(fs.on(l).have) > 0 {
			l.dirty = true
		}
	}
}

// arrived closes the requests for a bundle and its purge record.
func (rc *reconciler) arrived(id [16]byte) {
	rc.closeRequest(rc.env.config.Salt.Short(id, false))
	rc.closeRequest(rc.env.config.Salt.Short(id, true))
	rc.closeFormerRequests(id)
}

// receivedGone notes what a neighbour cannot deliver after all.
func (rc *reconciler) receivedGone(l *link, f goneFrame) {
	for _, short := range f.Shorts {
		if a, ok := rc.requests[short]; ok && a.link == l.id {
			rc.links.avoid(l.peer, short)
			rc.reassign(short)
		}
	}
}
