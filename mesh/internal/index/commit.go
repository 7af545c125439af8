package index

import (
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/step"
)

const maxPending = 8 << 20 // payload bytes being written at which neighbours get no more credit

// Commit emits a store transaction. done is called with its result in a later step.
func (x *Index) Commit(done func(error), ops ...step.Op) {
	x.commit(done, onlyTransient(ops), ops)
}

// CommitLazy is Commit for a transaction that a power cut may undo.
func (x *Index) CommitLazy(done func(error), ops ...step.Op) { x.commit(done, true, ops) }

func (x *Index) commit(done func(error), lazy bool, ops []step.Op) {
	if loses(ops) {
		x.links.ExpediteAcks()
	}
	x.commitN++
	x.commits[x.commitN] = done
	x.env.Emit(step.Commit{Commit: x.commitN, Ops: ops, Lazy: lazy})
}

// onlyTransient reports whether a transaction stores or purges a transient bundle, and otherwise
// only deletes bundles.
func onlyTransient(ops []step.Op) (found bool) {
	for _, op := range ops {
		switch op := op.(type) {
		case step.DeleteBundle:
			continue
		case step.PutBundle:
			found = transient(op.Record.Header)
		case step.PutTombstone:
			found = transient(op.Tombstone.Record.Header)
		default:
			found = false
		}
		if !found {
			return false
		}
	}
	return found
}

// transient reports whether a bundle is a live position that the next one makes up for: it is
// neither urgent nor archived.
func transient(h bundle.Header) bool {
	return h.Kind == bundle.KindMessage && h.Flags&(bundle.FlagLive|bundle.FlagArchive) == bundle.FlagLive && h.Precedence < bundle.Immediate
}

// Committed passes the result of a transaction to its callback.
func (x *Index) Committed(commit uint64, err error) {
	done, ok := x.commits[commit]
	if !ok {
		return
	}
	delete(x.commits, commit)
	if err != nil {
		x.env.Count.CommitErrors++
	}
	done(err)
}

// BeginWrite counts payload bytes that wait for the disk.
func (x *Index) BeginWrite(size int) { x.writing += int64(size) }

// EndWrite uncounts them, and lifts the backpressure once the store has caught up.
func (x *Index) EndWrite(size int) {
	x.writing -= int64(size)
	if !x.Backlogged() {
		x.links.ResumeCredit()
	}
}

// Backlogged reports whether so much waits for the disk that neighbours must pause.
func (x *Index) Backlogged() bool { return x.writing >= maxPending }

// loses reports whether a transaction deletes a tombstone, or a bundle without leaving one.
// Delayed acknowledgements must go first, or they would accept custody of something that is gone.
func loses(ops []step.Op) bool {
	var purged bundle.ID
	for _, op := range ops {
		if op, ok := op.(step.PutTombstone); ok {
			purged = op.Tombstone.ID
		}
	}
	return slices.ContainsFunc(ops, func(op step.Op) bool {
		if _, ok := op.(step.DropTomb); ok {
			return true
		}
		gone, ok := op.(step.DeleteBundle)
		return ok && gone.ID != purged
	})
}

// Meta returns the stored form of an entry. For a control object the caller adds Key and Number.
func (x *Index) Meta(slot uint32) step.Meta {
	e := x.Entry(slot)
	meta := step.Meta{
		Own: e.Is(FlagOwn), Consumed: e.Is(FlagConsumed), Urgent: e.Is(FlagUrgent), Served: e.Served(),
		Budget: e.Budget, Replicas: e.Replicas, Seq: e.Seq, Stored: e.Stored, Deadline: e.Deadline,
	}
	if e.Ingress != 0 {
		meta.Ingress = x.links.Peer(e.Ingress).ID
	}
	if e.Kind == uint8(bundle.KindBlob) && !x.env.Config.Opsec {
		meta.Number = ReplicasCounted
	}
	if x.NoReceipt(slot) {
		meta.Number = WithoutReceipt
	}
	return meta
}

// ReplicasCounted is the Meta.Number of a file's bundle whose budget counts replicas. Release
// 1 wrote 0, because every node fetched every file.
const ReplicasCounted = 1

// WithoutReceipt is the Meta.Number of a message that nobody will confirm. Earlier releases ignore it.
const WithoutReceipt = 2

// NextSeq assigns an arrival number. Settle must follow when the entry can be offered or has failed.
func (x *Index) NextSeq() uint64 {
	x.seq++
	x.unsettled = append(x.unsettled, x.seq)
	return x.seq
}

// Settle marks an arrival number as finished.
func (x *Index) Settle(seq uint64) {
	i, ok := slices.BinarySearch(x.unsettled, seq)
	switch {
	case !ok:
	case i == 0: // the usual case, in constant time
		x.unsettled = x.unsettled[1:]
	default:
		x.unsettled = slices.Delete(x.unsettled, i, i+1)
	}
}

// SettledSeq returns the arrival number up to which everything can be offered. A neighbour may
// use it as its cursor.
func (x *Index) SettledSeq() uint64 {
	if len(x.unsettled) > 0 {
		return x.unsettled[0] - 1
	}
	return x.seq
}

// LastSeq returns the latest arrival number.
func (x *Index) LastSeq() uint64 { return x.seq }

// RestoreSeq makes later arrival numbers exceed one that was found in the store.
func (x *Index) RestoreSeq(seq uint64) { x.seq = max(x.seq, seq) }
