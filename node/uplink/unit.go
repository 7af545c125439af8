package uplink

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/transport/gateway"
	"outrider/offline/coresync"
)

// A unitStore is the core as the store of a gateway: it leaves out what stays in the unit and
// what another gateway moves.
type unitStore struct {
	*coreStore
	node  *mesh.Shell
	plan  func() *gateway.Plan
	share *share

	filesMu sync.Mutex
	blobs   map[bundle.ID]blobBundle // those that the core's agent holds
}

type blobBundle struct {
	root   blob.Root
	tag    identity.Tag
	forced bool // this gateway has moved the bundle, so it moves the file
}

func newUnitStore(core *coreStore, edge *coresync.Edge, d Deps) *unitStore {
	s := &unitStore{coreStore: core, node: d.Agent, plan: d.Unit.Plan, blobs: map[bundle.ID]blobBundle{}}
	s.share = &share{plan: func() plan { return s.plan() }, own: s.own, present: edge.Present, found: s.found, upload: s.upload, items: map[parcelKey]*deferred{}}
	core.withholds = s.share.defers
	core.files.foreign = func(root blob.Root) bool { return core.ledger.Has(foreignKey(root)) }
	return s
}

func (s *unitStore) own(id bundle.ID) bool {
	return slices.ContainsFunc(s.node.Standings([]bundle.ID{id}), func(st mesh.Standing) bool { return st.Own })
}

// CommitLater implements mesh.FarStore.
func (s *unitStore) CommitLater(ops []mesh.Op, done func(error)) {
	p := s.plan()
	s.coreStore.CommitLater(slices.DeleteFunc(slices.Clone(ops), func(op mesh.Op) (local bool) {
		switch op := op.(type) {
		case mesh.PutBundle:
			s.noteBlob(op)
			return p.Local(op.Record.Header.Tag)
		case mesh.PutTombstone:
			return p.Local(op.Tombstone.Record.Header.Tag)
		case mesh.DeleteBundle:
			s.share.forget(parcelKey{ID: op.ID})
			s.filesMu.Lock()
			defer s.filesMu.Unlock()
			delete(s.blobs, op.ID)
		}
		return false
	}), done)
}

func (s *unitStore) noteBlob(op mesh.PutBundle) {
	d, err := blob.ParseDescriptor(op.Payload)
	if err != nil || op.Record.Header.Kind != bundle.KindBlob {
		return
	}
	downloaded := op.Record.Meta.Own // by the core's agent
	if downloaded && !s.own(op.Record.ID) {
		s.ledger.Add(foreignKey(d.Root))
	}
	s.filesMu.Lock()
	defer s.filesMu.Unlock()
	s.blobs[op.Record.ID] = blobBundle{d.Root, op.Record.Header.Tag, downloaded}
}

// found records an item that another gateway has uploaded.
func (s *unitStore) found(n coresync.Name) {
	s.ledger.Add(ledgerKey(n))
	if n.Purge {
		return
	}
	s.filesMu.Lock()
	b, file := s.blobs[n.ID]
	s.filesMu.Unlock()
	if file {
		s.ledger.Add(foreignKey(b.root))
	}
	s.onAtCore([]bundle.ID{n.ID})
}

func ledgerKey(n coresync.Name) [16]byte {
	if n.Purge {
		return purgeKey(n.ID)
	}
	return n.ID
}

// upload puts an item that was deferred.
func (s *unitStore) upload(d *deferred, done func()) {
	s.filesMu.Lock()
	if b, file := s.blobs[d.name.ID]; file {
		b.forced = true
		s.blobs[d.name.ID] = b
	}
	s.filesMu.Unlock()
	s.work.Go(d.precedence, func() {
		defer done()
		it := coresync.Item{Purge: d.purge, Urgent: d.urgent}
		if d.purge != nil {
			it.Aged = ageing(d.purge.Hop.Age, d.began)
		} else if b, err := s.node.Load(s.ctx, d.name.ID); err == nil {
			it.Bundle, it.Aged = &b, ageing(b.Hop.Age, time.Now())
		} else {
			return // purged or expired meanwhile
		}
		// What a full core refuses is handed over again when it has room.
		_ = s.prepareUpload(it, ledgerKey(d.name))()
	})
}

// OpenBlob waits while another gateway moves the file. The agent neither uploads nor downloads
// a file that is not open.
func (s *unitStore) OpenBlob(ctx context.Context, d blob.Descriptor) (*blob.Bitmap, error) {
	var ids []bundle.ID
	looked, before := time.Now(), [2]int{-1}
	for ; s.ctx.Err() == nil; sleep.For(s.ctx, mailboxInterval) {
		var ours bool
		ids, ours = s.naming(d.Root, ids)
		if ours {
			break
		}
		if len(ids) == 0 {
			return nil, mesh.ErrNotStored
		}
		if time.Since(looked) >= fileStall(d) {
			now := s.fileProgress(d)
			if now == before {
				break
			}
			looked, before = time.Now(), now
		}
	}
	return s.coreStore.OpenBlob(ctx, d)
}

// naming returns bundles that name a file, given those of the last call, and whether one of
// them makes it this gateway's.
func (s *unitStore) naming(root blob.Root, ids []bundle.ID) (_ []bundle.ID, ours bool) {
	s.filesMu.Lock()
	defer s.filesMu.Unlock()
	other := func(id bundle.ID) bool { return s.blobs[id].root != root }
	ids = slices.DeleteFunc(ids, other)
	if len(ids) == 0 {
		ids = slices.Clone(slices.DeleteFunc(slices.Collect(maps.Keys(s.blobs)), other))
	}
	return ids, slices.ContainsFunc(ids, func(id bundle.ID) bool {
		return s.blobs[id].forced || s.plan().Handles(s.blobs[id].tag) && !s.share.holds(id)
	})
}

// fileProgress counts a file's chunks at the core, and those that this node lacks.
func (s *unitStore) fileProgress(d blob.Descriptor) (n [2]int) {
	holders, _ := s.edge.Have(s.ctx, d) // an error shows as no progress
	for _, h := range holders {
		n[0] += len(h.Chunks)
	}
	lacks, _ := s.node.Lacks(d.Root)
	n[1] = len(lacks)
	return n
}
