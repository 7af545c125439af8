package gateway

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/internal/transport/topology"
)

const (
	tableBytes = 4 << 20 // of notes in memory
	recordCost = 256     // besides a note's payload
)

// A record is a note whose bundle is on this node.
type record struct {
	note
	address
	id      bundle.ID
	signer  identity.NodeID
	via     identity.NodeID // the neighbour that it came from
	made    time.Time       // by the bundle's age
	arrived time.Time       // zero if that was before this run
	life    time.Duration
	cost    int
	nets    *topology.Announcement // parsed from the note
}

// A table holds the notes. It needs no file, because their bundles are in the store.
type table struct {
	records map[bundle.ID]*record
	charged map[identity.NodeID]int
	total   int
	version uint64 // counts changes
}

func newTable() table {
	return table{records: map[bundle.ID]*record{}, charged: map[identity.NodeID]int{}}
}

// add makes room at the expense of whoever has signed most, and first of non-members, whose
// notes are kept only because a certificate may arrive after them.
func (t *table) add(r *record, member func(identity.NodeID) bool) {
	t.remove(r.id)
	t.records[r.id] = r
	t.charged[r.signer] += r.cost
	t.total += r.cost
	t.version++
	for t.total > tableBytes {
		var largest identity.NodeID
		for id, cost := range t.charged {
			if !member(id) {
				largest = id
				break
			}
			if cost > t.charged[largest] {
				largest = id
			}
		}
		var oldest *record
		for _, r := range t.records {
			if r.signer == largest && (oldest == nil || r.made.Before(oldest.made)) {
				oldest = r
			}
		}
		t.remove(oldest.id)
	}
}

func (t *table) remove(id bundle.ID) {
	r := t.records[id]
	if r == nil {
		return
	}
	delete(t.records, id)
	t.total -= r.cost
	t.version++
	t.charged[r.signer] -= r.cost
	if t.charged[r.signer] == 0 {
		delete(t.charged, r.signer)
	}
}

// valid returns the notes of members, the youngest first.
func (t *table) valid(member func(identity.NodeID) bool) []*record {
	members := map[identity.NodeID]bool{}
	for id := range t.charged {
		members[id] = member(id)
	}
	list := slices.DeleteFunc(slices.Collect(maps.Values(t.records)), func(r *record) bool { return !members[r.signer] })
	slices.SortFunc(list, func(a, b *record) int { return cmp.Or(b.made.Compare(a.made), a.signer.Compare(b.signer)) })
	return list
}

// otherGateways returns the newest status of each gateway but self, in the order of notes.
func otherGateways(notes []*record, self identity.NodeID) (list []*record) {
	newest := map[identity.NodeID]*record{}
	for _, r := range notes {
		// Of equal numbers the oldest counts: anybody can put a status into a new bundle.
		if old := newest[r.signer]; r.Status != nil && (old == nil || r.Status.Number >= old.Status.Number) {
			newest[r.signer] = r
		}
	}
	for _, r := range notes {
		if newest[r.signer] == r && r.signer != self && r.Status.State != stateRetired {
			list = append(list, r)
		}
	}
	return list
}
