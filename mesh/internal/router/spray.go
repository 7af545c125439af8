package router

import (
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

const (
	spreadGap = 100 * time.Millisecond // between two scans of the carried bundles
	pathTrust = 10 * time.Minute       // for which a replica waits for a claimed recipient or path
)

// Budget returns the initial replica budget for a payload of the given size.
func (rt *Router) Budget(size uint64) uint8 {
	around := 0
	for _, p := range rt.links.Others() {
		around += int(p.Together.Lead(rt.env.Now.Secs()))
	}
	if routing.Lonely(rt.links.NumReady(), around) {
		return routing.LonelyCopies(int(min(size, 1<<30)))
	}
	return routing.Copies(int(min(size, 1<<30)))
}

// spray offers a large bundle to each neighbour that may get a replica, and starts looking for
// its recipient.
func (rt *Router) spray(slot uint32) {
	e := rt.idx.Entry(slot)
	rt.querySoon() // first: copies wait for it
	for l := range rt.links.Ready() {
		if e.Has&l.Bit != 0 {
			continue
		}
		st := rt.Standing(l, e)
		if _, _, ok := routing.Split(e.Budget, st); !ok {
			continue
		}
		if st.Reads && e.Served() >= bundle.Immediate {
			rt.outbox.Push(l, slot)
		} else {
			rt.outbox.Offer(l, slot)
		}
	}
}

// await schedules an offer of waiting replicas that earlier offers do not cancel.
func (q *queryTable) await(at step.Time) {
	q.answersDue = max(q.answersDue, at)
	q.spread = min(q.spread, at)
}

// hasReplicas reports whether this node has replicas of a bundle to give away.
func (rt *Router) hasReplicas(e *index.Entry) bool { return e.Budget > 0 && rt.isRouted(e) }

// isRouted reports whether a bundle, or its file, goes to selected neighbours only.
func (rt *Router) isRouted(e *index.Entry) bool {
	return e.State == index.Held && !e.Is(index.FlagDirect) && !rt.env.Config.Opsec &&
		(rt.idx.Scope(e) == routing.Spray || e.Kind == uint8(bundle.KindBlob))
}

// spraySoon schedules an offer of the waiting replicas.
func (rt *Router) spraySoon() {
	q := &rt.queries
	q.spread = min(q.spread, max(rt.env.Now, q.spreadAt.Add(spreadGap)))
}

// sprayAll offers each neighbour the replicas that it may get now.
func (rt *Router) sprayAll() {
	q := &rt.queries
	q.spread, q.spreadAt = step.Never, rt.env.Now
	if rt.env.Now < q.answersDue {
		q.spread = q.answersDue
	}
	for l := range rt.links.All() {
		rt.outbox.OfferRouted(l)
	}
	rt.inviteAll()
}

// Standing rates a neighbour as the next holder of a replica.
func (rt *Router) Standing(l *link.Link, e *index.Entry) routing.Standing {
	hash := rt.tags.Hash(e.Tag)
	s := routing.Standing{Reads: l.Peer.Serves(hash), OnPath: rt.queries.nextHop(rt.env.Now, e) == l.ID, Stuck: rt.freeCopy(l, e)}
	s.Spare = rt.takesSpare(l, e)
	if s.Reads || s.OnPath {
		return s
	}
	if e.Budget == 0 {
		s.Wait = s.Spare && rt.inReach(e)
		return s
	}
	if !l.Supports(frame.FeatureRoute) {
		return s // as between nodes of release 1: to whoever is met
	}
	s.Alone = rt.isOnlyCopy(e)
	s.With = l.Peer.Together.Lead(rt.env.Now.Secs())
	// Costly fields are computed only if they can change the outcome.
	s.Peer = rt.on(l).leads[hash]
	if s.Peer > 0 {
		s.Own = rt.leadTo(hash)
	}
	if _, _, ok := routing.Split(e.Budget, s); ok {
		s.Wait = rt.shouldWait(e)
	}
	return s
}

// takesSpare reports whether a neighbour may be sent a spare copy. Those of files are fetched
// by the node that wants one.
func (rt *Router) takesSpare(l *link.Link, e *index.Entry) bool {
	return l.PeerSupports(frame.FeatureSpareRoom) && e.Has&l.Bit == 0 && rt.idx.Scope(e) == routing.Spray &&
		e.WorthSpare(rt.env.Now) && rt.links.CarriesSpare(l)
}

// isOnlyCopy reports whether no other node has a copy of this node's bundle. For a file only
// the leaves count.
func (rt *Router) isOnlyCopy(e *index.Entry) bool {
	if !e.Is(index.FlagOwn) || e.Kind != uint8(bundle.KindBlob) {
		return e.Is(index.FlagOwn) && e.Replicas == 0
	}
	d := rt.files.Descriptor(rt.idx.Find(e.ID))
	return d != nil && e.Budget >= rt.FileBudget(d)
}

// shouldWait reports whether a replica should wait for a pending query, or for a neighbour
// that claims to be its recipient or on the path. A false claim delays it by pathTrust at most.
func (rt *Router) shouldWait(e *index.Entry) bool {
	q := &rt.queries
	switch {
	case q.askedLately(rt.env.Now, flowOf(e)):
		if rt.env.Now < q.asked[flowOf(e)].at.Add(rt.queryWait()) {
			return true
		}
	case q.nextHop(rt.env.Now, e) == 0 && q.next <= rt.env.Now.Add(queryDelay):
		return true
	}
	return rt.inReach(e)
}

// inReach reports whether a neighbour's claim to be the recipient, or on the path, is still trusted.
func (rt *Router) inReach(e *index.Entry) bool {
	return rt.env.Now.Secs()-e.Stored < uint32(pathTrust/time.Second) && (rt.queries.nextHop(rt.env.Now, e) != 0 || rt.neighbourIsRecipient(e))
}

// stuck reports whether a bundle fails to reach a reachable recipient.
func (rt *Router) stuck(e *index.Entry) bool {
	return notedWithin(rt.queries.stuck, targetOf(e), rt.env.Now, stuckLife)
}

func (rt *Router) neighbourIsRecipient(e *index.Entry) bool {
	hash := rt.tags.Hash(e.Tag)
	for l := range rt.links.Ready() {
		// A node that takes everything may be a gateway without a recipient, and the bundle's
		// source serves the tag as its author.
		if !l.Peer.AllTags && (e.Ingress == 0 || l.Peer.Index != e.Ingress) && l.Peer.Serves(hash) && !rt.isAuthor(l.Peer, hash) {
			return true
		}
	}
	return false
}
