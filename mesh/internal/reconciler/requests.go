package reconciler

import (
	"maps"
	"slices"

	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
)

// A bundle is requested from one neighbour at a time. If it does not deliver, the request
// moves to another that has offered the bundle.

const (
	maxRequests = 65536 // open requests
	maxWanted   = 64    // refused bundles requested in one contact
)

// A request records which neighbour was asked for an id.
type request struct {
	link   step.LinkID
	at     step.Time
	others uint64 // bits of the links whose offer was declined meanwhile: they do not offer again
}

// claim assigns the request for an id to a link, and reports whether to send it. It does not
// while an earlier request is open.
func (rc *Reconciler) claim(l *link.Link, short uint64) bool {
	a, ok := rc.requests[short]
	if ok {
		other := rc.links.Get(a.link)
		if other != nil && (other == l || rc.env.Now.Sub(a.at) < other.Timing.Request) {
			if other != l {
				a.others |= l.Bit
				rc.requests[short] = a
				rc.links.ExpectReply(other)
			}
			return false
		}
		if other != nil {
			rc.on(other).requests--
		}
	} else if len(rc.requests) >= maxRequests {
		return false
	}
	rc.requests[short] = request{l.ID, rc.env.Now, a.others &^ l.Bit}
	rc.on(l).requests++
	return true
}

func (rc *Reconciler) closeRequest(short uint64) {
	if a, ok := rc.requests[short]; ok {
		delete(rc.requests, short)
		if l := rc.links.Get(a.link); l != nil {
			rc.on(l).requests--
			l.Dirty = true
		}
	}
}

// reassignAll moves a link's open requests to other neighbours.
func (rc *Reconciler) reassignAll(l *link.Link) {
	if rc.on(l).requests == 0 {
		return
	}
	for _, short := range slices.Sorted(maps.Keys(rc.requests)) {
		if rc.requests[short].link == l.ID {
			rc.reassign(short)
		}
	}
	rc.RecheckAll()
}

// reassignLate moves requests that have timed out, since the neighbour may have dropped the bundle.
func (rc *Reconciler) reassignLate() {
	if rc.env.Now < rc.scanAt {
		return
	}
	rc.scanAt = rc.env.Now.Add(link.MinRequest / 4)
	for _, short := range slices.Sorted(maps.Keys(rc.requests)) {
		a := rc.requests[short]
		switch l := rc.links.Get(a.link); {
		case l == nil:
		case rc.env.Now.Sub(a.at) >= l.Timing.Request:
			rc.reassign(short)
			rc.on(l).sprayUpto = 0 // not all was dealt with: it is offered again in the next contact
		case a.others != 0:
			rc.links.ExpectReply(l)
		}
	}
}

// reassign moves a request to the next neighbour that has offered the id.
func (rc *Reconciler) reassign(short uint64) {
	others := rc.requests[short].others
	rc.closeRequest(short)
	for l := range rc.links.Ready() {
		if others&l.Bit != 0 && l.SameGeneration() && !rc.links.Avoided(l.Peer, short) {
			rc.requests[short] = request{l.ID, rc.env.Now, others &^ l.Bit}
			rc.on(l).requests++
			l.Send(frame.Want{Shorts: []uint64{short}})
			rc.links.ExpectReply(l)
			return
		}
	}
}

// ExpireRequests checks all requests for timeouts now.
func (rc *Reconciler) ExpireRequests() {
	rc.scanAt = rc.env.Now
	rc.reassignLate()
}

// RequestAgain requests ids from the neighbours whose sets differ. It does not wait for a
// comparison, because fruitless ones have made both ends back off.
func (rc *Reconciler) RequestAgain(shorts []uint64) {
	for l := range rc.links.Ready() {
		if !l.SameGeneration() || rc.rootsEqual(l) {
			continue
		}
		l.Peer.ClearAvoided()
		want := slices.DeleteFunc(slices.Clone(shorts), func(short uint64) bool { return !rc.claim(l, short) })
		for part := range slices.Chunk(want, frame.MaxShorts) {
			l.Send(frame.Want{Shorts: part})
		}
	}
}

// RequestRefused requests refused bundles in the given order, as far as there is space now.
func (rc *Reconciler) RequestRefused(list []*index.Entry) {
	for l := range rc.links.Ready() {
		room := int64(rc.idx.FreeKiB()) << 10
		var f frame.Want
		for _, e := range list {
			short := rc.idx.Short(e.ID)
			if rc.on(l).wanted >= maxWanted || room < int64(e.Size)+index.RecordCost {
				break
			}
			if rc.links.Avoided(l.Peer, short) || !rc.claim(l, short) {
				continue
			}
			room -= int64(e.Size) + index.RecordCost
			rc.on(l).wanted++
			f.Shorts = append(f.Shorts, short)
		}
		if len(f.Shorts) > 0 {
			l.Send(f)
		}
	}
}

// Arrived closes the requests for a bundle and its purge record.
func (rc *Reconciler) Arrived(id [16]byte) {
	rc.closeRequest(rc.env.Config.Salt.Short(id, false))
	rc.closeRequest(rc.env.Config.Salt.Short(id, true))
	rc.closeFormerRequests(id)
}

// receivedGone notes what a neighbour cannot deliver after all.
func (rc *Reconciler) receivedGone(l *link.Link, f frame.Gone) {
	for _, short := range f.Shorts {
		if a, ok := rc.requests[short]; ok && a.link == l.ID {
			rc.links.AvoidUntilOffered(l.Peer, short)
			rc.reassign(short)
		}
	}
}
