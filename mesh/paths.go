package mesh

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/routing"
)

const (
	pathLife    = 10 * time.Minute // for which a path is trusted
	stuckLife   = 2 * pathLife     // for which a bundle counts as stuck; renewed after half of it
	queryEvery  = 2 * time.Minute  // between two queries for a flow
	wideEvery   = 3                // one query of so many for a flow is wide
	maxQueries  = 48               // sent at once; below the neighbours' rate limit
	maxSeen     = 2048             // queries of others remembered
	maxPaths    = 4096
	queryDelay  = time.Second      // so that a contact's own tags come first
	queryMinute = 60               // queries that one neighbour may send in a minute
	queryAgain  = 30 * time.Second // in which a query for the same bundle is not passed on again

	openLife = (routing.MaxQueryTurns + 1) * queryEvery // for which a query is remembered: until the next is due
)

// A query's number has its target's mark in the upper half, these flags in the lowest bits,
// and random bits between.
const (
	wideQuery  = 1 // also leaves the spanning tree, which may not contain the only path
	stuckQuery = 2 // what was sent along the path has not arrived
)

// queryWaits is how long a replica waits for a path before it goes to a relay.
var queryWaits = map[cla.Class]time.Duration{cla.LAN: time.Second, cla.WiFi: 3 * time.Second, cla.Radio: 20 * time.Second}

// stuckAfter is how long a reachable recipient may lack a bundle. A millisecond per byte is
// added, since the path may include a slow radio.
var stuckAfter = map[cla.Class]time.Duration{cla.LAN: time.Minute, cla.WiFi: 10 * time.Minute, cla.Radio: time.Hour}

// A errand is what a query looks for: a node that serves a tag and lacks a bundle. The tag
// alone would also match the author.
type errand struct {
	tag  identity.Tag
	mark uint32 // the beginning of the bundle's id
}

func errandOf(e *entry) errand        { return errand{e.tag, binary.BigEndian.Uint32(e.id[:])} }
func queryErrand(f queryFrame) errand { return errand{f.Tag, uint32(f.Query >> 32)} }

// A flow is all bundles with one tag from one neighbour or from this node. They take the same
// path, so they share a query.
type flow struct {
	tag     identity.Tag
	ingress uint16
}

func flowOf(e *entry) flow { return flow{e.tag, e.ingress} }

// queryTable is the state of path discovery. A query floods the partition, and its answer
// returns along the reverse path and records the next hop.
type queryTable struct {
	next     Time
	spread   Time // when waiting replicas are next offered to relays
	spreadAt Time // when they last were
	waits    Time // when the last awaited answer is due
	asked    map[flow]flowAsked
	heard    map[errand]heardQuery // passed on for others
	stuck    map[errand]Time       // reported as stuck, by this node or another
	seen     map[uint64]*seenQuery
	paths    map[errand]path
	flows    map[flow]path     // the last one found for each
	authors  map[uint32]author // by the hash of a tag
}

// flowAsked records the latest queries for a flow.
type flowAsked struct {
	at    Time
	sent  int  // queries
	since Time // the last of them; 0 while others ask
}

// A heardQuery is the last query forwarded for a target. It stays open until answered, because
// the recipient may connect before the next one.
type heardQuery struct {
	number uint64
	hash   uint32 // of the tag
	at     Time
}

type seenQuery struct {
	from     LinkID // 0: ours
	target   errand
	flow     flow
	at       Time
	answered bool
}

type path struct {
	link  LinkID
	since Time // the first of the answers that came without a gap
	found Time // the last
	hops  uint8
}

func (p path) fresh(now Time) bool { return now < p.found.Add(pathLife) }
func (p path) holds(now Time) bool { return p.link != 0 && p.fresh(now) }

func newQueryTable() queryTable {
	return queryTable{
		next: never, spread: never, asked: map[flow]flowAsked{}, heard: map[errand]heardQuery{}, stuck: map[errand]Time{},
		seen: map[uint64]*seenQuery{}, paths: map[errand]path{}, flows: map[flow]path{}, authors: map[uint32]author{},
	}
}

// nextHop returns the link towards a bundle's recipient, or 0 if none is known.
func (q *queryTable) nextHop(now Time, e *entry) LinkID {
	if p := q.paths[errandOf(e)]; p.holds(now) {
		return p.link
	}
	if p := q.flows[flowOf(e)]; p.holds(now) {
		return p.link
	}
	return 0
}

// lately reports whether a target was recorded within d.
func lately(noted map[errand]Time, x errand, now Time, d time.Duration) bool {
	at, ok := noted[x]
	return ok && now < at.Add(d)
}

// heardIn reports whether another node's query for a target was forwarded within d.
func (q *queryTable) heardIn(x errand, now Time, d time.Duration) bool {
	h, ok := q.heard[x]
	return ok && now < h.at.Add(d)
}

// linkDown invalidates the paths over a link but keeps their age. Otherwise a relay that drops
// bundles could avoid detection by reconnecting.
func (q *queryTable) linkDown(id LinkID) {
	maps.DeleteFunc(q.flows, func(_ flow, p path) bool { return p.link == id })
	for x, p := range q.paths { // order does not matter
		if p.link == id {
			p.link = 0
			q.paths[x] = p
		}
	}
}

func (rt *router) querySoon() {
	if !rt.env.config.Opsec {
		rt.queries.next = min(rt.queries.next, rt.env.now.Add(queryDelay))
	}
}

// forget drops what is too old to matter, and the older half of the queries if there
// are too many.
func (q *queryTable) forget(now Time) {
	maps.DeleteFunc(q.asked, func(_ flow, last flowAsked) bool { return now >= last.at.Add(pathLife) })
	maps.DeleteFunc(q.heard, func(_ errand, h heardQuery) bool { return now >= h.at.Add(openLife) })
	maps.DeleteFunc(q.stuck, func(_ errand, at Time) bool { return now >= at.Add(stuckLife) })
	maps.DeleteFunc(q.seen, func(_ uint64, s *seenQuery) bool { return now >= s.at.Add(openLife) })
	maps.DeleteFunc(q.authors, func(_ uint32, a author) bool { return now >= a.at.Add(authorLife) })
	maps.DeleteFunc(q.paths, func(_ errand, p path) bool { return !p.fresh(now) })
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
func (rt *router) sendQueries() {
	q := &rt.queries
	q.forget(rt.env.now)
	q.next = never
	if rt.links.numReady() == 0 {
		return
	}
	var tags []identity.Tag
	var due []flow
	carried := map[flow][]uint32{}
	for slot, e := range rt.idx.allRouted() {
		own := rt.idx.originates(e)
		if !rt.isRouted(e) || rt.tags.watched(e.tag) && !own { // who writes to a conversation reads it, too
			continue
		}
		if rt.neighbourIsRecipient(e) { // it may have declined what somebody else then did not give
			q.next = rt.env.now.Add(queryEvery)
			q.spread = min(q.spread, q.next)
		}
		if e.budget == 0 && !own { // an author looks after what it has given away
			continue
		}
		f := flowOf(e)
		if carried[f] == nil && !q.askedLately(rt.env.now, f) {
			due = append(due, f)
		}
		carried[f] = append(carried[f], slot)
		if e.budget > 0 {
			tags = append(tags, e.tag)
		}
	}
	slices.SortStableFunc(due, func(a, b flow) int { return cmp.Compare(q.asked[a].at, q.asked[b].at) })
	for _, f := range due[:min(len(due), maxQueries)] {
		rt.queryFlow(f, carried[f])
	}
	rt.askLeads(tags)
	if len(carried) > 0 {
		q.next = rt.env.now.Add(queryEvery)
		q.await(rt.env.now.Add(rt.queryWait()))
	}
	if len(due) > maxQueries {
		q.next = rt.env.now.Add(time.Minute)
	}
}

// queryFlow queries one bundle of a flow: the one that a recipient lacked last time, otherwise
// the newest or a random one.
func (rt *router) queryFlow(f flow, slots []uint32) {
	q := &rt.queries
	last := q.asked[f]
	q.asked[f] = flowAsked{rt.env.now, last.sent + 1, rt.env.now}
	newest := slices.MaxFunc(slots, func(a, b uint32) int { return cmp.Compare(rt.idx.entry(a).seq, rt.idx.entry(b).seq) })
	i := slices.IndexFunc(slots, func(slot uint32) bool {
		p, ok := q.paths[errandOf(rt.idx.entry(slot))]
		return ok && p.found >= last.at
	})
	lacked := i >= 0
	switch {
	case lacked:
	case last.sent < 2 || last.sent%3 == 2: // old ones may have arrived, and wait there for a login
		i = slices.Index(slots, newest)
	default:
		i = int(rt.env.config.Rand.Uint64() % uint64(len(slots)))
	}
	e := rt.idx.entry(slots[i])
	pause := time.Duration(routing.QueryTurns(len(q.heard))) * queryEvery
	if rt.queryWait() == queryWaits[cla.Radio] { // there a file needs all the time that a path lasts
		pause = 2 * queryEvery
	}
	switch {
	case last.sent == 0 && (rt.neighbourIsRecipient(e) || q.nextHop(rt.env.now, e) != 0):
	case lacked:
		rt.query(e, wideQuery)
	case !e.is(flagOwn) && q.heardIn(errandOf(e), rt.env.now, pause):
		q.asked[f] = flowAsked{at: rt.env.now, sent: max(last.sent, 2)} // it goes on when they stop
	case last.sent > 1 && last.since != 0 && rt.env.now < last.since.Add(pause) && rt.idx.entry(newest).stored <= last.since.secs():
		q.asked[f] = flowAsked{rt.env.now, last.sent, last.since} // who was not there twice will be away for some time
	case last.sent%wideEvery == 1:
		rt.query(e, wideQuery)
	default:
		rt.query(e, 0)
	}
}

func (rt *router) query(e *entry, bits uint64) {
	x := errandOf(e)
	f := queryFrame{Query: uint64(x.mark)<<32 | rt.env.config.Rand.Uint64()>>34<<2 | bits, Tag: x.tag, Hops: maxQueryHops}
	rt.queries.seen[f.Query] = &seenQuery{target: x, flow: flowOf(e), at: rt.env.now}
	rt.floodQuery(f, nil)
}

func (q *queryTable) askedLately(now Time, f flow) bool {
	last, ok := q.asked[f]
	return ok && now < last.at.Add(queryEvery)
}

// queryWait returns the query timeout of the slowest link.
func (rt *router) queryWait() (d time.Duration) {
	for l := range rt.links.ready() {
		d = max(d, queryWaits[l.info.Class])
	}
	return d
}

// floodQuery sends this node's query on all links, and forwards another node's along the
// spanning tree.
func (rt *router) floodQuery(f queryFrame, except *link) {
	for l := range rt.links.ready() {
		if l != except && (except == nil || rt.forwardsQuery(l, f)) {
			l.send(f)
		}
	}
}

// slotOf returns the slot of a target's bundle, or 0.
func (rt *router) slotOf(x errand) uint32 {
	for slot, e := range rt.idx.all() {
		if errandOf(e) == x {
			return slot
		}
	}
	return 0
}

// isTarget reports whether this node serves the tag and lacks the bundle or some of its
// leaves.
func (rt *router) isTarget(x errand) bool {
	if !rt.tags.public(x.tag) {
		return false
	}
	slot := rt.slotOf(x)
	return slot == 0 || rt.idx.entry(slot).state == held && !rt.files.complete(slot)
}

func (rt *router) receivedQuery(l *link, f queryFrame) {
	q, x := &rt.queries, queryErrand(f)
	if f.Hops == maxQueryHops {
		rt.noteAuthor(l.peer, f.Tag)
	}
	if rt.env.config.Opsec || q.seen[f.Query] != nil {
		return
	}
	if !rt.on(l).queryTokens.take(rt.env.now, Rate{Bundles: queryMinute, Bytes: 1}, 0) {
		rt.env.drop(DropQuery)
		return
	}
	if len(q.seen) >= maxSeen {
		q.forget(rt.env.now)
	}
	q.seen[f.Query] = &seenQuery{from: l.id, target: x, flow: flow{f.Tag, l.peer.index}, at: rt.env.now}
	switch p := q.paths[x]; {
	case rt.isTarget(x) || rt.answersForChannel(f):
		l.send(pathFrame{Query: f.Query, Tag: f.Tag})
		return
	case f.Query&stuckQuery != 0 && rt.noteStuck(x): // news for everybody
	case p.link != 0 && p.link != l.id && rt.env.now < p.found.Add(queryAgain): // an older one might lead in a circle
		l.send(pathFrame{Query: f.Query, Tag: f.Tag, Hops: min(p.hops+1, maxQueryHops)})
		return
	case q.heardIn(x, rt.env.now, queryAgain):
		return // whoever asked just now will know the way
	}
	if f.Hops <= 1 || f.Hops > maxQueryHops {
		return
	}
	if len(q.heard) < maxSeen {
		q.heard[x] = heardQuery{f.Query, rt.tags.hash(f.Tag), rt.env.now}
	}
	f.Hops--
	rt.floodQuery(f, l)
}

// openFor lists the open queries that a neighbour may be able to answer, limited to one hop
// and to its rate limit.
func (q *queryTable) openFor(now Time, p *peer) (list []queryFrame) {
	for x, h := range q.heard { // sorted below
		if p.allTags || !p.serves(h.hash) || q.authors[h.hash].peer == p || now >= h.at.Add(openLife) {
			continue
		}
		if s := q.seen[h.number]; s != nil && !s.answered && s.flow.ingress != p.index {
			list = append(list, queryFrame{Query: h.number, Tag: x.tag, Hops: 1})
		}
	}
	slices.SortFunc(list, func(a, b queryFrame) int {
		return cmp.Or(cmp.Compare(q.seen[b.Query].at, q.seen[a.Query].at), cmp.Compare(a.Query, b.Query))
	})
	return list[:min(len(list), queryMinute-maxQueries)]
}

// receivedPath notes the first answer to a query and passes it back.
func (rt *router) receivedPath(l *link, f pathFrame) {
	q := &rt.queries
	s := q.seen[f.Query]
	if s == nil || s.answered || f.Hops > maxQueryHops || max(len(q.paths), len(q.flows)) >= maxPaths {
		rt.env.drop(DropUnexpected)
		return
	}
	s.answered = true
	p := path{link: l.id, since: rt.env.now, found: rt.env.now, hops: f.Hops}
	if before, ok := q.paths[s.target]; ok && before.fresh(rt.env.now) {
		p.since = before.since
	}
	q.paths[s.target], q.flows[s.flow] = p, p
	f.Hops++
	switch back := rt.links.get(s.from); {
	case s.from == 0:
		rt.detectStuck(l, s.target, p)
	case back != nil && back.ready:
		back.send(f)
	default: // another neighbour that heard the query may still know the way back
		for other := range rt.links.ready() {
			if other != l {
				other.send(f)
			}
		}
	}
	rt.outbox.offerRouted(l)
	rt.invite(l, rt.carriedHere())
}

// detectStuck reports a bundle to all nodes if its recipient has long been reachable and still
// lacks it: a relay on the path is dropping it.
func (rt *router) detectStuck(l *link, x errand, p path) {
	slot := rt.slotOf(x)
	if slot == 0 || !rt.isRouted(rt.idx.entry(slot)) || !l.supports(featureRoute) { // the first release answers for what it has, too
		return
	}
	e := rt.idx.entry(slot)
	size := uint64(e.size)
	if d := rt.files.descriptor(slot); d != nil {
		size = min(d.Length, 1<<40)
	}
	if rt.env.now >= p.since.Add(stuckAfter[l.info.Class]+time.Duration(size)*time.Millisecond) && rt.noteStuck(x) {
		rt.env.event(Stuck{ID: e.id})
		rt.query(e, wideQuery|stuckQuery)
	}
}

// noteStuck lifts a bundle's replica budget for a while, and reports whether that is new.
func (rt *router) noteStuck(x errand) bool {
	q := &rt.queries
	if lately(q.stuck, x, rt.env.now, pathLife) || len(q.stuck) >= maxSeen {
		return false
	}
	q.stuck[x] = rt.env.now
	rt.spraySoon()
	return true
}
