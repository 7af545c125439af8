package mesh

import (
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/routing"
)

const (
	spreadGap = 100 * time.Millisecond // between two scans of the carried bundles
	pathTrust = 10 * time.Minute       // for which a replica waits for a claimed recipient or path
)

// budget returns the initial replica budget for a payload of the given size.
func (rt *router) budget(size uint64) uint8 {
	around := 0
	for _, p := range rt.links.others() {
		around += int(p.together.Lead(rt.env.now.secs()))
	}
	if routing.Lonely(rt.links.numReady(), around) {
		return routing.LonelyCopies(int(min(size, 1<<30)))
	}
	return routing.Copies(int(min(size, 1<<30)))
}

// addReplicas raises the replica budget, saturating at 255.
func (e *entry) addReplicas(n uint8) { e.budget += min(n, ^e.budget) }

// spray offers a large bundle to each neighbour that may get a replica, and starts looking for
// its recipient.
func (rt *router) spray(slot uint32) {
	e := rt.idx.entry(slot)
	rt.querySoon() // first: copies wait for it
	for l := range rt.links.ready() {
		if e.has&l.bit != 0 {
			continue
		}
		st := rt.standing(l, e)
		if _, _, ok := routing.Split(e.budget, st); !ok {
			continue
		}
		if st.Reads && e.served() >= bundle.Immediate {
			rt.outbox.push(l, slot)
		} else {
			rt.outbox.offer(l, slot)
		}
	}
}

// reserve lowers a bundle's budget on disk before a replica is sent. A crash can then lose a
// replica, but never add one or lose the bundle.
func (tr *transfers) reserve(l *link, o *outgoing, e *entry) {
	ls := tr.on(l)
	give, keep, ok := routing.Split(e.budget, tr.router.standing(l, e))
	if !ok {
		return
	}
	o.give = give
	e.has |= l.bit // it may be picked once more before it goes
	if keep == e.budget {
		ls.reserved[o.level] = append(ls.reserved[o.level], o) // it costs no replica
		return
	}
	e.budget = keep
	o.spray = true
	ls.reserving++
	tr.idx.commit(func(err error) { tr.reserved(l, o, err) }, SetMeta{e.id, tr.idx.meta(o.at.slot)})
}

func (tr *transfers) reserved(l *link, o *outgoing, err error) {
	if tr.links.get(l.id) != l { // the link has ended, and its slot may be in use again
		tr.refund(o)
		return
	}
	tr.on(l).reserving--
	l.dirty = true
	if err != nil {
		if e := tr.idx.at(o.at); e != nil {
			e.has &^= l.bit
		}
		tr.refund(o)
		return
	}
	tr.on(l).reserved[o.level] = append(tr.on(l).reserved[o.level], o)
}

// refund puts back a replica that did not reach the neighbour.
func (tr *transfers) refund(o *outgoing) {
	e := tr.idx.at(o.at)
	if !o.spray || e == nil || e.state != held {
		return
	}
	o.spray = false
	e.addReplicas(o.give)
	tr.idx.commit(func(error) {}, SetMeta{e.id, tr.idx.meta(o.at.slot)})
}

// await schedules an offer of waiting replicas that earlier offers do not cancel.
func (q *queryTable) await(at Time) {
	q.waits = max(q.waits, at)
	q.spread = min(q.spread, at)
}

// hasReplicas reports whether this node has replicas of a bundle to give away.
func (rt *router) hasReplicas(e *entry) bool { return e.budget > 0 && rt.isRouted(e) }

// isRouted reports whether a bundle, or its file, goes to selected neighbours only.
func (rt *router) isRouted(e *entry) bool {
	return e.state == held && !e.is(flagBack) && !rt.env.config.Opsec && (rt.idx.scope(e) == routing.Spray || e.kind == uint8(bundle.KindBlob))
}

// spraySoon schedules an offer of the waiting replicas.
func (rt *router) spraySoon() {
	q := &rt.queries
	q.spread = min(q.spread, max(rt.env.now, q.spreadAt.Add(spreadGap)))
}

// sprayAll offers each neighbour the replicas that it may get now.
func (rt *router) sprayAll() {
	q := &rt.queries
	q.spread, q.spreadAt = never, rt.env.now
	if rt.env.now < q.waits {
		q.spread = q.waits
	}
	for l := range rt.links.all() {
		rt.outbox.offerRouted(l)
	}
	rt.inviteAll()
}

// standing rates a neighbour as the next holder of a replica.
func (rt *router) standing(l *link, e *entry) routing.Standing {
	hash := rt.tags.hash(e.tag)
	s := routing.Standing{Reads: l.peer.serves(hash), OnPath: rt.queries.nextHop(rt.env.now, e) == l.id, Stuck: rt.freeCopy(l, e)}
	if s.Reads || s.OnPath || e.budget == 0 {
		return s
	}
	if !l.supports(featureRoute) {
		return s // as between nodes of the first release: to whoever is met
	}
	s.Alone = rt.isOnlyCopy(e)
	s.With = l.peer.together.Lead(rt.env.now.secs())
	// What is dear to find out is left out where it would change nothing.
	if s.Peer = rt.on(l).leads[hash]; s.Peer > 0 {
		s.Own = rt.leadTo(hash)
	}
	if _, _, ok := routing.Split(e.budget, s); ok {
		s.Wait = rt.shouldWait(e)
	}
	return s
}

// isOnlyCopy reports whether no other node has a copy of this node's bundle. For a file only
// the leaves count.
func (rt *router) isOnlyCopy(e *entry) bool {
	if !e.is(flagOwn) || e.kind != uint8(bundle.KindBlob) {
		return e.is(flagOwn) && e.replicas == 0
	}
	d := rt.files.descriptor(rt.idx.find(e.id))
	return d != nil && e.budget >= rt.fileBudget(d)
}

// shouldWait reports whether a replica should wait for a pending query, or for a neighbour
// that claims to be its recipient or on the path. A false claim delays it by pathTrust at
// most.
func (rt *router) shouldWait(e *entry) bool {
	q := &rt.queries
	known := q.nextHop(rt.env.now, e) != 0
	switch {
	case q.askedLately(rt.env.now, flowOf(e)):
		if rt.env.now < q.asked[flowOf(e)].at.Add(rt.queryWait()) {
			return true
		}
	case !known && q.next <= rt.env.now.Add(queryDelay):
		return true
	}
	return rt.env.now.secs()-e.stored < uint32(pathTrust/time.Second) && (known || rt.neighbourIsRecipient(e))
}

// stuck reports whether a bundle fails to reach a reachable recipient.
func (rt *router) stuck(e *entry) bool {
	return lately(rt.queries.stuck, errandOf(e), rt.env.now, stuckLife)
}

func (rt *router) neighbourIsRecipient(e *entry) bool {
	hash := rt.tags.hash(e.tag)
	for l := range rt.links.ready() {
		// A node that takes everything may be a gateway without a recipient, and the bundle's
		// source serves the tag as its author.
		if !l.peer.allTags && (e.ingress == 0 || l.peer.index != e.ingress) && l.peer.serves(hash) && !rt.isAuthor(l.peer, hash) {
			return true
		}
	}
	return false
}

// A router decides which neighbours get a bundle, and queues it for them in the outbox.
type router struct {
	env    *env
	links  *linkTable
	idx    *index
	tags   *served
	outbox *outbox
	files  *blobTable

	queries  queryTable
	direct   directTable
	near     map[uint32]routing.Lead // this node's leads by tag hash, cached for one step
	upstream []identity.NodeID       // the next hops to gateways
	perLink  [maxLinks]*carryLink
}

// newRouter returns a router that knows no paths.
func newRouter(e *env, links *linkTable, idx *index, tags *served, out *outbox, files *blobTable) *router {
	return &router{
		env: e, links: links, idx: idx, tags: tags, outbox: out, files: files,
		queries: newQueryTable(), direct: newDirectTable(), near: map[uint32]routing.Lead{},
	}
}

func (rt *router) on(l *link) *carryLink { return rt.perLink[l.slot] }

// beginStep discards what was cached during the previous step.
func (rt *router) beginStep() { clear(rt.near) }

// linkUp creates the state of a new link.
func (rt *router) linkUp(l *link) {
	rt.perLink[l.slot] = &carryLink{asked: map[uint32]Time{}, leads: map[uint32]routing.Lead{}, invited: map[ref]invitation{}, accepted: map[ref]bool{}}
}

// linkReady sends what waited for the neighbour, and schedules path queries.
func (rt *router) linkReady(l *link) {
	rt.directUp(l.peer)
	rt.querySoon()
}

// linkDown ends the paths and direct deliveries that used a link.
func (rt *router) linkDown(l *link) {
	rt.queries.linkDown(l.id)
	rt.directDown(l.peer)
	rt.perLink[l.slot] = nil
}

// tagsAdded offers a neighbour the bundles for its tags, and forwards the open queries that
// it may be able to answer.
func (rt *router) tagsAdded(l *link) {
	rt.outbox.offerRouted(l)
	for _, f := range rt.queries.openFor(rt.env.now, l.peer) {
		l.send(f)
	}
}

// handle processes a routing frame, and reports whether it was one.
func (rt *router) handle(l *link, f Frame) bool {
	switch f := f.(type) {
	case queryFrame:
		rt.receivedQuery(l, f)
	case pathFrame:
		rt.receivedPath(l, f)
	case leadsFrame:
		rt.receivedLeads(l, f)
	case carryFrame:
		rt.receivedCarry(l, f)
	default:
		return false
	}
	return true
}

// nextAlarm returns when the router's earliest timer is due.
func (rt *router) nextAlarm() Time { return min(rt.queries.next, rt.queries.spread, rt.direct.next) }

// wake sends the path queries and replicas that are due.
func (rt *router) wake() {
	if rt.env.now >= rt.queries.next {
		rt.sendQueries()
	}
	if rt.env.now >= rt.queries.spread {
		rt.sprayAll()
	}
}

// purged updates the routing state of a bundle whose tombstone is now on disk. from is the
// neighbour that sent the purge record, or nil.
func (rt *router) purged(slot uint32, from *peer) {
	e := rt.idx.entry(slot)
	rt.directPurged(slot, from)
	rt.forgetAuthor(e)
	delete(rt.queries.heard, errandOf(e))
}

// forgetLeads discards a link's leads, whose tag hashes a new generation invalidates.
func (rt *router) forgetLeads(l *link) {
	clear(rt.on(l).asked)
	clear(rt.on(l).leads)
}

// replicasShared records that both ends of a link now hold replicas of a bundle, so that
// an invitation would be declined.
func (rt *router) replicasShared(l *link, at ref) {
	if inv := rt.on(l).invited[at]; inv.again != never {
		inv.again = rt.env.now.Add(refusedFor)
		rt.on(l).invited[at] = inv
	}
}

// FileFetched accepts the invitation for which a file was downloaded.
func (rt *router) FileFetched(l *link, slot uint32) {
	rt.on(l).accepted[rt.idx.ref(slot)] = true
	l.send(carryFrame{rt.idx.entry(slot).id, carryHere})
}

// FileComplete starts routing a file that can now be passed on.
func (rt *router) FileComplete(slot uint32) {
	e := rt.idx.entry(slot)
	if rt.hasReplicas(e) {
		rt.querySoon()
	}
	if rt.stuck(e) || len(rt.upstream) > 0 {
		rt.spraySoon()
	}
}

// FileRescheduled ends the direct delivery of a file that a schedule now restricts.
func (rt *router) FileRescheduled(slot uint32, restricted bool) {
	if restricted && rt.direct.bySlot[slot] != nil {
		rt.fallBack(slot)
	}
}

// ScheduleApplied looks for carriers again, which the new schedule may allow.
func (rt *router) ScheduleApplied() { rt.querySoon() }

// setUpstream names the neighbours that are gateways or lead to one.
func (rt *router) setUpstream(peers []identity.NodeID) {
	rt.upstream = peers
	rt.spraySoon()
}

// sendDirect starts the direct delivery of a submitted bundle, if all of its recipients' nodes
// are linked or being dialled.
func (rt *router) sendDirect(slot uint32, file *blob.Descriptor, nodes []identity.NodeID, dialled bool) {
	e := rt.idx.entry(slot)
	if !rt.mayGoDirect(e) || len(nodes) == 0 || rt.files.scheduled(file) {
		return
	}
	d, wait := &direct{at: rt.idx.ref(slot)}, lanWait
	for _, id := range nodes {
		if id == rt.env.config.Self {
			continue
		}
		l := rt.links.to(id)
		if l == nil && !dialled || l != nil && !takesDirect(l) {
			return
		}
		if l == nil || l.info.Class != cla.LAN {
			wait = farWait
		}
		d.ends = append(d.ends, directEnd{node: id})
	}
	if !e.is(flagArchive) || rt.reachesArchive(e, d) {
		rt.beginDirect(d, wait)
	}
}

// receiveDirect withholds a received bundle from other neighbours if its sender does.
func (rt *router) receiveDirect(slot uint32, l *link, h transferHead) {
	if rt.mayGoDirect(rt.idx.entry(slot)) && rt.isDirect(l, h) {
		rt.beginDirect(&direct{at: rt.idx.ref(slot), ends: []directEnd{{node: l.peer.id, sent: true, has: true}}}, farWait+giverFirst)
	}
}

func (rt *router) mayGoDirect(e *entry) bool {
	return !rt.env.config.Opsec && e.kind != uint8(bundle.KindControl) && len(rt.direct.bySlot) < maxDirect
}

func (rt *router) beginDirect(d *direct, wait time.Duration) {
	rt.env.count.Direct++
	rt.idx.entry(d.at.slot).set(flagBack, true)
	rt.direct.bySlot[d.at.slot] = d
	rt.await(d, wait)
}

// stored settles the arrival number of a bundle that was just written. In a direct delivery
// that is deferred, so that no neighbour's cursor passes a bundle that it was not offered.
func (rt *router) stored(slot uint32) {
	e := rt.idx.entry(slot)
	if d := rt.direct.bySlot[slot]; d != nil && e.state == pending {
		d.seq = e.seq
	} else {
		rt.idx.settle(e.seq)
	}
}

// awaitedNode returns the first node that has not acknowledged a bundle in direct delivery.
func (rt *router) awaitedNode(slot uint32) (identity.NodeID, bool) {
	for _, end := range rt.direct.bySlot[slot].ends {
		if !end.has {
			return end.node, true
		}
	}
	return identity.NodeID{}, false
}
