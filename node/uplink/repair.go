package uplink

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/node/internal/base/sleep"
	"outrider/offline/coresync"
)

const (
	// minLifeLeft keeps items out of a check that may have expired by the core's clock.
	minLifeLeft = 30 * time.Second
	indexLag    = time.Second // for the mailbox service to see what the servers have just acknowledged
	probeFiles  = 4
	maxRepairs  = 4096 // files that wait for an upload of lost chunks; later checks find the others
)

// A repairer compares the node's store with the core, and uploads again what the core has
// acknowledged and then lost. Its verifier says when.
type repairer struct {
	store   *unitStore
	present func(context.Context, []coresync.Name) ([]bool, error)
	counts  *repairCounts
	log     *slog.Logger

	files   chan fileRepair
	pending atomic.Int64 // uploads of items and files that have not ended
}

// repairCounts are the numbers of items and chunks since the node's start.
type repairCounts struct{ checked, lost atomic.Uint64 }

// A fileRepair names the chunks of a file that are to be uploaded again.
type fileRepair struct {
	desc   blob.Descriptor
	groups []int
}

func newRepairer(store *unitStore, present func(context.Context, []coresync.Name) ([]bool, error), counts *repairCounts, log *slog.Logger) *repairer {
	return &repairer{store: store, present: present, counts: counts, log: log, files: make(chan fileRepair, maxRepairs)}
}

type rankedCheck struct {
	check
	rank uint32
}

// ranked lists the items that the node has and the ledger names, the highest rank first.
func (r *repairer) ranked(below uint32) (list []rankedCheck) {
	r.store.node.Inventory(minLifeLeft, func(it mesh.StoredItem) {
		list = append(list, rankedCheck{check: check{coresync.Name{Tag: it.Tag, ID: it.ID, Purge: it.Purge}, it.From == CoreNode}})
	})
	for i := range list {
		list[i].rank = r.store.ledger.Rank(ledgerKey(list[i].Name))
	}
	list = slices.DeleteFunc(list, func(c rankedCheck) bool { return c.rank == 0 || c.rank >= below })
	slices.SortFunc(list, func(a, b rankedCheck) int { return cmp.Compare(b.rank, a.rank) })
	return list
}

func (r *repairer) newest(n int, below uint32) (list []check, last uint32) {
	all := r.ranked(below)
	for _, c := range all[:min(n, len(all))] {
		list, last = append(list, c.check), c.rank
	}
	return list, last
}

func (r *repairer) probe(n int) (list []check) {
	bundles, purges := n, n
	files := probeFiles
	for _, c := range r.ranked(math.MaxUint32) {
		left := &bundles
		if c.Purge {
			left = &purges
		} else if _, ok := r.fileOf(c.check); ok && files > 0 {
			left = &files // chunks are uploaded long after their bundle
		}
		if *left > 0 {
			*left--
			list = append(list, c.check)
		}
	}
	return list
}

// fileOf returns the file that a bundle names, if this gateway takes chunks of it for uploaded.
func (r *repairer) fileOf(c check) (d blob.Descriptor, ok bool) {
	if c.Purge || c.downloaded {
		return d, false
	}
	r.store.filesMu.Lock()
	b, ok := r.store.blobs[c.ID]
	r.store.filesMu.Unlock()
	if !ok {
		return d, false
	}
	return r.store.files.uploaded(b.root)
}

func (r *repairer) repair(ctx context.Context, list []check) (lost bool, err error) {
	var names, receipts []coresync.Name
	var files []blob.Descriptor
	for _, c := range list {
		if !r.store.ledger.Has(ledgerKey(c.Name)) {
			continue // it is on its way
		}
		names = append(names, c.Name)
		if d, ok := r.fileOf(c); ok {
			files, receipts = append(files, d), append(receipts, coresync.Name{Tag: c.Tag, ID: c.ID, Purge: true})
		}
	}
	if len(names) == 0 {
		return false, nil
	}
	slices.SortFunc(names, func(a, b coresync.Name) int { return bytes.Compare(a.Tag[:], b.Tag[:]) }) // a repeated tag is not sent
	there, err := r.present(ctx, slices.Concat(names, receipts))
	if err != nil {
		return false, err
	}
	r.counts.checked.Add(uint64(len(names)))
	lost, err = r.repairItems(ctx, absent(names, there))
	for i, d := range files {
		if err != nil || there[len(names)+i] { // the core deletes a file that was delivered
			continue
		}
		var chunks int
		chunks, err = r.repairFile(ctx, d)
		r.counts.lost.Add(uint64(chunks))
		lost = lost || chunks > 0
	}
	return lost, err
}

func absent(names []coresync.Name, there []bool) (missing []coresync.Name) {
	for i, n := range names {
		if !there[i] {
			missing = append(missing, n)
		}
	}
	return missing
}

// repairItems asks once more for items that the core did not find, and uploads those that stay missing.
func (r *repairer) repairItems(ctx context.Context, names []coresync.Name) (lost bool, err error) {
	if len(names) == 0 {
		return false, nil
	}
	sleep.For(ctx, indexLag)
	there, err := r.present(ctx, names)
	if err != nil {
		return false, err
	}
	var keys [][16]byte
	var uploads []*deferred
	for _, n := range absent(names, there) {
		if d := r.load(ctx, n); d != nil {
			keys, uploads = append(keys, ledgerKey(n)), append(uploads, d)
		}
	}
	if len(uploads) == 0 {
		return false, nil
	}
	r.log.Warn("the core has lost items that it had acknowledged; uploading them again", "items", len(uploads))
	r.store.ledger.Remove(keys...)
	r.counts.lost.Add(uint64(len(uploads)))
	r.pending.Add(int64(len(uploads)))
	for _, d := range uploads {
		r.store.upload(d, func() { r.pending.Add(-1) })
	}
	return true, nil
}

// load describes the upload of an item, or returns nil if it has ended meanwhile.
func (r *repairer) load(ctx context.Context, n coresync.Name) *deferred {
	var it coresync.Item
	var left time.Duration
	if n.Purge {
		record, err := r.store.node.LoadPurge(ctx, n.ID)
		if err != nil {
			return nil
		}
		it.Purge, left = &record, record.Header.Lifetime-record.Hop.AgeDuration()
	} else {
		b, err := r.store.node.Load(ctx, n.ID)
		if err != nil {
			return nil
		}
		it.Bundle, left = &b, b.Header.Lifetime-b.Hop.AgeDuration()
		it.Urgent = b.Header.Kind == bundle.KindControl && r.store.urgent != nil && r.store.urgent(b.Payload)
	}
	if left < minLifeLeft {
		return nil
	}
	return &deferred{name: n, purge: it.Purge, precedence: it.Precedence(), urgent: it.Urgent, began: time.Now()}
}

// repairFile queues the upload of the chunks that the core no longer has, and returns their number.
func (r *repairer) repairFile(ctx context.Context, d blob.Descriptor) (chunks int, err error) {
	groups, err := r.store.files.lost(ctx, d)
	if len(groups) == 0 {
		return 0, err
	}
	r.pending.Add(1)
	select {
	case r.files <- fileRepair{d, groups}:
	default:
		r.endFile(d.Root)
	}
	return len(groups), nil
}

func (r *repairer) endFile(root blob.Root) {
	r.store.files.repaired(root)
	r.pending.Add(-1)
}

// sentAgain checks the file of a bundle that was just uploaded, if another bundle has named it
// before. The core deletes the chunks with that one.
func (r *repairer) sentAgain(b bundle.Bundle) {
	d, err := blob.ParseDescriptor(b.Payload)
	if b.Header.Kind != bundle.KindBlob || err != nil {
		return
	}
	if _, ok := r.store.files.uploaded(d.Root); ok {
		_, _ = r.repairFile(r.store.ctx, d) // after an error, the bundle's next check finds it
	}
}

// run uploads lost chunks until ctx ends.
func (r *repairer) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case f := <-r.files:
			if err := r.uploadChunks(ctx, f); err != nil && ctx.Err() == nil {
				r.log.Warn("cannot upload a file again; its next check retries", "err", err)
			}
			r.endFile(f.desc.Root)
		}
	}
}

func (r *repairer) uploadChunks(ctx context.Context, f fileRepair) error {
	for _, group := range f.groups {
		if _, known := r.store.node.Lacks(f.desc.Root); !known {
			return nil // delivered or expired meanwhile
		}
		proof, leaves, err := r.store.node.LoadGroup(ctx, f.desc, group)
		if err != nil {
			return err
		}
		if _, err := r.store.edge.Put(ctx, coresync.Item{Chunk: &coresync.Chunk{Blob: f.desc, Index: group, Proof: proof, Leaves: leaves}}); err != nil {
			return err
		}
	}
	return nil
}

// uploaded returns the descriptor of a file of which the agent takes chunks for stored at the core.
func (f *coreFiles) uploaded(root blob.Root) (d blob.Descriptor, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	file := f.byRoot[root]
	if file == nil || file.repairing {
		return d, false
	}
	return file.desc, len(file.own) > 0 || file.wanted
}

// lost returns the chunks that the node has and the agent will not upload, but that are not at
// the core. If there are any, the file is not checked again until repaired is called.
func (f *coreFiles) lost(ctx context.Context, d blob.Descriptor) (groups []int, err error) {
	lacks, known := f.down.lacks(d.Root)
	f.mu.Lock()
	file := f.byRoot[d.Root]
	if file == nil || !known {
		f.mu.Unlock()
		return nil, nil
	}
	believed := map[int]bool{}
	for g := range d.Geometry().Groups() {
		_, lacking := slices.BinarySearch(lacks, g)
		believed[g] = !lacking && (file.own[g] || file.wanted)
	}
	othersCount := file.wanted || f.foreign != nil && f.foreign(d.Root)
	f.mu.Unlock()
	holders, err := f.edge.Verify(ctx, d)
	if err != nil {
		return nil, err
	}
	for _, h := range holders {
		for _, g := range h.Chunks {
			believed[g] = believed[g] && !h.Own && !othersCount
		}
	}
	for g := range d.Geometry().Groups() {
		if believed[g] {
			groups = append(groups, g)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if file.repairing {
		return nil, nil
	}
	file.repairing = len(groups) > 0
	return groups, nil
}

func (f *coreFiles) repaired(root blob.Root) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if file := f.byRoot[root]; file != nil {
		file.repairing = false
	}
}

// passRechecks gives the verifier the mesh's checks of bundles that the core has acknowledged.
// Those that came from the core are left to the gateway that uploaded them.
func (c *session) passRechecks(ctx context.Context, events *mesh.Subscription) {
	for {
		e, err := events.Next(ctx)
		if err != nil {
			return
		}
		r, ok := e.(mesh.Recheck)
		if !ok || r.Cause == mesh.RecheckReconnected && r.Peer != CoreNode {
			continue
		}
		ids := make([]bundle.ID, len(r.Bundles))
		for i, b := range r.Bundles {
			ids[i] = b.ID
		}
		var uploaded []mesh.OpenBundle
		for i, st := range c.u.node.Agent.Standings(ids) {
			if st.From != CoreNode && c.ledger.Has(ids[i]) {
				uploaded = append(uploaded, r.Bundles[i])
			}
		}
		r.Bundles = uploaded
		c.verifier.recheck(r)
	}
}
