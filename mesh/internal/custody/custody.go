// Package custody manages a bundle's life on a node: admission within quotas, local delivery,
// eviction, purge and expiry. It acknowledges and forwards a bundle only after the store has
// synced it.
package custody

import (
	"slices"

	"outrider/mesh/blob"
	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/outbox"
	"outrider/mesh/internal/step"
	"outrider/mesh/internal/watch"
)

// A Custodian decides what this node stores, and for how long. It alone adds and removes
// index entries and changes their state.
type Custodian struct {
	env    *step.Env
	links  *link.Table
	idx    *index.Index
	tags   *watch.List
	outbox *outbox.Outbox
	files  Files
	router Router

	spare   map[uint32]bool // slots of the bundles that came as spare copies
	victims []index.Ref     // candidates for eviction, the next one last
	expiry  step.Time       // no lifetime ends earlier
	retryAt step.Time       // when to request refused bundles again
	series  seriesTable

	control  map[[16]byte]controlHead
	byEntry  map[uint32][16]byte     // control keys by slot
	judging  map[step.Token]*Arrival // control objects that await a verdict
	deferred []*Arrival              // control objects that await their dependencies
	judgeAt  step.Time               // when to try those again

	// What was stored before this run. Both are 0 once the downtime has been applied.
	began  uint32 // node time at start, in seconds
	before uint64 // the last arrival number at start
}

// Files is what this package needs of a files.Table.
type Files interface {
	Fetch(slot uint32)
	Retain(slot uint32, d blob.Descriptor)
	Retained(slot uint32) *blob.Descriptor
	Release(slot uint32)
}

// Router is what this package needs of a router.Router.
type Router interface {
	ReplicasShared(l *link.Link, at index.Ref)
	FileBudget(d *blob.Descriptor) uint8
	Forget(slot uint32)
	SendDirect(slot uint32, file *blob.Descriptor, nodes []identity.NodeID, dialled bool)
	ReceiveDirect(slot uint32, l *link.Link, h frame.Head)
	Stored(slot uint32)
	IsDirect(l *link.Link, h frame.Head) bool
	SeenElsewhere(slot uint32)
	PurgeReceived(slot uint32, from *link.Peer)
	CancelDirect(slot uint32)
	CoreBudget(h frame.Head) uint8
	Purged(slot uint32, from *link.Peer)
	Forward(slot uint32)
	Budget(size uint64) uint8
}

// New returns a custodian without bundles.
func New(e *step.Env, links *link.Table, idx *index.Index, tags *watch.List, out *outbox.Outbox, files Files, router Router) *Custodian {
	return &Custodian{
		env: e, links: links, idx: idx, tags: tags, outbox: out, files: files, router: router,
		expiry: step.Never, retryAt: step.Never, judgeAt: step.Never,
		series:  seriesTable{byID: map[seriesID]*series{}, bySlot: map[uint32]*position{}},
		control: map[[16]byte]controlHead{}, spare: map[uint32]bool{}, byEntry: map[uint32][16]byte{}, judging: map[step.Token]*Arrival{},
	}
}

// NextAlarm returns when the custodian's earliest timer is due.
func (cu *Custodian) NextAlarm() step.Time { return min(cu.expiry, cu.judgeAt, cu.retryAt) }

// Wake expires bundles and retries deferred control objects, if that is due.
func (cu *Custodian) Wake() {
	if cu.env.Now >= cu.expiry {
		cu.expire()
	}
	if cu.env.Now >= cu.judgeAt {
		cu.retryDeferred()
	}
}

// addEntry adds an entry to the index and schedules its expiry.
func (cu *Custodian) addEntry(e index.Entry) uint32 {
	cu.expiry = min(cu.expiry, step.FromSecs(e.Deadline))
	return cu.idx.Add(e)
}

// meta returns the stored form of an entry, with the key of a control object.
func (cu *Custodian) meta(slot uint32) step.Meta {
	meta := cu.idx.Meta(slot)
	if key, ok := cu.byEntry[slot]; ok {
		meta.Key, meta.Number = key, cu.control[key].number
	}
	return meta
}

// removeEntry forgets a bundle altogether.
func (cu *Custodian) removeEntry(slot uint32) {
	delete(cu.spare, slot)
	cu.router.Forget(slot)
	cu.series.remove(slot)
	if key, ok := cu.byEntry[slot]; ok {
		delete(cu.byEntry, slot)
		if cu.control[key].slot == slot {
			delete(cu.control, key)
		}
	}
	cu.idx.Remove(slot)
}

// forgetPending removes an entry whose write failed.
func (cu *Custodian) forgetPending(slot uint32) {
	cu.idx.Settle(cu.idx.Entry(slot).Seq)
	cu.removeEntry(slot)
}

// commitDeletions splits deletions into transactions that a store accepts. Nobody waits for
// them; one that fails is repeated after the next start.
func (cu *Custodian) commitDeletions(ops []step.Op) {
	for some := range slices.Chunk(ops, step.MaxCommitOps) {
		cu.idx.CommitLazy(func(error) {}, some...)
	}
}
