package mesh

import (
	"cmp"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// RecordCost is the overhead in bytes that is charged for each bundle and tombstone.
const RecordCost = 256

// What we chose about space; other nodes may choose otherwise.
const (
	ownReserve   = 30        // default of Limits.Reserve
	leastShare   = 25        // per cent of the relay space that any one neighbour may take
	maxVictims   = 1024      // candidates for eviction found by one scan
	forgetMost   = 256       // entries forgotten at once when the index is full
	graceSecs    = 3600      // how long an ended lifetime is remembered, so that the bundle does not come back
	sweepSecs    = 1         // least time between two scans for ended lifetimes
	maxPending   = 8 << 20   // payload bytes being written at which neighbours get no more credit
	minuteTokens = 60 * 1000 // a bucket's unit: one millisecond of its rate
)

// cost returns the bytes that the entry is charged in its current state.
func (e *entry) cost() int64 {
	switch e.state {
	case pending, held:
		return int64(e.size) + RecordCost
	case purging, purged:
		if e.is(flagKept) {
			return int64(e.size) + RecordCost
		}
		return RecordCost
	}
	return 0
}

// setState changes the state of an entry, and adjusts the space that it is charged.
func (x *index) setState(slot uint32, s state) {
	e := x.entry(slot)
	before := e.cost()
	e.state = s
	x.touch(e)
	x.mark(slot)
	x.charge(e, e.cost()-before)
}

// setKept records whether the payload of a purged or purging bundle is on disk.
func (x *index) setKept(slot uint32, on bool) {
	e := x.entry(slot)
	before := e.cost()
	e.set(flagKept, on)
	x.charge(e, e.cost()-before)
}

func (x *index) charge(e *entry, n int64) {
	x.total += n
	if e.is(flagOwn) {
		x.own += n
		return
	}
	x.links.peer(e.ingress).bytes += n
}

// addEntry adds an entry to the index and schedules its expiry.
func (cu *custodian) addEntry(e entry) uint32 {
	cu.expiry = min(cu.expiry, fromSecs(e.deadline))
	return cu.idx.add(e)
}

// removeEntry forgets a bundle altogether.
func (cu *custodian) removeEntry(slot uint32) {
	cu.router.forget(slot)
	cu.series.remove(slot)
	if key, ok := cu.byEntry[slot]; ok {
		delete(cu.byEntry, slot)
		if cu.control[key].slot == slot {
			delete(cu.control, key)
		}
	}
	cu.idx.remove(slot)
}

// forgetPending removes an entry whose write failed.
func (cu *custodian) forgetPending(slot uint32) {
	cu.idx.settle(cu.idx.entry(slot).seq)
	cu.removeEntry(slot)
}

// ownReserve returns the bytes that are reserved for this node's own bundles.
func (x *index) ownReserve() int64 { return x.env.limits.Bytes * int64(x.env.limits.Reserve) / 100 }

// relayLimit returns the bytes that neighbours' bundles may take.
func (x *index) relayLimit() int64 { return x.env.limits.Bytes - x.ownReserve() }

// share returns one neighbour's quota of a limit.
func (cu *custodian) share(limit int64) int64 {
	n := int64(0)
	for _, p := range cu.links.others() {
		if p.entries > 0 || p.links > 0 {
			n++
		}
	}
	return max(limit*leastShare/100, limit/max(n, 1))
}

// admitTomb finds room for the tombstone of a bundle that takes no space yet.
func (cu *custodian) admitTomb() grant {
	if cu.idx.bytes()+RecordCost <= cu.env.limits.Bytes {
		return grant{}
	}
	return cu.evict(RecordCost, bundle.Flash+1)
}

// A grant is an admission decision: the bundles to evict in the same transaction, or the
// reason for refusal.
type grant struct {
	victims []uint32
	refusal Reason
}

// admitOwn finds room for a submitted bundle. Within the reserve it evicts relayed bundles of
// any precedence.
func (cu *custodian) admitOwn(need int64, served bundle.Precedence) grant {
	if cu.idx.len() >= cu.env.limits.Known && !cu.trimIndex() {
		return grant{refusal: DropNoSpace}
	}
	if cu.idx.bytes()+need <= cu.env.limits.Bytes {
		return grant{}
	}
	if cu.idx.ownBytes()+need <= cu.idx.ownReserve() {
		return cu.evict(need, bundle.Flash+1)
	}
	return cu.evict(need, served)
}

// admitFrom finds room within a neighbour's quota. Bundles in custody are evicted only for a
// higher precedence. A bundle for a local recipient (mine) may use the reserve.
func (cu *custodian) admitFrom(p *peer, need int64, served bundle.Precedence, mine bool) grant {
	if cu.idx.len() >= cu.env.limits.Known && !cu.trimIndex() {
		return grant{refusal: DropNoSpace}
	}
	if int64(p.entries)+1 > cu.share(int64(cu.env.limits.Known)) {
		return grant{refusal: DropShare}
	}
	if p.bytes+need > cu.share(cu.idx.relayLimit()) {
		return cu.evictOf(p, need, served)
	}
	relayed := cu.idx.bytes() - cu.idx.ownBytes()
	if (mine || relayed+need <= cu.idx.relayLimit()) && cu.idx.bytes()+need <= cu.env.limits.Bytes {
		return grant{}
	}
	return cu.evict(need, served)
}

// evict names victims of lower precedence that free as much as is needed.
func (cu *custodian) evict(need int64, served bundle.Precedence) grant {
	var g grant
	rescanned := false
	for need > 0 {
		if len(cu.victims) == 0 {
			if rescanned {
				return grant{refusal: DropNoSpace}
			}
			rescanned = true
			cu.findVictims()
			continue
		}
		last := len(cu.victims) - 1
		r := cu.victims[last]
		e := cu.idx.at(r)
		if e == nil || !evictable(e) || rescanned && slices.Contains(g.victims, r.slot) { // the scan finds those named already, too
			cu.victims = cu.victims[:last]
			continue
		}
		if e.served() >= served {
			return grant{refusal: DropNoSpace}
		}
		cu.victims = cu.victims[:last]
		g.victims = append(g.victims, r.slot)
		need -= e.cost()
	}
	return g
}

// evictOf is evict for a neighbour whose share is used up: only its own
// bundles of lower precedence make room for it.
func (cu *custodian) evictOf(p *peer, need int64, served bundle.Precedence) (g grant) {
	if served == bundle.Routine {
		return grant{refusal: DropShare}
	}
	var all []uint32
	for slot, e := range cu.idx.all() {
		if evictable(e) && e.ingress == p.index && e.served() < served {
			all = append(all, slot)
		}
	}
	slices.SortFunc(all, func(a, b uint32) int { return cu.evictOrder(cu.idx.entry(a), cu.idx.entry(b)) })
	for _, slot := range all {
		if need <= 0 {
			break
		}
		g.victims = append(g.victims, slot)
		need -= cu.idx.entry(slot).cost()
	}
	if need > 0 {
		return grant{refusal: DropShare}
	}
	return g
}

func evictable(e *entry) bool { return e.state == held && !e.is(flagOwn) }

// findVictims lists the next candidates for eviction: lowest precedence first, then copies
// that are not a last replica, then those of the neighbour that uses most space, with most
// replicas, and oldest.
func (cu *custodian) findVictims() {
	type candidate struct {
		ref
		e *entry
	}
	var all []candidate
	for slot, e := range cu.idx.all() {
		if evictable(e) {
			all = append(all, candidate{cu.idx.ref(slot), e})
		}
	}
	slices.SortFunc(all, func(a, b candidate) int { return cu.evictOrder(a.e, b.e) })
	all = all[:min(len(all), maxVictims)]
	cu.victims = cu.victims[:0]
	for _, c := range slices.Backward(all) {
		cu.victims = append(cu.victims, c.ref)
	}
}

func (cu *custodian) evictOrder(a, b *entry) int {
	last := func(e *entry) int64 {
		if e.budget == 1 {
			return 1
		}
		return 0
	}
	done := func(e *entry) int64 { // what was handed over here is remembered only while it is here
		if e.is(flagConsumed) {
			return 1
		}
		return 0
	}
	for _, d := range [...]int64{
		int64(a.served()) - int64(b.served()),
		last(a) - last(b),
		done(a) - done(b),
		cu.links.peer(b.ingress).bytes - cu.links.peer(a.ingress).bytes,
		int64(b.replicas) - int64(a.replicas),
		int64(a.seq) - int64(b.seq),
	} {
		if d != 0 {
			return int(max(-1, min(1, d)))
		}
	}
	return 0
}

// evicted marks victims as refused. They stay in their set, so that neighbours do not offer
// them, and are requested again when there is room.
func (cu *custodian) evicted(victims []uint32) {
	for _, slot := range victims {
		cu.env.drop(DropEvicted)
		cu.files.release(slot)
		cu.router.cancelDirect(slot)
		cu.idx.entry(slot).has = 0
		cu.idx.setState(slot, refused)
	}
}

// unevict undoes an eviction whose commit failed.
func (cu *custodian) unevict(victims []uint32) {
	for _, slot := range victims {
		if e := cu.idx.entry(slot); e.state == refused {
			cu.idx.setState(slot, held)
		}
	}
}

// wanted reports whether a refused or evicted bundle should be requested again.
func (e *entry) wanted() bool { return e.state == refused && !e.is(flagConsumed) }

func (cu *custodian) deletions(victims []uint32) (ops []Op) {
	for _, slot := range victims {
		ops = append(ops, DeleteBundle{cu.idx.entry(slot).id})
	}
	return ops
}

// trimIndex frees slots of a full index, in batches because it scans all entries. Superseded
// and expired entries go first, then the oldest expired ones that were delivered here.
func (cu *custodian) trimIndex() bool {
	var gone, handed []uint32
	for slot, e := range cu.idx.all() {
		switch {
		case e.state == superseded || e.state == expired && !e.is(flagConsumed):
			gone = append(gone, slot)
		case e.state == expired:
			handed = append(handed, slot)
		}
		if len(gone) == forgetMost {
			break
		}
	}
	if len(gone) == 0 {
		slices.SortStableFunc(handed, func(a, b uint32) int { return cmp.Compare(cu.idx.entry(a).deadline, cu.idx.entry(b).deadline) })
		gone = handed[:min(len(handed), forgetMost)]
	}
	var ops []Op
	for _, slot := range gone {
		if e := cu.idx.entry(slot); e.is(flagKept) {
			ops = append(ops, DeleteBundle{e.id})
		}
		cu.removeEntry(slot)
	}
	cu.commitDeletions(ops)
	return len(gone) > 0
}

// commitDeletions splits deletions into transactions that a store accepts. Nobody waits for
// them; one that fails is repeated after the next start.
func (cu *custodian) commitDeletions(ops []Op) {
	for some := range slices.Chunk(ops, MaxCommitOps) {
		cu.idx.commit(func(error) {}, some...)
	}
}

// A bucket is a token bucket for bundles and bytes, in integer arithmetic. The zero value is
// full.
type bucket struct {
	bundles, bytes int64 // in units of 1/minuteTokens
	at             Time
	begun          bool
}

// take charges one bundle of size bytes, and reports whether it was within the rate.
func (b *bucket) take(now Time, r Rate, size int64) bool {
	if !b.begun {
		b.bundles, b.bytes, b.begun = r.Bundles*minuteTokens, r.Bytes*minuteTokens, true
	}
	ms := min(now.Sub(b.at), time.Minute).Milliseconds()
	if b.at == 0 || ms > 0 {
		b.bundles = min(b.bundles+ms*r.Bundles, r.Bundles*minuteTokens)
		b.bytes = min(b.bytes+ms*r.Bytes, r.Bytes*minuteTokens)
		b.at = now
	}
	if b.bundles < minuteTokens || b.bytes < size*minuteTokens {
		return false
	}
	b.bundles -= minuteTokens
	b.bytes -= size * minuteTokens
	return true
}

// demote charges a neighbour's rate limit, and reports whether the bundle exceeds it and must
// be served as ROUTINE.
func (cu *custodian) demote(p *peer, prec bundle.Precedence, size int) bool {
	var r Rate
	switch prec {
	case bundle.Flash:
		r = cu.env.limits.Flash
	case bundle.Immediate:
		r = cu.env.limits.Immediate
	case bundle.Priority:
		r = cu.env.limits.Priority
	default:
		return false
	}
	if p.buckets[prec].take(cu.env.now, r, int64(size)) {
		return false
	}
	cu.env.count.Demoted++
	return true
}

// A custodian decides what this node stores, and for how long. It alone adds and removes
// index entries and changes their state.
type custodian struct {
	env    *env
	links  *linkTable
	idx    *index
	tags   *served
	outbox *outbox
	files  *blobTable
	router *router

	victims []ref // candidates for eviction, the next one last
	expiry  Time  // no lifetime ends earlier
	retryAt Time  // when to request refused bundles again
	series  seriesTable

	control  map[[16]byte]controlHead
	byEntry  map[uint32][16]byte // control keys by slot
	judging  map[Token]*arrival  // control objects that await a verdict
	deferred []*arrival          // control objects that await their dependencies
	judgeAt  Time                // when to try those again

	// What was stored before this run. Both are 0 once the downtime has been applied.
	began  uint32 // node time at start, in seconds
	before uint64 // the last arrival number at start
}

// newCustodian returns a custodian without bundles.
func newCustodian(e *env, links *linkTable, idx *index, tags *served, out *outbox, files *blobTable, router *router) *custodian {
	return &custodian{
		env: e, links: links, idx: idx, tags: tags, outbox: out, files: files, router: router,
		expiry: never, retryAt: never, judgeAt: never,
		series:  seriesTable{byID: map[seriesID]*series{}, bySlot: map[uint32]*position{}},
		control: map[[16]byte]controlHead{}, byEntry: map[uint32][16]byte{}, judging: map[Token]*arrival{},
	}
}

// nextAlarm returns when the custodian's earliest timer is due.
func (cu *custodian) nextAlarm() Time { return min(cu.expiry, cu.judgeAt, cu.retryAt) }

// wake expires bundles and retries deferred control objects, if that is due.
func (cu *custodian) wake() {
	if cu.env.now >= cu.expiry {
		cu.expire()
	}
	if cu.env.now >= cu.judgeAt {
		cu.retryDeferred()
	}
}

// meta returns the stored form of an entry, with the key of a control object.
func (cu *custodian) meta(slot uint32) Meta {
	meta := cu.idx.meta(slot)
	if key, ok := cu.byEntry[slot]; ok {
		meta.Key, meta.Number = key, cu.control[key].number
	}
	return meta
}

// deliverTags delivers the stored bundles of newly watched tags and fetches their files.
// With control set, it delivers the stored control objects too.
func (cu *custodian) deliverTags(tags []identity.Tag, control bool) {
	if len(tags) == 0 {
		return
	}
	added := make(map[identity.Tag]bool, len(tags))
	for _, t := range tags {
		added[t] = true
	}
	for slot, e := range cu.idx.all() {
		if added[e.tag] || control && e.kind == uint8(bundle.KindControl) {
			cu.deliver(slot)
			cu.files.fetch(slot)
		}
	}
}

// deliverKept delivers the purged bundles that were kept for an archive user on this node.
func (cu *custodian) deliverKept() {
	for slot, e := range cu.idx.all() {
		if e.state == purged && e.is(flagKept) && cu.tags.archives(e) {
			cu.deliver(slot)
		}
	}
}

// dueRetries returns the refused bundles, highest precedence first, if it is time to request
// them again.
func (cu *custodian) dueRetries() (list []*entry) {
	if cu.env.now < cu.retryAt {
		return nil
	}
	cu.retryAt = never
	for _, e := range cu.idx.all() {
		if e.wanted() && e.left(cu.env.now) > 0 {
			list = append(list, e)
		}
	}
	if len(list) > 0 {
		cu.retryAt = cu.env.now.Add(wantPeriod)
	}
	slices.SortStableFunc(list, func(a, b *entry) int { return int(b.served()) - int(a.served()) })
	return list
}

// seqAtStart returns the last arrival number of earlier runs, or 0 once the downtime is applied.
func (cu *custodian) seqAtStart() uint64 { return cu.before }

// dependenciesChanged retries the deferred objects, and those whose pending verdict turns out
// to be "later".
func (cu *custodian) dependenciesChanged() {
	for _, a := range cu.judging {
		a.stale = true
	}
	cu.retryDeferred()
}

// unverified returns how many control objects are deferred, and how many await a verdict.
func (cu *custodian) unverified() (deferred, judging int) { return len(cu.deferred), len(cu.judging) }

// lost forgets a bundle that the store no longer has.
func (cu *custodian) lost(slot uint32) {
	cu.env.drop(DropStore)
	cu.files.release(slot)
	cu.removeEntry(slot)
}
