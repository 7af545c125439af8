package mesh

import (
	"context"
	"fmt"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/internal/index"
)

// What a gateway needs to compare its store with the core's, and to upload again what is missing.

// A StoredItem is a bundle or a purge record on this node's disk.
type StoredItem struct {
	ID    bundle.ID
	Tag   identity.Tag
	Purge bool
	From  identity.NodeID // the neighbour that gave it, else this node
}

// Inventory calls f for each item that lives for at least minLeft, except live positions. A
// bundle that is kept for an archive is listed besides its purge record. The agent waits
// meanwhile, so f must be quick and must not call it.
func (s *Shell) Inventory(minLeft time.Duration, f func(StoredItem)) {
	s.look(func(m *Machine, now Time) {
		for slot, e := range m.idx.All() {
			if e.Left(now) < int64(minLeft/time.Second) || m.idx.Flagged(slot, bundle.FlagLive) {
				continue
			}
			it := StoredItem{ID: e.ID, Tag: e.Tag, From: m.links.Peer(e.Ingress).ID}
			if e.OnDisk() {
				f(it)
			}
			if e.State == index.Purged {
				it.Purge = true
				f(it)
			}
		}
	})
}

// LoadPurge returns a purge record that is stored here, with its present age.
func (s *Shell) LoadPurge(ctx context.Context, id bundle.ID) (bundle.PurgeRecord, error) {
	x := s.Explain(id)
	if x.State != StatePurged {
		return bundle.PurgeRecord{}, ErrUnknown
	}
	t, err := s.cfg.Store.Tombstone(ctx, id)
	if err != nil {
		return bundle.PurgeRecord{}, fmt.Errorf("mesh: load purge record: %w", err)
	}
	t.Record.Hop.Age = uint32(x.Age / time.Second)
	return t.Record, nil
}

// LoadGroup returns the proof and the leaves of one group of a file, verified against its root.
func (s *Shell) LoadGroup(ctx context.Context, d blob.Descriptor, group int) (proof []byte, leaves [][]byte, err error) {
	proof, err = s.cfg.Store.ReadProof(ctx, d.Root, group)
	if err != nil {
		return nil, nil, fmt.Errorf("mesh: load proof: %w", err)
	}
	p, err := blob.ParseProof(proof)
	if err != nil || p.Verify(d.Root, d.Length, group) != nil {
		return nil, nil, fmt.Errorf("mesh: load proof: %w", ErrDamaged)
	}
	first, end := d.Geometry().GroupRange(group)
	for i := first; i < end; i++ {
		leaf, err := s.cfg.Store.ReadLeaf(ctx, d.Root, i)
		if err == nil && p.CheckLeaf(i-first, leaf) != nil {
			err = ErrDamaged
		}
		if err != nil {
			return nil, nil, fmt.Errorf("mesh: load leaf: %w", err)
		}
		leaves = append(leaves, leaf)
	}
	return proof, leaves, nil
}
