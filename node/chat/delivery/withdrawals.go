package delivery

import (
	"context"
	"errors"
	"slices"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

const maxWithdrawals = 256 // entries of each list; the oldest are forgotten

// withdrawals pairs blob bundles with the purge keys of withdrawn attachments, whichever comes first.
// It is not stored: the bundles of incomplete files arrive again at the next unlock.
type withdrawals struct {
	arrived []blobBundleID
	keys    []blobKeys
}

type blobBundleID struct {
	root blob.Root
	id   bundle.ID
}

func appendRecent[T comparable](list []T, v T) []T {
	if slices.Contains(list, v) {
		return list
	}
	return append(list[max(0, len(list)+1-maxWithdrawals):], v)
}

// purgeRecord returns the record that removes b, if b belongs to a withdrawn attachment.
func (w *withdrawals) purgeRecord(b bundle.Bundle) (bundle.PurgeRecord, bool) {
	for _, keys := range w.keys {
		for _, key := range []bundle.PurgeKey{keys.first, keys.resent} {
			if key.Commit(b.Header.Tag) == b.Header.Commitment {
				return bundle.NewPurgeRecord(b, key), true
			}
		}
	}
	return bundle.PurgeRecord{}, false
}

// stopTransfer purges the blob bundles of a received attachment whose item was deleted, and of the
// message that came with it. Its author does the same, but may be locked or out of reach.
func (fs *Files) stopTransfer(ctx context.Context, attachment *history.Record) error {
	w, root := &fs.withdrawals, attachment.File.Root
	rows := slices.DeleteFunc(fs.rowsOf(root), func(r *history.Record) bool { return r.To() != attachment.To() })
	usedElsewhere := slices.ContainsFunc(rows, func(r *history.Record) bool { return r.Saved() && r.Msg != attachment.Msg })
	for _, r := range rows {
		f, err := content.ParseFile(r.File.Body)
		if err == nil && (r.Msg == attachment.Msg || f.Filed && !usedElsewhere && !r.WrittenHere()) {
			w.keys = appendRecent(w.keys, newBlobKeys(r, f))
		}
	}
	for _, a := range w.arrived {
		if a.root != root {
			continue
		}
		b, err := fs.Cfg.Agent.Load(ctx, a.id)
		if rec, withdrawn := w.purgeRecord(b); err == nil && withdrawn {
			err = fs.hist.Writer.Purge(ctx, rec)
		}
		if err != nil && !errors.Is(err, chat.ErrNotFound) {
			return err
		}
	}
	return nil
}

// watchBlob remembers a blob bundle for stopTransfer, or purges it if its attachment is withdrawn already.
func (fs *Files) watchBlob(t *history.Tx, id bundle.ID, b bundle.Bundle, root blob.Root) {
	rec, withdrawn := fs.withdrawals.purgeRecord(b)
	if !withdrawn {
		fs.withdrawals.arrived = appendRecent(fs.withdrawals.arrived, blobBundleID{root, id})
		return
	}
	t.Finally(func(ctx context.Context) {
		if err := fs.hist.Writer.Purge(ctx, rec); err != nil && !history.Quiet(err) {
			fs.Cfg.Log.Warn("chat: a withdrawn file travels until its author stops it", "err", err)
		}
	})
}
