package router

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// Limits of path discovery; see queryTable.
const (
	pathLife         = 10 * time.Minute // how long a path is trusted
	stuckLife        = 2 * pathLife     // how long a bundle counts as stuck; renewed after half of this
	queryEvery       = 2 * time.Minute  // interval between queries for one flow
	wideEvery        = 3                // one in this many queries for a flow also leaves the spanning tree
	maxQueries       = 48               // most queries sent at once; below the neighbours' rate limit
	maxSeen          = 2048             // most remembered queries of other nodes
	maxPaths         = 4096
	queryDelay       = time.Second      // lets a new contact's tags arrive first
	queriesPerMinute = 60               // queries that one neighbour may send in a minute
	queryAgain       = 30 * time.Second // a query for the same bundle is not forwarded again within this time

	openLife = (routing.MaxQueryTurns + 1) * queryEvery // how long a query is remembered: until the next is due
)

// A query's number holds its target's idPrefix in the upper half, these flags in the lowest
// bits, and random bits in between.
const (
	wideQuery  = 1 // also leaves the spanning tree, which may not contain the only path
	stuckQuery = 2 // the bundle was sent along the path but has not arrived
)

// stuckAfter is how long a reachable recipient may lack a bundle. A millisecond per byte is
// added, since the path may include a slow radio.
var stuckAfter = map[cla.Class]time.Duration{cla.LAN: time.Minute, cla.WiFi: 10 * time.Minute, cla.Radio: time.Hour}

// A target identifies the node that a query looks for: one that serves a tag (a recipient
// address) and lacks a certain bundle. The tag alone would also match the author.
type target struct {
	tag      identity.Tag
	idPrefix uint32 // the first four bytes of the bundle's ID
}

func targetOf(e *index.Entry) target   { return target{e.Tag, binary.BigEndian.Uint32(e.ID[:])} }
func queryTarget(f frame.Query) target { return target{f.Tag, uint32(f.Query >> 32)} }

// A flow is all bundles with one tag from one neighbour or from this node. They take the same
// path, so they share a query.
type flow struct {
	tag     identity.Tag
	ingress uint16
}

func flowOf(e *index.Entry) flow { return flow{e.Tag, e.Ingress} }

// queryTable is the state of path discovery. A query floods the partition, and its answer
// returns along the reverse path and records the next hop.
type queryTable struct {
	next       step.Time // when queries are next sent
	spread     step.Time // when waiting replicas are next offered to relays
	spreadAt   step.Time // when they were last offered
	answersDue step.Time // when the last awaited answer is due
	asked      map[flow]flowAsked
	heard      map[target]heardQuery // queries forwarded for other nodes
	stuck      map[target]step.Time  // reported as stuck, by this node or another
	seen       map[uint64]*seenQuery // by query number
	paths      map[target]path
	flows      map[flow]path     // the latest path found for each flow
	authors    map[uint32]author // by the hash of a tag
}

// flowAsked records the latest queries for a flow.
type flowAsked struct {
	at       step.Time // when the flow was last considered for a query
	sent     int       // number of queries sent
	lastSent step.Time // when the last query was sent; 0 while other nodes are querying
}

// A heardQuery is the last query forwarded for a target. It stays open until it is answered,
// because the recipient may connect before the next query.
type heardQuery struct {
	number uint64
	hash   uint32 // of the tag
	at     step.Time
}

// A seenQuery records a query, to suppress duplicates and to route its answer back.
type seenQuery struct {
	from     step.LinkID // the link on which it arrived; 0 for this node's own
	target   target
	flow     flow
	at       step.Time
	answered bool
}

// A path is the next hop towards a target.
type path struct {
	link  step.LinkID // 0 after the link went down
	since step.Time   // time of the first answer in an unbroken series
	found step.Time   // time of the latest answer
	hops  uint8
}

func (p path) fresh(now step.Time) bool  { return now < p.found.Add(pathLife) }
func (p path) usable(now step.Time) bool { return p.link != 0 && p.fresh(now) }

func newQueryTable() queryTable {
	return queryTable{
		next: step.Never, spread: step.Never, asked: map[flow]flowAsked{}, heard: map[target]heardQuery{}, stuck: map[target]step.Time{},
		seen: map[uint64]*seenQuery{}, paths: map[target]path{}, flows: map[flow]path{}, authors: map[uint32]author{},
	}
}

// nextHop returns the link towards a bundle's recipient, or 0 if none is known.
func (q *queryTable) nextHop(now step.Time, e *index.Entry) step.LinkID {
	if p := q.paths[targetOf(e)]; p.usable(now) {
		return p.link
	}
	if p := q.flows[flowOf(e)]; p.usable(now) {
		return p.link
	}
	return 0
}

// notedWithin reports whether a target was recorded within d.
func notedWithin(noted map[target]step.Time, x target, now step.Time, d time.Duration) bool {
	at, ok := noted[x]
	return ok && now < at.Add(d)
}

// heardIn reports whether another node's query for a target was forwarded within d.
func (q *queryTable) heardIn(x target, now step.Time, d time.Duration) bool {
	h, ok := q.heard[x]
	return ok && now < h.at.Add(d)
}

// linkDown invalidates the paths over a link but keeps their age. Otherwise a relay that drops
// bundles could avoid detection by reconnecting.
func (q *queryTable) linkDown(id step.LinkID) {
	maps.DeleteFunc(q.flows, func(_ flow, p path) bool { return p.link == id })
	for x, p := range q.paths { // order does not matter
		if p.link == id {
			p.link = 0
			q.paths[x] = p
		}
	}
}

func (rt *Router) querySoon() {
	if !rt.env.Config.Opsec {
		rt.queries.next = min(rt.queries.next, rt.env.Now.Add(queryDelay))
	}
}

// forget drops expired entries, and the older half of the seen queries if there are too many.
func (q *queryTable) forget(now step.Time) {
	maps.DeleteFunc(q.asked, func(_ flow, last flowAsked) bool { return now >= last.at.Add(pathLife) })
	maps.DeleteFunc(q.heard, func(_ target, h heardQuery) bool { return now >= h.at.Add(openLife) })
	maps.DeleteFunc(q.stuck, func(_ target, at step.Time) bool { return now >= at.Add(stuckLife) })
	maps.DeleteFunc(q.seen, func(_ uint64, s *seenQuery) bool { return now >= s.at.Add(openLife) })
	maps.DeleteFunc(q.authors, func(_ uint32, a author) bool { return now >= a.at.Add(authorLife) })
	maps.DeleteFunc(q.paths, func(_ target, p path) bool { return !p.fresh(now) })
	maps.DeleteFunc(q.flows, func(_ flow, p path) bool { return !p.fresh(now) })
	if len(q.seen) >= maxSeen {
		ids := slices.Sorted(maps.Keys(q.seen))
		slices.SortStableFunc(ids, func(a, b uint64) int { return cmp.Compare(q.seen[a].at, q.seen[b].at) })
		for _, id := range ids[:len(ids)/2] {
			delete(q.seen, id)
		}
	}
}

// sendQueries queries the flows that this node carries, least recently queried first.
func (rt *Router) sendQueries() {
	q := &rt.queries
	q.forget(rt.env.Now)
	q.next = step.Never
	if rt.links.NumReady() == 0 {
		return
	}
	var tags []identity.Tag
	var due []flow
	carried := map[flow][]uint32{}
	for slot, e := range rt.idx.AllRouted() {
		own := rt.idx.Originates(e)
		if !rt.isRouted(e) || rt.tags.Watched(e.Tag) && !own { // an author watches the tag too
			continue
		}
		if rt.neighbourIsRecipient(e) { // it may have declined the bundle in favour of a sender that then failed
			q.next = rt.env.Now.Add(queryEvery)
			q.spread = min(q.spread, q.next)
		}
		if e.Budget == 0 && !own { // the origin keeps querying without replicas
			continue
		}
		f := flowOf(e)
		if carried[f] == nil && !q.askedLately(rt.env.Now, f) {
			due = append(due, f)
		}
		carried[f] = append(carried[f], slot)
		if e.Budget > 0 {
			tags = append(tags, e.Tag)
		}
	}
	slices.SortStableFunc(due, func(a, b flow) int { return cmp.Compare(q.asked[a].at, q.asked[b].at) })
	for _, f := range due[:min(len(due), maxQueries)] {
		rt.queryFlow(f, carried[f])
	}
	rt.askLeads(tags)
	if len(carried) > 0 {
		q.next = rt.env.Now.Add(queryEvery)
		q.await(rt.env.Now.Add(rt.queryWait()))
	}
	if len(due) > maxQueries {
		q.next = rt.env.Now.Add(time.Minute)
	}
}

// queryFlow sends a query for one bundle of a flow. It picks the bundle that a recipient lacked
// at the last query, and otherwise the newest or a random one.
func (rt *Router) queryFlow(f flow, slots []uint32) {
	q := &rt.queries
	last := q.asked[f]
	q.asked[f] = flowAsked{rt.env.Now, last.sent + 1, rt.env.Now}
	newest := slices.MaxFunc(slots, func(a, b uint32) int { return cmp.Compare(rt.idx.Entry(a).Seq, rt.idx.Entry(b).Seq) })
	i := slices.IndexFunc(slots, func(slot uint32) bool {
		p, ok := q.paths[targetOf(rt.idx.Entry(slot))]
		return ok && p.found >= last.at
	})
	lacked := i >= 0
	switch {
	case lacked:
	case last.sent < 2 || last.sent%3 == 2: // older bundles may have arrived and be waiting for a login
		i = slices.Index(slots, newest)
	default:
		i = int(rt.env.Config.Rand.Uint64() % uint64(len(slots)))
	}
	e := rt.idx.Entry(slots[i])
	pause := time.Duration(routing.QueryTurns(len(q.heard))) * queryEvery
	if rt.queryWait() >= link.RadioQuery { // on a radio, a file needs a path's whole lifetime
		pause = 2 * queryEvery
	}
	switch {
	case last.sent == 0 && (rt.neighbourIsRecipient(e) || q.nextHop(rt.env.Now, e) != 0):
	case lacked:
		rt.query(e, wideQuery)
	case !e.Is(index.FlagOwn) && q.heardIn(targetOf(e), rt.env.Now, pause):
		q.asked[f] = flowAsked{at: rt.env.Now, sent: max(last.sent, 2)} // resumes when the others stop querying
	case last.sent > 1 && last.lastSent != 0 && rt.env.Now < last.lastSent.Add(pause) && rt.idx.Entry(newest).Stored <= last.lastSent.Secs():
		q.asked[f] = flowAsked{rt.env.Now, last.sent, last.lastSent} // back off after two unanswered queries
	case last.sent%wideEvery == 1:
		rt.query(e, wideQuery)
	default:
		rt.query(e, 0)
	}
}

// query floods a new query for the recipient of e. The flags are a combination of wideQuery and
// stuckQuery.
func (rt *Router) query(e *index.Entry, flags uint64) {
	x := targetOf(e)
	random := rt.env.Config.Rand.Uint64() >> 34 << 2
	f := frame.Query{Query: uint64(x.idPrefix)<<32 | random | flags, Tag: x.tag, Hops: frame.MaxQueryHops}
	rt.queries.seen[f.Query] = &seenQuery{target: x, flow: flowOf(e), at: rt.env.Now}
	rt.floodQuery(f, nil)
}

func (q *queryTable) askedLately(now step.Time, f flow) bool {
	last, ok := q.asked[f]
	return ok && now < last.at.Add(queryEvery)
}

// queryWait returns the query timeout of the slowest link.
func (rt *Router) queryWait() (d time.Duration) {
	for l := range rt.links.Ready() {
		d = max(d, l.Timing.Query)
	}
	return d
}

// floodQuery sends this node's query on all links, and forwards another node's along the
// spanning tree.
func (rt *Router) floodQuery(f frame.Query, except *link.Link) {
	for l := range rt.links.Ready() {
		if l != except && (except == nil || rt.forwardsQuery(l, f)) {
			l.Send(f)
		}
	}
}

// slotOf returns the slot of a target's bundle, or 0.
func (rt *Router) slotOf(x target) uint32 {
	for slot, e := range rt.idx.All() {
		if targetOf(e) == x {
			return slot
		}
	}
	return 0
}

// isTarget reports whether this node serves the tag and lacks the bundle or some of its leaves
// (file chunks).
func (rt *Router) isTarget(x target) bool {
	if !rt.tags.Public(x.tag) {
		return false
	}
	slot := rt.slotOf(x)
	return slot == 0 || rt.idx.Entry(slot).State == index.Held && !rt.files.Complete(slot)
}

func (rt *Router) receivedQuery(l *link.Link, f frame.Query) {
	q, x := &rt.queries, queryTarget(f)
	if f.Hops == frame.MaxQueryHops {
		rt.noteAuthor(l.Peer, f.Tag)
	}
	if rt.env.Config.Opsec || q.seen[f.Query] != nil {
		return
	}
	if !rt.on(l).queryTokens.Take(rt.env.Now, step.Rate{Bundles: queriesPerMinute, Bytes: 1}, 0) {
		rt.env.Drop(step.DropQuery)
		return
	}
	if len(q.seen) >= maxSeen {
		q.forget(rt.env.Now)
	}
	q.seen[f.Query] = &seenQuery{from: l.ID, target: x, flow: flow{f.Tag, l.Peer.Index}, at: rt.env.Now}
	switch p := q.paths[x]; {
	case rt.isTarget(x) || rt.answersForChannel(f):
		l.Send(frame.Path{Query: f.Query, Tag: f.Tag})
		return
	case f.Query&stuckQuery != 0 && rt.noteStuck(x): // always forwarded
	case p.link != 0 && p.link != l.ID && rt.env.Now < p.found.Add(queryAgain): // an older path might contain a loop
		l.Send(frame.Path{Query: f.Query, Tag: f.Tag, Hops: min(p.hops+1, frame.MaxQueryHops)})
		return
	case q.heardIn(x, rt.env.Now, queryAgain):
		return // the recent query will find the path
	}
	if f.Hops <= 1 || f.Hops > frame.MaxQueryHops {
		return
	}
	if len(q.heard) < maxSeen {
		q.heard[x] = heardQuery{f.Query, rt.tags.Hash(f.Tag), rt.env.Now}
	}
	f.Hops--
	rt.floodQuery(f, l)
}

// answersForChannel reports whether this node answers a query on behalf of the nodes on a
// broadcast channel, whose tags are unknown. It does so for a file that one of them requested,
// and for a large bundle once its recipient was not found on the links.
func (rt *Router) answersForChannel(f frame.Query) bool {
	if !rt.links.AnyOnChannel() {
		return false
	}
	slot := rt.slotOf(queryTarget(f))
	if rt.files.Relaying(slot) {
		return true
	}
	return slot == 0 && f.Query&wideQuery != 0
}

// openFor lists the unanswered queries that a neighbour may be able to answer. Each is limited
// to one hop, and the list is short enough for the neighbour's rate limit.
func (q *queryTable) openFor(now step.Time, p *link.Peer) (list []frame.Query) {
	for x, h := range q.heard { // sorted below
		if p.AllTags || !p.Serves(h.hash) || q.authors[h.hash].peer == p || now >= h.at.Add(openLife) {
			continue
		}
		if s := q.seen[h.number]; s != nil && !s.answered && s.flow.ingress != p.Index {
			list = append(list, frame.Query{Query: h.number, Tag: x.tag, Hops: 1})
		}
	}
	slices.SortFunc(list, func(a, b frame.Query) int {
		return cmp.Or(cmp.Compare(q.seen[b.Query].at, q.seen[a.Query].at), cmp.Compare(a.Query, b.Query))
	})
	return list[:min(len(list), queriesPerMinute-maxQueries)]
}

// receivedPath records the first answer to a query and forwards it towards the query's origin.
func (rt *Router) receivedPath(l *link.Link, f frame.Path) {
	q := &rt.queries
	s := q.seen[f.Query]
	if s == nil || s.answered || f.Hops > frame.MaxQueryHops || max(len(q.paths), len(q.flows)) >= maxPaths {
		rt.env.Drop(step.DropUnexpected)
		return
	}
	s.answered = true
	p := path{link: l.ID, since: rt.env.Now, found: rt.env.Now, hops: f.Hops}
	if before, ok := q.paths[s.target]; ok && before.fresh(rt.env.Now) {
		p.since = before.since
	}
	q.paths[s.target], q.flows[s.flow] = p, p
	f.Hops++
	switch back := rt.links.Get(s.from); {
	case s.from == 0:
		rt.detectStuck(l, s.target, p)
	case back != nil && back.Ready:
		back.Send(f)
	default: // another neighbour that heard the query may still know the reverse path
		for other := range rt.links.Ready() {
			if other != l {
				other.Send(f)
			}
		}
	}
	rt.outbox.OfferRouted(l)
	rt.invite(l, rt.carriedHere())
}

// detectStuck reports a bundle to all nodes if its recipient has long been reachable and still
// lacks it: a relay on the path is dropping it.
func (rt *Router) detectStuck(l *link.Link, x target, p path) {
	slot := rt.slotOf(x)
	if slot == 0 || !rt.isRouted(rt.idx.Entry(slot)) || !l.Supports(frame.FeatureRoute) { // release 1 also answers for bundles that it already has
		return
	}
	e := rt.idx.Entry(slot)
	size := uint64(e.Size)
	if d := rt.files.Descriptor(slot); d != nil {
		size = min(d.Length, 1<<40)
	}
	if rt.env.Now >= p.since.Add(stuckAfter[l.Info.Class]+time.Duration(size)*time.Millisecond) && rt.noteStuck(x) {
		rt.env.Event(step.Stuck{ID: e.ID})
		rt.query(e, wideQuery|stuckQuery)
	}
}

// noteStuck marks a bundle as stuck, which lifts its replica limit for a while. It reports
// whether the mark is new.
func (rt *Router) noteStuck(x target) bool {
	q := &rt.queries
	if notedWithin(q.stuck, x, rt.env.Now, pathLife) || len(q.stuck) >= maxSeen {
		return false
	}
	q.stuck[x] = rt.env.Now
	rt.spraySoon()
	return true
}
