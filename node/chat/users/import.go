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
	st := im.Session.importer
	asked := st.Elapsed() // so that the time in transit extends no lifetime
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
		if err := st.fetchFile(ctx, b.Rows[i], im.Chunk); errors.Is(err, chat.ErrFull) || errors.Is(err, chat.ErrGone) {
			b.Rows, im.Skipped = slices.Delete(b.Rows, i, i+1), im.Skipped+1
		} else if err != nil {
			return false, err
		}
	}
	return st.store(ctx, b, &im.Copied)
}

// An importer stores the batches of an [Import].
type importer struct {
	base
	people   *epochs.People
	rooms    *rooms.Rooms
	marks    *talk.Marks
	screens  *delivery.Screens
	incoming *delivery.Incoming
}

// store writes a batch, and adds its new rows to copied.
func (ip *importer) store(ctx context.Context, b historyBatch, copied *int) (last bool, err error) {
	if err := ip.lock(); err != nil {
		return false, err
	}
	defer ip.mu.Finish(&err)
	if b.Room != nil {
		if err := rooms.ImportLone(ctx, ip.rooms, b.Room); err != nil {
			return false, err
		}
	}
	t := ip.hist.Begin()
	epochs.ImportTrust(ip.people, t, b.Trust)
	if err := errors.Join(ip.hist.CommitRows(ctx, t), talk.ImportMarks(ip.marks, b.Marks)); err != nil {
		return false, err
	}
	n, err := ip.incoming.TakeCopies(ctx, b.Rows)
	if err == nil && (b.Last || *copied == 0 && n > 0) {
		ip.screens.Tell(chat.Update{Kind: chat.UpdatePolicy}) // makes screens load everything again
	}
	*copied += n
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

func (ip *importer) fetchFile(ctx context.Context, r *history.Record, fetch func(n int) ([]byte, error)) error {
	if err := ip.lock(); err != nil {
		return err
	}
	lacks, err := ip.incoming.Lacks(r)
	ip.mu.Unlock()
	if err != nil || !lacks || holdsBlob(ip.Cfg.Blobs, r.File.Root) {
		return err
	}
	if _, _, err := ip.Cfg.Blobs.Progress(r.File.Root); err == nil {
		return chat.ErrGone // this node is relaying it, and cannot store it twice
	}
	f, _ := content.ParseFile(r.File.Body) // parseBatch has checked it
	w, err := ip.Cfg.Blobs.NewWriter(ctx)
	if err != nil {
		return err
	}
	for n := 0; uint64(n)*blob.LeafSize < f.Seal.Blob.Length; n++ {
		chunk, err := fetch(n)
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
