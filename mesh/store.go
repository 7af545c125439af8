package mesh

import (
	"context"
	"iter"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
)

// A Store keeps what the agent must not forget. Package store has the real
// one, meshtest one in memory that can crash.
type Store interface {
	// Epoch is chosen at random when the store is created. Peers that knew
	// another epoch forget what they believed this node to have.
	Epoch() [8]byte
	// CommitEach applies transactions in order, of each all operations or
	// none, and returns the outcome of each; a transaction that fails
	// leaves the others alone. Those it returns nil for are on disk. The
	// shell calls it from one goroutine at a time, so operations are
	// applied in the order they were decided. The store makes as few syncs
	// of it as it can.
	CommitEach(ctx context.Context, txns [][]Op) []error
	// Records yields every bundle that is held, without payloads, and
	// Tombstones every purge record, both in any order. They are read once,
	// at start. An error ends the sequence.
	Records() iter.Seq2[Record, error]
	Tombstones() iter.Seq2[Tombstone, error]
	// Load returns a bundle with its payload, verified: one whose payload the
	// disk has changed is ErrDamaged.
	Load(ctx context.Context, id bundle.ID) (Record, []byte, error)
	Tombstone(ctx context.Context, id bundle.ID) (Tombstone, error)
	// Value returns what a PutValue stored, nil if there is none.
	Value(key string) ([]byte, error)

	// OpenBlob starts or continues a blob and tells which leaves of it are
	// here. Any number of calls with the same descriptor is fine. Where leaves
	// verified with another length the error wraps ErrVerify.
	OpenBlob(ctx context.Context, d blob.Descriptor) (*blob.Bitmap, error)
	// WriteProof keeps a group's proof after verifying it (ErrVerify).
	WriteProof(ctx context.Context, root blob.Root, group int, proof []byte) error
	// WriteLeaf keeps a leaf after verifying it against its group's proof.
	WriteLeaf(ctx context.Context, root blob.Root, leaf int, data []byte) error
	// SyncBlobs puts everything written on disk; until then no leaf counts
	// as had.
	SyncBlobs(ctx context.Context, roots []blob.Root) error
	ReadLeaf(ctx context.Context, root blob.Root, leaf int) ([]byte, error)
	ReadProof(ctx context.Context, root blob.Root, group int) ([]byte, error)
	// DropBlob deletes the leaves and proofs of a blob.
	DropBlob(ctx context.Context, root blob.Root) error
}
