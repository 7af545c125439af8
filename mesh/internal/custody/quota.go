package custody

import (
	"cmp"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
)

const (
	retryDelay  = time.Second     // from freeing space to requesting refused bundles
	retryPeriod = 5 * time.Minute // between two such requests
	leastShare  = 25              // per cent of the relay space that any one neighbour may take
	maxVictims  = 1024            // candidates for eviction found by one scan
	forgetMost  = 256             // entries forgotten at once when the index is full
)

// share returns one neighbour's quota of a limit.
func (cu *Custodian) share(limit int64) int64 {
	n := int64(0)
	for _, p := range cu.links.Others() {
		if p.Entries > 0 || p.Links > 0 {
			n++
		}
	}
	return max(limit*leastShare/100, limit/max(n, 1))
}

// admitTomb finds room for the tombstone of a bundle that takes no space yet.
func (cu *Custodian) admitTomb() grant {
	if cu.idx.Bytes()+index.RecordCost <= cu.env.Limits.Bytes {
		return grant{}
	}
	return cu.evict(index.RecordCost, bundle.Flash+1)
}

// A grant is an admission decision: the bundles to evict in the same transaction, or the
// reason for refusal.
type grant struct {
	victims []uint32
	refusal step.Reason
}

// admitOwn finds room for a submitted bundle. Within the reserve it evicts relayed bundles of
// any precedence.
func (cu *Custodian) admitOwn(need int64, served bundle.Precedence) grant {
	if cu.idx.Len() >= cu.env.Limits.Known && !cu.trimIndex() {
		return grant{refusal: step.DropNoSpace}
	}
	if cu.idx.Bytes()+need <= cu.env.Limits.Bytes {
		return grant{}
	}
	if cu.idx.OwnBytes()+need <= cu.idx.OwnReserve() {
		return cu.evict(need, bundle.Flash+1)
	}
	return cu.evict(need, served)
}

// admitFrom finds room within a neighbour's quota. Bundles in custody are evicted only for a
// higher precedence. A bundle for a local recipient (mine) may use the reserve.
func (cu *Custodian) admitFrom(p *link.Peer, need int64, served bundle.Precedence, mine bool) grant {
	if cu.idx.Len() >= cu.env.Limits.Known && !cu.trimIndex() {
		return grant{refusal: step.DropNoSpace}
	}
	if int64(p.Entries)+1 > cu.share(int64(cu.env.Limits.Known)) {
		return grant{refusal: step.DropShare}
	}
	if p.Bytes+need > cu.share(cu.idx.RelayLimit()) {
		return cu.evictOf(p, need, served)
	}
	relayed := cu.idx.Bytes() - cu.idx.OwnBytes()
	if (mine || relayed+need <= cu.idx.RelayLimit()) && cu.idx.Bytes()+need <= cu.env.Limits.Bytes {
		return grant{}
	}
	return cu.evict(need, served)
}

// evict names victims of lower precedence that free as much as is needed.
func (cu *Custodian) evict(need int64, served bundle.Precedence) grant {
	var g grant
	rescanned := false
	for need > 0 {
		if len(cu.victims) == 0 {
			if rescanned {
				return grant{refusal: step.DropNoSpace}
			}
			rescanned = true
			cu.findVictims()
			continue
		}
		last := len(cu.victims) - 1
		r := cu.victims[last]
		e := cu.idx.At(r)
		if e == nil || !evictable(e) || rescanned && slices.Contains(g.victims, r.Slot) { // the scan finds those named already, too
			cu.victims = cu.victims[:last]
			continue
		}
		if e.Served() >= served {
			return grant{refusal: step.DropNoSpace}
		}
		cu.victims = cu.victims[:last]
		g.victims = append(g.victims, r.Slot)
		need -= e.Cost()
	}
	return g
}

// evictOf is evict for a neighbour whose share is used up: only its own
// bundles of lower precedence make room for it.
func (cu *Custodian) evictOf(p *link.Peer, need int64, served bundle.Precedence) (g grant) {
	if served == bundle.Routine {
		return grant{refusal: step.DropShare}
	}
	var all []uint32
	for slot, e := range cu.idx.All() {
		if evictable(e) && e.Ingress == p.Index && e.Served() < served {
			all = append(all, slot)
		}
	}
	slices.SortFunc(all, func(a, b uint32) int { return cu.evictOrder(cu.idx.Entry(a), cu.idx.Entry(b)) })
	for _, slot := range all {
		if need <= 0 {
			break
		}
		g.victims = append(g.victims, slot)
		need -= cu.idx.Entry(slot).Cost()
	}
	if need > 0 {
		return grant{refusal: step.DropShare}
	}
	return g
}

func evictable(e *index.Entry) bool { return e.State == index.Held && !e.Is(index.FlagOwn) }

// findVictims lists the next candidates for eviction: lowest precedence first, then copies
// that are not a last replica, then those of the neighbour that uses most space, with most
// replicas, and oldest.
func (cu *Custodian) findVictims() {
	type candidate struct {
		index.Ref
		e *index.Entry
	}
	var all []candidate
	for slot, e := range cu.idx.All() {
		if evictable(e) {
			all = append(all, candidate{cu.idx.Ref(slot), e})
		}
	}
	slices.SortFunc(all, func(a, b candidate) int { return cu.evictOrder(a.e, b.e) })
	all = all[:min(len(all), maxVictims)]
	cu.victims = cu.victims[:0]
	for _, c := range slices.Backward(all) {
		cu.victims = append(cu.victims, c.Ref)
	}
}

func (cu *Custodian) evictOrder(a, b *index.Entry) int {
	last := func(e *index.Entry) int64 {
		if e.Budget == 1 {
			return 1
		}
		return 0
	}
	done := func(e *index.Entry) int64 { // a local delivery is remembered only while the bundle is stored
		if e.Is(index.FlagConsumed) {
			return 1
		}
		return 0
	}
	for _, d := range [...]int64{
		int64(a.Served()) - int64(b.Served()),
		last(a) - last(b),
		done(a) - done(b),
		cu.links.Peer(b.Ingress).Bytes - cu.links.Peer(a.Ingress).Bytes,
		int64(b.Replicas) - int64(a.Replicas),
		int64(a.Seq) - int64(b.Seq),
	} {
		if d != 0 {
			return int(max(-1, min(1, d)))
		}
	}
	return 0
}

// An eviction holds what is needed to restore an evicted bundle.
type eviction struct {
	at   index.Ref
	file *blob.Descriptor
}

// evicted marks victims as refused. They stay in their set, so that neighbours do not offer
// them, and are requested again when there is room.
func (cu *Custodian) evicted(victims []uint32) (undo []eviction) {
	for _, slot := range victims {
		undo = append(undo, eviction{cu.idx.Ref(slot), cu.files.Retained(slot)})
		cu.env.Drop(step.DropEvicted)
		cu.files.Release(slot)
		cu.router.CancelDirect(slot)
		cu.idx.Entry(slot).Has = 0
		cu.idx.SetState(slot, index.Refused)
	}
	return undo
}

// unevict undoes evictions whose commit failed. Their files are already deleted and are fetched again.
func (cu *Custodian) unevict(victims []eviction) {
	for _, v := range victims {
		if e := cu.idx.At(v.at); e == nil || e.State != index.Refused {
			continue
		}
		cu.idx.SetState(v.at.Slot, index.Held)
		if v.file != nil {
			cu.files.Retain(v.at.Slot, *v.file)
		}
	}
}

func (cu *Custodian) deletions(victims []uint32) (ops []step.Op) {
	for _, slot := range victims {
		ops = append(ops, step.DeleteBundle{ID: cu.idx.Entry(slot).ID})
	}
	return ops
}

// trimIndex frees slots of a full index, in batches because it scans all entries. Superseded
// and expired entries go first, then the oldest expired ones that were delivered here.
func (cu *Custodian) trimIndex() bool {
	var gone, handed []uint32
	for slot, e := range cu.idx.All() {
		switch {
		case e.State == index.Superseded || e.State == index.Expired && !e.Is(index.FlagConsumed):
			gone = append(gone, slot)
		case e.State == index.Expired:
			handed = append(handed, slot)
		}
		if len(gone) == forgetMost {
			break
		}
	}
	if len(gone) == 0 {
		slices.SortStableFunc(handed, func(a, b uint32) int { return cmp.Compare(cu.idx.Entry(a).Deadline, cu.idx.Entry(b).Deadline) })
		gone = handed[:min(len(handed), forgetMost)]
	}
	var ops []step.Op
	for _, slot := range gone {
		if e := cu.idx.Entry(slot); e.Is(index.FlagKept) {
			ops = append(ops, step.DeleteBundle{ID: e.ID})
		}
		cu.removeEntry(slot)
	}
	cu.commitDeletions(ops)
	return len(gone) > 0
}

// RetrySoon schedules a request for refused bundles, because there is new space or a new neighbour.
func (cu *Custodian) RetrySoon() { cu.retryAt = min(cu.retryAt, cu.env.Now.Add(retryDelay)) }

// DueRetries returns the refused bundles, highest precedence first, if it is time to request
// them again.
func (cu *Custodian) DueRetries() (list []*index.Entry) {
	if cu.env.Now < cu.retryAt {
		return nil
	}
	cu.retryAt = step.Never
	for _, e := range cu.idx.All() {
		if e.Wanted() && e.Left(cu.env.Now) > 0 {
			list = append(list, e)
		}
	}
	if len(list) > 0 {
		cu.retryAt = cu.env.Now.Add(retryPeriod)
	}
	slices.SortStableFunc(list, func(a, b *index.Entry) int { return int(b.Served()) - int(a.Served()) })
	return list
}
