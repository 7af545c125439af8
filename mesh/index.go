package mesh

import (
	"iter"
	"math/bits"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

// maxKnown bounds the index whatever the configuration says.
const maxKnown = 300_000

// A state is the stage of a known bundle's life on this node.
type state uint8

// The states.
const (
	free       state = iota // slot not in use
	pending                 // being written; not offered yet
	held                    // on disk
	purging                 // on disk, its tombstone being written
	purged                  // tombstone on disk
	refused                 // no space, or corrupt on disk; to be requested again
	superseded              // a newer control object or live position has come; not in the set
	expired                 // lifetime ended; remembered for a while, not in the set
)

// The flags of an entry.
const (
	flagOwn      = 1 << iota // submitted here
	flagConsumed             // delivered locally
	flagUrgent               // revocation or configuration
	flagInSet                // its short id is in its scope's set
	flagArchive              // FlagArchive: kept at its origin when purged
	flagKept                 // purged, yet still on disk
	flagDemoted              // over its neighbour's rate: served as ROUTINE
)

// An entry is the in-memory record of a known bundle. It takes 64 bytes.
type entry struct {
	id         bundle.ID
	seq        uint64 // arrival order, 0 if never stored
	has        uint64 // bit per link slot: that neighbour has it, or must not be sent it again
	tag        identity.Tag
	deadline   uint32 // node time in seconds
	stored     uint32 // node time in seconds
	life       uint32 // lifetime in seconds
	size       uint32 // of the payload
	ingress    uint16 // index of the peer that is charged; 0 is this node
	flags      uint8
	state      state
	precedence bundle.Precedence // as in its header
	kind       uint8             // bundle.Kind, 255 for those that do not fit
	budget     uint8             // replicas this copy may still make
	replicas   uint8             // neighbours that acknowledged custody
}

// is reports whether any of the given flags is set.
func (e *entry) is(flag uint8) bool { return e.flags&flag != 0 }

// set sets or clears a flag.
func (e *entry) set(flag uint8, on bool) {
	if on {
		e.flags |= flag
	} else {
		e.flags &^= flag
	}
}

// served returns the precedence with which this node schedules the bundle.
func (e *entry) served() bundle.Precedence {
	if e.is(flagDemoted) {
		return bundle.Routine
	}
	return e.precedence
}

// onDisk reports whether the payload can be read.
func (e *entry) onDisk() bool {
	return e.state == held || e.state == purging || e.state == purged && e.is(flagKept)
}

// age returns the bundle's age in seconds.
func (e *entry) age(now Time) uint32 {
	left := int64(e.deadline) - int64(now.secs())
	return uint32(min(max(int64(e.life)-left, 0), int64(e.life)))
}

// left returns the remaining lifetime in seconds, negative after expiry.
func (e *entry) left(now Time) int64 { return int64(e.deadline) - int64(now.secs()) }

// An index finds entries by short id. It holds the live short id of every known bundle,
// and for a purged one also the short id with the purged bit.
//
// Neighbours cannot distinguish two bundles with the same short id, so the second is
// rejected. The probability is 3e-10 at 100,000 bundles, and an attacker can only make
// two of their own bundles collide.
type index struct {
	env   *env
	links *linkTable

	entries []entry // by slot; slot 0 stays empty and means "unknown"
	unused  []uint32
	byShort map[uint64]uint32
	flags   []uint8 // header flags by slot, for which an entry has no room
	// routed has a bit for each slot that may go to selected neighbours only. Such entries
	// are few and are scanned often.
	routed []uint64

	sets      sets
	root      [16]byte
	rootStale bool

	total, own int64    // bytes charged for all bundles, and for this node's own
	seq        uint64   // the last arrival number
	unsettled  []uint64 // arrival numbers that cannot be offered yet, ascending

	commits map[uint64]func(error)
	commitN uint64
	writing int64 // payload bytes in unfinished commits

	tracking bool
	changed  []bundle.ID
}

// newIndex returns an empty index.
func newIndex(e *env, links *linkTable) *index {
	return &index{
		env: e, links: links, entries: make([]entry, 1), byShort: map[uint64]uint32{},
		sets: newSets(), rootStale: true, commits: map[uint64]func(error){},
	}
}

// A ref is a weak reference to an entry. It becomes invalid when the slot is reused.
type ref struct {
	slot  uint32
	stamp uint32
}

// ref returns a reference to the entry in a slot.
func (x *index) ref(slot uint32) ref { return ref{slot, x.entries[slot].stamp()} }

// stamp differs between the bundles that use a slot one after another.
func (e *entry) stamp() uint32 {
	return uint32(e.id[0]) | uint32(e.id[1])<<8 | uint32(e.id[2])<<16 | uint32(e.id[3])<<24
}

// at returns the entry that a reference names, or nil if it is gone.
func (x *index) at(r ref) *entry {
	e := &x.entries[r.slot]
	if e.state == free || e.stamp() != r.stamp {
		return nil
	}
	return e
}

// len returns the number of known bundles.
func (x *index) len() int { return len(x.entries) - 1 - len(x.unused) }

// short returns the short id of a live bundle.
func (x *index) short(id bundle.ID) uint64 { return x.env.config.Salt.Short(id, false) }

// find returns the slot of a bundle, 0 if it is unknown.
func (x *index) find(id bundle.ID) uint32 {
	slot := x.byShort[x.short(id)]
	if slot != 0 && x.entries[slot].id != id {
		return 0
	}
	return slot
}

// collides reports whether another bundle holds the short id of this one.
func (x *index) collides(id bundle.ID) bool {
	slot := x.byShort[x.short(id)]
	return slot != 0 && x.entries[slot].id != id
}

// add inserts an entry, charges its space and returns its slot.
func (x *index) add(e entry) uint32 {
	slot := uint32(len(x.entries))
	if n := len(x.unused); n > 0 {
		slot, x.unused = x.unused[n-1], x.unused[:n-1]
		x.entries[slot] = e
	} else {
		x.entries = append(x.entries, e)
	}
	x.byShort[x.short(e.id)] = slot
	x.mark(slot)
	x.charge(&e, e.cost())
	x.links.peer(e.ingress).entries++
	return slot
}

// mark brings routed up to date with an entry's state.
func (x *index) mark(slot uint32) {
	for int(slot/64) >= len(x.routed) {
		x.routed = append(x.routed, 0)
	}
	e, bit := &x.entries[slot], uint64(1)<<(slot%64)
	x.routed[slot/64] &^= bit
	if e.is(flagArchive) && e.state == purged || e.state != purged && (e.size > routing.FloodMax || e.kind == uint8(bundle.KindBlob)) {
		x.routed[slot/64] |= bit
	}
}

// nextRouted returns the next slot with a sprayed bundle, a file or an archive's tombstone, or
// 0.
func (x *index) nextRouted(after uint32) uint32 {
	for slot := after + 1; int(slot/64) < len(x.routed); slot += 64 - slot%64 {
		if rest := x.routed[slot/64] >> (slot % 64); rest != 0 {
			return slot + uint32(bits.TrailingZeros64(rest))
		}
	}
	return 0
}

// allRouted yields the entries that NextRouted finds.
func (x *index) allRouted() iter.Seq2[uint32, *entry] {
	return func(yield func(uint32, *entry) bool) {
		for slot := x.nextRouted(0); slot != 0 && yield(slot, &x.entries[slot]); slot = x.nextRouted(slot) {
		}
	}
}

// alias also registers an entry under its purged short id.
func (x *index) alias(slot uint32) {
	x.byShort[x.env.config.Salt.Short(x.entries[slot].id, true)] = slot
}

// remove forgets an entry and releases its space.
func (x *index) remove(slot uint32) {
	e := &x.entries[slot]
	x.removeFromSet(slot)
	x.touch(e)
	x.charge(e, -e.cost())
	x.links.peer(e.ingress).entries--
	delete(x.byShort, x.short(e.id))
	if p := x.env.config.Salt.Short(e.id, true); x.byShort[p] == slot {
		delete(x.byShort, p)
	}
	*e = entry{}
	x.mark(slot)
	x.unused = append(x.unused, slot)
}

// all yields every known entry in slot order.
func (x *index) all() iter.Seq2[uint32, *entry] {
	return func(yield func(uint32, *entry) bool) {
		for i := 1; i < len(x.entries); i++ {
			if e := &x.entries[i]; e.state != free && !yield(uint32(i), e) {
				return
			}
		}
	}
}

// setShort returns the short id that represents an entry in its set.
func (x *index) setShort(e *entry) uint64 {
	return x.env.config.Salt.Short(e.id, e.state == purged)
}

// scope returns the routing scope of an entry. Purge records are small, so they flood even if
// the bundle was sprayed.
func (x *index) scope(e *entry) routing.Scope {
	size := int(e.size)
	if e.state == purged {
		size = 0
	}
	return routing.ScopeOf(bundle.Header{Kind: bundle.Kind(e.kind), Precedence: e.precedence}, size, x.env.config.Opsec)
}

// members yields the short ids of a scope's set.
func (x *index) members(s routing.Scope) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, e := range x.all() {
			if e.is(flagInSet) && x.scope(e) == s && !yield(x.setShort(e)) {
				return
			}
		}
	}
}

// entry returns the entry in a slot. The pointer is valid until an entry is added.
func (x *index) entry(slot uint32) *entry { return &x.entries[slot] }

// lookup returns the slot of a live or purged short id, or 0 if it is unknown.
func (x *index) lookup(short uint64) uint32 { return x.byShort[short] }

// slots returns the number of slots, used or not.
func (x *index) slots() int { return len(x.entries) }

// linkUp clears what was known about the previous user of the link's slot.
func (x *index) linkUp(l *link) {
	for _, e := range x.all() {
		e.has &^= l.bit
	}
}

// setFlags records the header flags of the bundle in a slot.
func (x *index) setFlags(slot uint32, f bundle.Flags) {
	x.flags = append(x.flags, make([]uint8, max(0, int(slot)+1-len(x.flags)))...)
	x.flags[slot] = uint8(f)
}

// flagged reports whether the bundle in a slot has a header flag.
func (x *index) flagged(slot uint32, f bundle.Flags) bool {
	return int(slot) < len(x.flags) && bundle.Flags(x.flags[slot])&f != 0
}

// trackChanges turns the list of changed bundles on or off.
func (x *index) trackChanges(on bool) { x.tracking = on }

// touch adds an entry to the list of changed bundles.
func (x *index) touch(e *entry) {
	if x.tracking {
		x.changed = append(x.changed, e.id)
	}
}

// changes empties the list of changed bundles. The result is valid until the next change.
func (x *index) changes() []bundle.ID {
	ids := x.changed
	x.changed = ids[:0]
	return ids
}

// bytes returns the space that all entries are charged.
func (x *index) bytes() int64 { return x.total }

// ownBytes returns the space that this node's own bundles are charged.
func (x *index) ownBytes() int64 { return x.own }

// beginWrite counts payload bytes that wait for the disk.
func (x *index) beginWrite(size int) { x.writing += int64(size) }

// endWrite uncounts them, and lifts the backpressure once the store has caught up.
func (x *index) endWrite(size int) {
	if x.writing -= int64(size); !x.backlogged() {
		x.links.resumeCredit()
	}
}

// backlogged reports whether so much waits for the disk that neighbours must pause.
func (x *index) backlogged() bool { return x.writing >= maxPending }

// lastSeq returns the latest arrival number.
func (x *index) lastSeq() uint64 { return x.seq }

// restoreSeq makes later arrival numbers exceed one that was found in the store.
func (x *index) restoreSeq(seq uint64) { x.seq = max(x.seq, seq) }

// prints returns the fingerprint of each scope's set.
func (x *index) prints() (p [routing.Scopes]reconcile.Fingerprint) {
	for i := range p {
		p[i] = x.sets.sketch[i].Fingerprint()
	}
	return p
}

// rootChanged reports whether a set has changed since the root was last computed.
func (x *index) rootChanged() bool { return x.rootStale }

// invalidateRoot has the root computed and compared again.
func (x *index) invalidateRoot() { x.rootStale = true }

// snapshot freezes a view of a scope's set. The caller must release it.
func (x *index) snapshot(scope routing.Scope) *snapshot {
	n := &snapshot{scope: scope, count: x.sets.sketch[scope].Fingerprint().Count}
	x.sets.open[scope] = append(x.sets.open[scope], n)
	return n
}

// release ends a snapshot, which may be nil. After the last one the sketch shrinks again.
func (x *index) release(n *snapshot) {
	if n == nil {
		return
	}
	open := slices.DeleteFunc(x.sets.open[n.scope], func(other *snapshot) bool { return other == n })
	if x.sets.open[n.scope] = open; len(open) == 0 {
		x.sets.sketch[n.scope].Shrink()
	}
}
