package delivery

import (
	"context"
	"errors"
	"slices"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A blobBundle is an arrived bundle that announces a blob, and is not acknowledged yet. Several
// rows can share a blob, and rows and bundles arrive in any order. A bundle belongs to the row
// whose purge key fits its commitment, and only that row can confirm it to the sender.
type blobBundle struct {
	id         bundle.ID
	tag        identity.Tag
	commitment bundle.Commitment
}

func (b blobBundle) fits(key bundle.PurgeKey) bool { return key.Commit(b.tag) == b.commitment }

// blobKeys are the purge keys that a row's blob bundles can have.
type blobKeys struct {
	first bundle.PurgeKey
	// resent is for a message that was encrypted again for several readers. One of them may have
	// been the sole reader before, who publishes the first key and purges every bundle that it fits.
	resent bundle.PurgeKey
}

func newBlobKeys(r *history.Record, f content.File) blobKeys {
	first := purgeKeyOf(r, f)
	resent := identity.Derive(f.Seal.Key, identity.LabelMessagePurge, append([]byte("resent"), first[:]...))
	return blobKeys{first, bundle.PurgeKey(resent[:16])}
}

// blobKeysOf fails for a row without a manifest.
func blobKeysOf(r *history.Record) (blobKeys, bool) {
	f, err := content.ParseFile(r.File.Body)
	if err != nil {
		return blobKeys{}, false
	}
	return newBlobKeys(r, f), true
}

func (k blobKeys) fit(b blobBundle) bool { return b.fits(k.first) || b.fits(k.resent) }

// openBlob notes a blob bundle: its leaves come by themselves. It is consumed
// when the file is complete, so that after a restart it is known again.
func (fs *Files) openBlob(o *Opening, ev chat.Arrived, b bundle.Bundle) {
	d, err := blob.ParseDescriptor(b.Payload)
	if err != nil {
		o.done = append(o.done, ev)
		return
	}
	fs.watchBlob(o.T, ev.ID, b, d.Root)
	arrived := blobBundle{ev.ID, b.Header.Tag, b.Header.Commitment}
	r := fs.announcer(arrived, d.Root)
	if r != nil && r.Out && !r.Synced {
		o.done = append(o.done, ev)
		return
	}
	if !fs.noteBundle(arrived, d.Root, r != nil) {
		o.later = append(o.later, ev)
	}
	if r != nil {
		o.T.Finally(func(context.Context) { fs.CheckFile(r.Msg) })
	}
}

// noteBundle remembers a bundle, and reports false if there is no room. Bundles without a row
// get less room, so that they cannot keep out the others.
func (fs *Files) noteBundle(b blobBundle, root blob.Root, hasRow bool) bool {
	noted := fs.blobs[root]
	switch {
	case slices.Contains(noted, b):
		return true
	case len(noted) >= chat.MaxPending:
		return false
	case !hasRow && (len(noted) > maxPast || len(fs.blobs) >= chat.MaxPending):
		return false
	}
	fs.blobs[root] = append(noted, b)
	return true
}

// announcer returns the row that a blob bundle belongs to, or nil if it is not here.
func (fs *Files) announcer(b blobBundle, root blob.Root) *history.Record {
	for _, r := range fs.rowsOf(root) {
		if keys, ok := blobKeysOf(r); ok && keys.fit(b) {
			return r
		}
	}
	return nil
}

// takeBundles removes and returns the noted bundles of a blob that belong to one row.
func (fs *Files) takeBundles(root blob.Root, keys blobKeys) (taken []blobBundle) {
	noted := fs.blobs[root]
	delete(fs.blobs, root)
	for _, b := range noted {
		if keys.fit(b) {
			taken = append(taken, b)
		} else {
			fs.blobs[root] = append(fs.blobs[root], b)
		}
	}
	return taken
}

// forgetBundles forgets the bundles of a row that no longer needs its blob.
func (fs *Files) forgetBundles(r *history.Record) {
	root := r.File.Root
	if keys, ok := blobKeysOf(r); ok {
		fs.takeBundles(root, keys)
	} else if len(fs.rowsOf(root)) < 2 { // package changes names a replaced blob by its root alone
		delete(fs.blobs, root)
	}
}

// needsReceipt reports whether the sender learns by a receipt, not by a purge, that a row's file is complete.
func (fs *Files) needsReceipt(r *history.Record) bool {
	if !r.Sole {
		return true
	}
	keys, ok := blobKeysOf(r)
	return ok && slices.ContainsFunc(fs.blobs[r.File.Root], func(b blobBundle) bool { return b.fits(keys.resent) })
}

// releaseBlob acknowledges the bundles of a row whose file is complete. A message that was
// encrypted again has several, in any order, and its sender waits for the newest.
func (fs *Files) releaseBlob(ctx context.Context, r *history.Record) {
	keys, ok := blobKeysOf(r)
	if !ok {
		return
	}
	root := r.File.Root
	for _, b := range fs.takeBundles(root, keys) {
		if err := fs.acknowledge(ctx, b.id, keys.first, r.Sole && b.fits(keys.first)); err != nil {
			fs.Cfg.Log.Warn("chat: acknowledge a file", "bundle", b.id, "err", err) // again when it is delivered again
			fs.blobs[root] = append(fs.blobs[root], b)
		}
	}
}

// acknowledge purges a blob bundle if this is its sole reader, and otherwise consumes it here.
func (fs *Files) acknowledge(ctx context.Context, id bundle.ID, key bundle.PurgeKey, sole bool) error {
	b, err := fs.Cfg.Agent.Load(ctx, id)
	if errors.Is(err, chat.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	if sole {
		return fs.hist.Writer.Purge(ctx, bundle.NewPurgeRecord(b, key))
	}
	return fs.epochs.Finished(ctx, []chat.Arrived{{ID: id, Tag: b.Header.Tag, Kind: bundle.KindBlob}})
}
