package custody

import (
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// A live position with a serial reveals the purge keys of the earlier ones in its series, so
// it acts as their tombstone: a node that stores it deletes them and sends nothing else. A
// purge record is made only if a neighbour does not support series, or the newest position is
// not here to send.

const (
	// maxReplaced bounds the replaced positions that are remembered, in memory only. One
	// that is forgotten costs a transfer if a neighbour still has it, and is replaced again.
	maxReplaced = 4096
	// maxTwins bounds the bundles of one number: anybody can copy a serial.
	maxTwins = 4
)

type seriesID struct {
	tag   identity.Tag
	first bundle.PurgeKey
}

type series struct {
	id     seriesID
	newest bundle.Serial
	slots  []uint32 // of the entries with that serial
}

type position struct {
	*series
	record bundle.PurgeRecord // has its key once the position is replaced
}

type seriesTable struct {
	byID     map[seriesID]*series
	bySlot   map[uint32]*position
	replaced []index.Ref // the oldest first
	restored bool        // the store has been read, so tombstones can be numbered
}

// add notes an entry that is held, refused or purged, and returns the slots that are
// outdated now. Its own is among them if it came late.
func (t *seriesTable) add(slot uint32, r bundle.PurgeRecord) (outdated []uint32) {
	serial := r.Header.Serial
	id := seriesID{r.Header.Tag, serial.Back(1).Key}
	s := t.byID[id]
	if s == nil {
		s = &series{id: id}
		t.byID[id] = s
	}
	switch {
	case serial.Number < s.newest.Number:
		outdated = []uint32{slot}
	case serial.Number > s.newest.Number:
		outdated = s.slots
		s.newest = serial
		s.slots = []uint32{slot}
	case len(s.slots) < maxTwins:
		s.slots = append(s.slots, slot)
	default:
		return nil
	}
	t.bySlot[slot] = &position{s, bundle.PurgeRecord{Hop: bundle.Hop{Count: r.Hop.Count}, Header: r.Header, PayloadHash: r.PayloadHash}}
	return outdated
}

func (t *seriesTable) remove(slot uint32) {
	p := t.bySlot[slot]
	if p == nil {
		return
	}
	delete(t.bySlot, slot)
	if i := slices.Index(p.slots, slot); i >= 0 {
		p.slots = slices.Delete(p.slots, i, i+1)
		if len(p.slots) == 0 {
			delete(t.byID, p.id)
		}
	}
}

// successor returns the slot of the newest position of a series, 0 if that is not held.
func (s *series) successor(idx *index.Index) uint32 {
	for _, slot := range s.slots {
		if idx.Entry(slot).State == index.Held {
			return slot
		}
	}
	return 0
}

// replacedAt returns the position in a slot if it was replaced without a purge record.
func (t *seriesTable) replacedAt(idx *index.Index, slot uint32) *position {
	if idx.Entry(slot).State != index.Superseded {
		return nil
	}
	return t.bySlot[slot]
}

// ReleasedKey returns the purge key of a replaced position for a neighbour on a channel
// that still holds it, unless the channel offers the successor.
func (cu *Custodian) ReleasedKey(slot uint32) (bundle.PurgeKey, bool) {
	p := cu.series.replacedAt(cu.idx, slot)
	if p == nil || cu.idx.Entry(p.successor(cu.idx)).Is(index.FlagInSet) {
		return bundle.PurgeKey{}, false
	}
	return p.record.Key, true
}

func needsPurges(l *link.Link) bool { return l.Ready && !l.PeerSupports(frame.FeatureSeries) }

// joinSeries lets a bundle or tombstone replace the earlier positions of its series. A blind
// agent replaces nothing: any release may read its USB drive or core.
func (cu *Custodian) joinSeries(slot uint32, r bundle.PurgeRecord) {
	h := r.Header
	live := h.Kind == bundle.KindMessage && h.Flags&(bundle.FlagLive|bundle.FlagArchive) == bundle.FlagLive
	if !live || h.Serial.Number == 0 || cu.idx.Entry(slot).Size > routing.FloodMax || cu.env.Config.Blind || cu.series.bySlot[slot] != nil {
		return
	}
	for _, old := range cu.series.add(slot, r) {
		cu.replace(old)
	}
	for len(cu.series.replaced) > maxReplaced {
		oldest := cu.series.replaced[0]
		cu.series.replaced = cu.series.replaced[1:]
		if e := cu.idx.At(oldest); e != nil && e.State == index.Superseded {
			cu.removeEntry(oldest.Slot)
		}
	}
}

// replace removes an outdated position if the released key fits it, as a purge record would.
func (cu *Custodian) replace(slot uint32) {
	e, p := cu.idx.Entry(slot), cu.series.bySlot[slot]
	p.record.Key = p.newest.Back(p.record.Header.Serial.Number + 1).Key
	if e.State != index.Held && e.State != index.Refused || !p.record.Valid() {
		cu.series.remove(slot)
		return
	}
	next := p.successor(cu.idx)
	if cu.series.restored && (next == 0 || cu.links.Any(needsPurges)) {
		cu.purgeReplaced(slot)
		return
	}
	if next != 0 && e.Is(index.FlagInSet) {
		cu.router.CancelDirect(next) // it has to get to all who have this one
	}
	if e.State == index.Held || e.Is(index.FlagOwn) {
		cu.commitDeletions([]step.Op{step.DeleteBundle{ID: e.ID}})
	}
	cu.idx.RemoveFromSet(slot)
	cu.router.Forget(slot)
	e.Set(index.FlagDirect, false)
	cu.idx.SetState(slot, index.Superseded)
	cu.env.Drop(step.DropSuperseded)
	cu.series.replaced = append(cu.series.replaced, cu.idx.Ref(slot))
	cu.RetrySoon()
}

func (cu *Custodian) purgeReplaced(slot uint32) {
	p := cu.series.bySlot[slot]
	if cu.applyPurge(p.record, cu.idx.Entry(slot).ID, nil, func(error) {}) == frame.CodeDurable {
		cu.series.remove(slot)
	}
}

// HeldByPeer handles a neighbour that has an entry. If that is a replaced position, the
// neighbour gets its successor or a purge record.
func (cu *Custodian) HeldByPeer(l *link.Link, slot uint32) {
	p := cu.series.replacedAt(cu.idx, slot)
	if p == nil {
		return
	}
	if next := p.successor(cu.idx); next != 0 && !needsPurges(l) {
		cu.router.SeenElsewhere(next)
		return
	}
	cu.purgeReplaced(slot)
}
