package stick

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/offline/carry"
)

// mediumStore adapts the store on a USB drive to mesh.Store, the storage interface of a mesh agent.
type mediumStore struct{ m *carry.Medium }

var _ mesh.Store = mediumStore{}

func (s mediumStore) Epoch() [8]byte { return s.m.Epoch() }

func (s mediumStore) CommitEach(ctx context.Context, txns [][]mesh.Op) []error {
	out := make([][]carry.Op, len(txns))
	for i, ops := range txns {
		for _, op := range ops {
			out[i] = append(out[i], carryOp(op))
		}
	}
	errs := make([]error, len(txns))
	if err := s.m.Commit(ctx, out); err != nil {
		for i, txn := range out { // retry singly, so that a transaction that does not fit does not fail the others
			errs[i] = carryError(s.m.Commit(ctx, [][]carry.Op{txn}))
		}
	}
	return errs
}

func carryOp(op mesh.Op) carry.Op {
	switch op := op.(type) {
	case mesh.PutBundle:
		r := op.Record
		b := bundle.Bundle{Hop: r.Hop, Header: r.Header, Payload: op.Payload}
		return carry.Op{Kind: carry.KindBundle, Key: r.ID[:], Data: b.Append(nil), Meta: encodeMeta(r.Meta)}
	case mesh.SetMeta:
		return carry.Op{Kind: carry.KindMeta, Key: op.ID[:], Meta: encodeMeta(op.Meta)}
	case mesh.DeleteBundle:
		return carry.Op{Kind: carry.KindDrop, Key: op.ID[:]}
	case mesh.PutTombstone:
		t := op.Tombstone
		meta := mesh.Meta{Ingress: t.Ingress, Seq: t.Seq, Stored: t.Stored, Deadline: t.Deadline, Own: t.Kept}
		return carry.Op{Kind: carry.KindPurge, Key: t.ID[:], Data: t.Record.Append(nil), Meta: encodeMeta(meta)}
	case mesh.DropTomb:
		return carry.Op{Kind: carry.KindDropPurge, Key: op.ID[:]}
	case mesh.PutValue:
		return carry.Op{Kind: carry.KindValue, Key: []byte(op.Key), Data: op.Value}
	}
	panic(fmt.Sprintf("node: carry: the agent's operation %T is unknown here", op))
}

// A storedMeta is the encoding of mesh.Meta on a drive, as specified in CARRY.md.
type storedMeta struct {
	_                        struct{} `cbor:",toarray"`
	Ingress                  identity.NodeID
	Own, Consumed, Urgent    bool
	Served, Budget, Replicas uint8
	Seq, Number              uint64
	Stored, Deadline         uint32
	Key                      [16]byte
}

func encodeMeta(m mesh.Meta) []byte {
	raw, err := identity.Marshal(storedMeta{
		Ingress: m.Ingress, Own: m.Own, Consumed: m.Consumed, Urgent: m.Urgent, Served: uint8(m.Served), Budget: m.Budget,
		Replicas: m.Replicas, Seq: m.Seq, Number: m.Number, Stored: m.Stored, Deadline: m.Deadline, Key: m.Key,
	})
	if err != nil {
		panic(err) // numbers, flags and arrays always encode
	}
	return raw
}

func decodeMeta(raw []byte) (mesh.Meta, error) {
	var r storedMeta
	if err := identity.Unmarshal(raw, &r); err != nil || r.Served > uint8(bundle.Flash) {
		return mesh.Meta{}, fmt.Errorf("node: carry: notes do not parse: %w", carry.ErrNotMedium)
	}
	return mesh.Meta{
		Ingress: r.Ingress, Own: r.Own, Consumed: r.Consumed, Urgent: r.Urgent, Served: bundle.Precedence(r.Served), Budget: r.Budget,
		Replicas: r.Replicas, Seq: r.Seq, Number: r.Number, Stored: r.Stored, Deadline: r.Deadline, Key: r.Key,
	}, nil
}

// Records skips bundles whose metadata does not parse. A drive is untrusted, and one bad entry
// is no reason to reject the others.
func (s mediumStore) Records() iter.Seq2[mesh.Record, error] {
	return func(yield func(mesh.Record, error) bool) {
		for r := range s.m.Bundles() {
			out, err := mediumRecord(r)
			if err == nil && !yield(out, nil) {
				return
			}
		}
	}
}

func mediumRecord(r carry.Record) (mesh.Record, error) {
	meta, err := decodeMeta(r.Meta)
	return mesh.Record{ID: r.ID, Hop: r.Hop, Header: r.Header, PayloadHash: r.PayloadHash, Size: r.Size, Blob: r.Blob, Meta: meta}, err
}

func (s mediumStore) Tombstones() iter.Seq2[mesh.Tombstone, error] {
	return func(yield func(mesh.Tombstone, error) bool) {
		for p := range s.m.Purges() {
			t, err := mediumTombstone(p)
			if err == nil && !yield(t, nil) {
				return
			}
		}
	}
}

func mediumTombstone(p carry.Purge) (mesh.Tombstone, error) {
	m, err := decodeMeta(p.Meta)
	return mesh.Tombstone{ID: p.ID, Record: p.Record, Ingress: m.Ingress, Seq: m.Seq, Stored: m.Stored, Deadline: m.Deadline, Kept: m.Own}, err
}

func (s mediumStore) Load(_ context.Context, id bundle.ID) (mesh.Record, []byte, error) {
	r, payload, err := s.m.Load(id)
	if err != nil {
		return mesh.Record{}, nil, carryError(err)
	}
	out, err := mediumRecord(r)
	return out, payload, err
}

func (s mediumStore) Tombstone(_ context.Context, id bundle.ID) (mesh.Tombstone, error) {
	p, err := s.m.Purge(id)
	if err != nil {
		return mesh.Tombstone{}, carryError(err)
	}
	return mediumTombstone(p)
}

func (s mediumStore) Value(key string) ([]byte, error) { return s.m.Value(key), nil }

func (s mediumStore) OpenBlob(ctx context.Context, d blob.Descriptor) (*blob.Bitmap, error) {
	have, err := s.m.OpenBlob(ctx, d)
	return have, carryError(err)
}

func (s mediumStore) WriteProof(_ context.Context, root blob.Root, group int, proof []byte) error {
	return carryError(s.m.PutProof(root, group, proof))
}

func (s mediumStore) WriteLeaf(_ context.Context, root blob.Root, leaf int, data []byte) error {
	return carryError(s.m.PutChecked(root, leaf, data))
}

func (s mediumStore) SyncBlobs(_ context.Context, roots []blob.Root) error {
	for _, r := range roots {
		if err := s.m.Sync(r); err != nil {
			return carryError(err)
		}
	}
	return nil
}

func (s mediumStore) ReadLeaf(_ context.Context, root blob.Root, leaf int) ([]byte, error) {
	b, err := s.m.Leaf(root, leaf)
	return b, readError(err)
}

func (s mediumStore) AppendLeaf(_ context.Context, dst []byte, root blob.Root, leaf int) ([]byte, error) {
	b, err := s.m.AppendLeaf(dst, root, leaf)
	return b, readError(err)
}

func (s mediumStore) ReadProof(_ context.Context, root blob.Root, group int) ([]byte, error) {
	b, err := s.m.Proof(root, group)
	return b, readError(err)
}

func (s mediumStore) DropBlob(_ context.Context, root blob.Root) error {
	return carryError(s.m.DropBlob(root))
}

// readError translates the failure to read a file chunk (leaf) or its hash proof. The agent
// reads only the chunks and proofs that the drive claimed to have, so a missing one counts as
// damaged.
func readError(err error) error {
	if errors.Is(err, carry.ErrNotFound) {
		return fmt.Errorf("%w: %w", mesh.ErrDamaged, carryError(err))
	}
	return carryError(err)
}

// carryError translates errors of package carry into those of package mesh.
func carryError(err error) error {
	switch {
	case errors.Is(err, carry.ErrVerify):
		return fmt.Errorf("%w: %v", mesh.ErrVerify, err)
	case errors.Is(err, carry.ErrFull):
		return fmt.Errorf("%w: %v", mesh.ErrStoreFull, err)
	case errors.Is(err, carry.ErrNotFound):
		return fmt.Errorf("%w: %v", mesh.ErrNotStored, err)
	}
	return err
}
