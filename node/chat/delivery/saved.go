package delivery

import (
	"context"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/drawer"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
)

// newDrawers creates the user's drawers (each conversation's saved files) and connects them to
// the outbox.
func newDrawers(own history.Owner, u *Parts) *drawer.Drawers {
	shelf := u.Items
	outbox := u.Outbox
	files := u.Files
	rules := u.Rules
	remarks := u.Remarks
	return drawer.New(own, u.Parts, u.Rooms, shelf, drawer.Rows{
		Hidden: u.Marks.Hides,
		Recall: outbox.Recall,
		Stop:   files.stopTransfer,
		File:   func(r *history.Record) chat.File { f, _ := files.FileView(r); return f },
		May: func(in identity.Conversation) error {
			if err := rules.MayShare(chat.TypeSaved); err != nil {
				return err
			}
			if remarks.OldArchive(content.TypeSaved) {
				return &chat.Plain{Text: "the archive's node needs an update before it can record that; nothing was saved", Is: chat.ErrState}
			}
			return outbox.CheckAddress(&Address{To: in, Stays: true})
		},
		Send: func(ctx context.Context, in identity.Conversation, p items.Plan, file *history.FileRecord) error {
			r, _, err := outbox.Send(ctx, Address{To: in, Stays: true}, Act{}, func(r *history.Record, t *history.Tx) error {
				shelf.Fill(r, p)
				if file != nil {
					r.File = &history.FileRecord{Body: file.Body, Root: file.Root, Done: true, Labels: file.Labels}
					files.PinOp(t, r)
				}
				return nil
			})
			if err == nil {
				shelf.Settle(context.WithoutCancel(ctx), r)
			}
			return err
		},
	})
}

// stopSendingSaved stops tracking the delivery and expiry of a saved file's row (its stored
// message). Package drawer decides when the row is erased.
func (lt *Lifetimes) stopSendingSaved(t *history.Tx, r *history.Record) {
	t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: lt.hist.ExpiryKey(r)})
	if r.Out {
		lt.undelivered.finish(t, r)
	}
}

// rowsOf returns the user's rows that refer to a blob (an encrypted file). For example, a
// message and the saved copy of its file share one blob.
func (fs *Files) rowsOf(root blob.Root) (out []*history.Record) {
	for _, id := range fs.pins.holders(root) {
		// The pins include other users' messages. Those cannot be read here, and are skipped.
		if r, err := fs.hist.Get(id); err == nil && r.File != nil && r.File.Root == root {
			out = append(out, r)
		}
	}
	return out
}

// purgeKeyOf returns the key that deletes a row's blob bundle from the mesh. The blob bundle is
// the one that announces the row's file. Each saved file has its own purge key, because the
// original message's purge key may already be public.
func purgeKeyOf(r *history.Record, f content.File) bundle.PurgeKey {
	if r.Type != chat.TypeSaved {
		return blobPurgeKey(f)
	}
	d := identity.Derive(f.Seal.Key, identity.LabelMessagePurge, append([]byte("saved"), new(r.Name()).Bytes()...))
	return bundle.PurgeKey(d[:16])
}
