package store

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"outrider/mesh/blob"
)

// Written is the number of whole leaves that AppendLeaf can read.
func (w *BlobWriter) Written() int { return int(w.builder.Length() / blob.LeafSize) }

// AppendLeaf appends a written leaf to dst. It may run beside the other methods, and after
// Finish. Until then the leaf is not checked: its receiver does that by the root.
func (w *BlobWriter) AppendLeaf(dst []byte, i int) ([]byte, error) {
	w.ending.RLock()
	defer w.ending.RUnlock()
	if w.ended {
		return w.b.AppendLeaf(dst, w.root, i)
	}
	at := len(dst)
	dst = slices.Grow(dst, blob.LeafSize)[:at+blob.LeafSize]
	if _, err := w.data.ReadAt(dst[at:], int64(i)*blob.LeafSize); err != nil {
		return nil, fmt.Errorf("store: read leaf %d: %w", i, translate(err))
	}
	return dst, nil
}

// FinishPrefix is Finish for the start of a blob that was made elsewhere. It keeps the whole
// groups if the proof of the last shows that they belong to d. The rest can then be put.
func (w *BlobWriter) FinishPrefix(ctx context.Context, d blob.Descriptor, last blob.GroupProof) error {
	if err := w.finishPrefix(ctx, d, last); err != nil {
		return fmt.Errorf("store: finish the start of a blob: %w", errors.Join(translate(err), w.Abort()))
	}
	return nil
}

func (w *BlobWriter) finishPrefix(ctx context.Context, d blob.Descriptor, last blob.GroupProof) error {
	if w.ended {
		return ErrClosed
	}
	if err := w.collectAll(); err != nil {
		return err
	}
	w.giveBack(w.length - w.builder.Length()) // an unfinished group has not reached the file
	w.length = w.builder.Length()
	proof, err := w.builder.ProvePrefix(d, last)
	if err != nil {
		return err
	}
	return w.commit(ctx, d, proof)
}
