package users

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
	"outrider/node/chat/talk"
)

// An Import stores what an [Export] on another device of the user yields. Repeating one adds
// only what is missing.
type Import struct {
	Session *Session
	Next    func() ([]byte, error)      // calls Export.Next
	Chunk   func(n int) ([]byte, error) // calls Export.Chunk

	Copied, Skipped int // rows that were stored; files that stay behind
}

// Take fetches and stores one batch.
func (im *Import) Take(ctx context.Context) (last bool, err error) {
	s := im.Session
	asked := s.Elapsed() // so that the time in transit extends no lifetime
	raw, err := im.Next()
	if err != nil {
		return false, err
	}
	b, err := parseBatch(raw, asked)
	if err != nil {
		return false, fmt.Errorf("chat: copy history: %w", err)
	}
	im.Skipped += b.Skipped
	if i := slices.IndexFunc(b.Rows, func(r *history.Record) bool { return r.File != nil }); i >= 0 {
		if err := im.fetchFile(ctx, b.Rows[i]); errors.Is(err, chat.ErrFull) || errors.Is(err, chat.ErrGone) {
			b.Rows, im.Skipped = slices.Delete(b.Rows, i, i+1), im.Skipped+1
		} else if err != nil {
			return false, err
		}
	}
	if err := s.enter(); err != nil {
		return false, err
	}
	defer s.mu.Unlock()
	if b.Room != nil {
		if err := rooms.ImportLone(ctx, s.parts.Rooms, b.Room); err != nil {
			return false, err
		}
	}
	t := s.parts.Hist.Begin()
	epochs.ImportTrust(s.parts.People, t, b.Trust)
	if err := errors.Join(s.parts.Hist.CommitRows(ctx, t), talk.ImportMarks(s.parts.Marks, b.Marks)); err != nil {
		return false, err
	}
	n, err := s.parts.Incoming.TakeCopies(ctx, b.Rows)
	if err == nil && (b.Last || im.Copied == 0 && n > 0) {
		s.parts.Screens.Tell(chat.Update{Kind: chat.UpdatePolicy}) // makes screens load everything again
	}
	im.Copied += n
	return b.Last, err
}

// parseBatch drops rows that a later version may copy and this one does not.
func parseBatch(raw []byte, elapsed int64) (b historyBatch, err error) {
	if err := identity.UnmarshalOpen(raw, &b); err != nil {
		return b, err
	}
	if len(b.Rows) > delivery.MaxBatch {
		return b, history.ErrShape
	}
	b.Rows = slices.DeleteFunc(b.Rows, func(r *history.Record) bool { return r == nil || !r.Copyable() })
	for i, r := range b.Rows {
		if b.Rows[i], err = r.Copy(1000 * elapsed); err != nil {
			return b, err
		}
	}
	return b, nil
}

func (im *Import) fetchFile(ctx context.Context, r *history.Record) error {
	s := im.Session
	if err := s.enter(); err != nil {
		return err
	}
	lacks, err := s.parts.Incoming.Lacks(r)
	s.mu.Unlock()
	if err != nil || !lacks || holdsBlob(s.Cfg.Blobs, r.File.Root) {
		return err
	}
	if _, _, err := s.Cfg.Blobs.Progress(r.File.Root); err == nil {
		return chat.ErrGone // this node is relaying it, and cannot store it twice
	}
	f, _ := content.ParseFile(r.File.Body) // parseBatch has checked it
	w, err := s.Cfg.Blobs.NewWriter(ctx)
	if err != nil {
		return err
	}
	for n := 0; uint64(n)*blob.LeafSize < f.Seal.Blob.Length; n++ {
		chunk, err := im.Chunk(n)
		if err == nil && len(chunk) == 0 {
			err = chat.ErrGone
		} else if err == nil {
			err = w.WriteLeaf(chunk)
		}
		if err != nil {
			return errors.Join(err, w.Abort())
		}
	}
	got, err := w.Finish(ctx)
	if err == nil && got != f.Seal.Blob {
		return chat.ErrGone // the next start removes the unpinned blob
	}
	return err
}
