// Package index is the mesh machine's in-memory view of the store: an entry for each known
// bundle, the space that entries take, the sets that are reconciled, and the commits in
// progress. It makes no decisions.
package index

import (
	"iter"
	"math/bits"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// An Index finds entries by short id. It holds the live short id of every known bundle,
// and for a purged one also the short id with the purged bit.
//
// Neighbours cannot distinguish two bundles with the same short id, so the second is
// rejected. The probability is 3e-10 at 100,000 bundles, and an attacker can only make
// two of their own bundles collide.
type Index struct {
	env   *step.Env
	links *link.Table

	entries []Entry // by slot; slot 0 stays empty and means "unknown"
	unused  []uint32
	byShort map[uint64]uint32
	flags   []uint16 // by slot, as an entry has no room for them: the header flags, and noReceipt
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

// New returns an empty index.
func New(e *step.Env, links *link.Table) *Index {
	return &Index{
		env: e, links: links, entries: make([]Entry, 1), byShort: map[uint64]uint32{},
		sets: newSets(), rootStale: true, commits: map[uint64]func(error){},
	}
}

// Entry returns the entry in a slot. The pointer is valid until an entry is added.
func (x *Index) Entry(slot uint32) *Entry { return &x.entries[slot] }

// Lookup returns the slot of a live or purged short id, or 0 if it is unknown.
func (x *Index) Lookup(short uint64) uint32 { return x.byShort[short] }

// Slots returns the number of slots, used or not.
func (x *Index) Slots() int { return len(x.entries) }

// A Ref is a weak reference to an entry. It becomes invalid when the slot is reused.
type Ref struct {
	Slot  uint32
	stamp uint32
}

// Ref returns a reference to the entry in a slot.
func (x *Index) Ref(slot uint32) Ref { return Ref{slot, x.entries[slot].stamp()} }

// stamp differs between the bundles that use a slot one after another.
func (e *Entry) stamp() uint32 {
	return uint32(e.ID[0]) | uint32(e.ID[1])<<8 | uint32(e.ID[2])<<16 | uint32(e.ID[3])<<24
}

// At returns the entry that a reference names, or nil if it is gone.
func (x *Index) At(r Ref) *Entry {
	e := &x.entries[r.Slot]
	if e.State == Free || e.stamp() != r.stamp {
		return nil
	}
	return e
}

// Len returns the number of known bundles.
func (x *Index) Len() int { return len(x.entries) - 1 - len(x.unused) }

// Short returns the short id of a live bundle.
func (x *Index) Short(id bundle.ID) uint64 { return x.env.Config.Salt.Short(id, false) }

// Find returns the slot of a bundle, 0 if it is unknown.
func (x *Index) Find(id bundle.ID) uint32 {
	slot := x.byShort[x.Short(id)]
	if slot != 0 && x.entries[slot].ID != id {
		return 0
	}
	return slot
}

// Collides reports whether another bundle holds the short id of this one.
func (x *Index) Collides(id bundle.ID) bool {
	slot := x.byShort[x.Short(id)]
	return slot != 0 && x.entries[slot].ID != id
}

// Add inserts an entry, charges its space and returns its slot.
func (x *Index) Add(e Entry) uint32 {
	slot := uint32(len(x.entries))
	if n := len(x.unused); n > 0 {
		slot, x.unused = x.unused[n-1], x.unused[:n-1]
		x.entries[slot] = e
	} else {
		x.entries = append(x.entries, e)
	}
	x.byShort[x.Short(e.ID)] = slot
	x.mark(slot)
	x.charge(&e, e.Cost())
	x.links.Peer(e.Ingress).Entries++
	return slot
}

// mark brings routed up to date with an entry's state.
func (x *Index) mark(slot uint32) {
	for int(slot/64) >= len(x.routed) {
		x.routed = append(x.routed, 0)
	}
	e, bit := &x.entries[slot], uint64(1)<<(slot%64)
	x.routed[slot/64] &^= bit
	if e.Is(FlagArchive) && e.State == Purged || e.State != Purged && (e.Size > routing.FloodMax || e.Kind == uint8(bundle.KindBlob)) {
		x.routed[slot/64] |= bit
	}
}

// NextRouted returns the next slot with a sprayed bundle, a file or an archive's tombstone, or 0.
func (x *Index) NextRouted(after uint32) uint32 {
	for slot := after + 1; int(slot/64) < len(x.routed); slot += 64 - slot%64 {
		if rest := x.routed[slot/64] >> (slot % 64); rest != 0 {
			return slot + uint32(bits.TrailingZeros64(rest))
		}
	}
	return 0
}

// AllRouted yields the entries that NextRouted finds.
func (x *Index) AllRouted() iter.Seq2[uint32, *Entry] {
	return func(yield func(uint32, *Entry) bool) {
		for slot := x.NextRouted(0); slot != 0 && yield(slot, &x.entries[slot]); slot = x.NextRouted(slot) {
		}
	}
}

// Alias also registers an entry under its purged short id.
func (x *Index) Alias(slot uint32) {
	x.byShort[x.env.Config.Salt.Short(x.entries[slot].ID, true)] = slot
}

// Remove forgets an entry and releases its space.
func (x *Index) Remove(slot uint32) {
	e := &x.entries[slot]
	x.RemoveFromSet(slot)
	x.Touch(e)
	x.charge(e, -e.Cost())
	x.links.Peer(e.Ingress).Entries--
	delete(x.byShort, x.Short(e.ID))
	if p := x.env.Config.Salt.Short(e.ID, true); x.byShort[p] == slot {
		delete(x.byShort, p)
	}
	*e = Entry{}
	x.mark(slot)
	x.unused = append(x.unused, slot)
}

// All yields every known entry in slot order.
func (x *Index) All() iter.Seq2[uint32, *Entry] {
	return func(yield func(uint32, *Entry) bool) {
		for i := 1; i < len(x.entries); i++ {
			if e := &x.entries[i]; e.State != Free && !yield(uint32(i), e) {
				return
			}
		}
	}
}

// ShortInSet returns the short id that represents an entry in its set.
func (x *Index) ShortInSet(e *Entry) uint64 {
	return x.env.Config.Salt.Short(e.ID, e.State == Purged)
}

// Scope returns the routing scope of an entry. Purge records are small, so they flood even if
// the bundle was sprayed.
func (x *Index) Scope(e *Entry) routing.Scope {
	size := int(e.Size)
	if e.State == Purged {
		size = 0
	}
	return routing.ScopeOf(bundle.Header{Kind: bundle.Kind(e.Kind), Precedence: e.Precedence}, size, x.env.Config.Opsec)
}

// members yields the short ids of a scope's set.
func (x *Index) members(s routing.Scope) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, e := range x.All() {
			if e.Is(FlagInSet) && x.Scope(e) == s && !yield(x.ShortInSet(e)) {
				return
			}
		}
	}
}

// Originates reports whether a bundle entered the mesh at this node: it was submitted here or
// came from the core.
func (x *Index) Originates(e *Entry) bool {
	return e.Is(FlagOwn) || x.links.IsCore(e.Ingress)
}

// LinkUp clears what was known about the previous user of the link's slot.
func (x *Index) LinkUp(l *link.Link) {
	for _, e := range x.All() {
		e.Has &^= l.Bit
	}
}

// SetFlags records the header flags of the bundle in a slot.
func (x *Index) SetFlags(slot uint32, f bundle.Flags) {
	x.flags = append(x.flags, make([]uint16, max(0, int(slot)+1-len(x.flags)))...)
	x.flags[slot] = uint16(uint8(f))
}

// noReceipt is the bit of flags that SetNoReceipt sets.
const noReceipt = 1 << 8

// SetNoReceipt records that nobody will confirm the bundle in a slot. Call it after SetFlags.
func (x *Index) SetNoReceipt(slot uint32) { x.flags[slot] |= noReceipt }

// NoReceipt reports whether SetNoReceipt was called for the bundle in a slot.
func (x *Index) NoReceipt(slot uint32) bool {
	return int(slot) < len(x.flags) && x.flags[slot]&noReceipt != 0
}

// Flagged reports whether the bundle in a slot has a header flag.
func (x *Index) Flagged(slot uint32, f bundle.Flags) bool {
	return int(slot) < len(x.flags) && bundle.Flags(uint8(x.flags[slot]))&f != 0
}

// TrackChanges turns the list of changed bundles on or off.
func (x *Index) TrackChanges(on bool) { x.tracking = on }

// Touch adds an entry to the list of changed bundles.
func (x *Index) Touch(e *Entry) {
	if x.tracking {
		x.changed = append(x.changed, e.ID)
	}
}

// Changes empties the list of changed bundles. The result is valid until the next change.
func (x *Index) Changes() []bundle.ID {
	ids := x.changed
	x.changed = ids[:0]
	return ids
}

// Resalt recomputes all short ids and sets after a change of generation, and returns the
// slots by their previous short ids. If two bundles now collide, both stay, but only one
// can be reconciled.
func (x *Index) Resalt() (previous map[uint64]uint32) {
	previous = x.byShort
	x.byShort = make(map[uint64]uint32, len(previous))
	x.sets, x.rootStale = newSets(), true
	for slot, e := range x.All() {
		x.byShort[x.Short(e.ID)] = slot
		if e.State == Purged {
			x.Alias(slot)
		}
		if e.Is(FlagInSet) {
			x.sets.change(x.Scope(e), x.ShortInSet(e), 1)
		}
	}
	return previous
}
