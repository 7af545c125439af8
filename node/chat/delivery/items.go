package delivery

import (
	"context"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// dropItems erases the rows (stored messages) of items, which are replicated values such as map
// objects. It also purges their undelivered bundles from the mesh.
func (ob *outbox) dropItems(ctx context.Context, rows []*history.Record) error {
	t := ob.hist.Begin()
	for _, r := range rows {
		ob.lifetimes.erase(t, r)
		if r.Out && !r.Synced && !r.Gone && r.Taken() && !r.Settled() {
			t.Then(func() { ob.PurgeOwn(ctx, *r.Sealed) })
			if b := r.Blob(); b != nil && b.Taken {
				t.Then(func() { ob.PurgeOwn(ctx, *b) })
			}
		}
	}
	return ob.hist.Commit(ctx, t)
}

// giveItem adds recipients to an item's row and sends it to them.
func (ob *outbox) giveItem(ctx context.Context, r *history.Record, to []identity.UserID) error {
	for _, u := range to {
		r.Devices = append(r.Devices, history.DeviceRecord{User: u})
	}
	if r.Sealed != nil {
		return ob.reseal(ctx, r)
	}
	if err := ob.hist.Save(ctx, r); err != nil {
		return err
	}
	return ob.advance(ctx, r)
}

// endItem erases the content of an expired item version. The row stays as a tombstone while an
// older version can still arrive. Because short-lived items are numerous, the tombstone lasts
// at most 100 times the item's TTL.
func (lt *Lifetimes) endItem(t *history.Tx, r *history.Record) {
	if r.Emergency() && lt.items.Prolong(t, r, lt.rules.MayShare(chat.TypeItem) == nil) {
		return
	}
	was := *r
	t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: lt.hist.ExpiryKey(r)})
	if r.Out {
		t.Add(lt.undelivered.openDrops(r)...)
	}
	r.Ends, r.Run = lt.Elapsed()+min(100*r.TTL, int64(lt.Cfg.MaxTTL/time.Second)), lt.hist.Naps.Began()
	r.Item.Lapsed = r.Emergency()
	lt.eraseContent(t, r, chat.StateExpired)
	t.Add(lt.hist.ExpiryOp(r))
	t.Then(func() {
		lt.undelivered.forget(r.Msg)
		if len(was.Item.Body) > 0 {
			lt.items.ShowEnded(was)
		}
	})
}
