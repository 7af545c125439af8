package epochs

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/commit"
)

// If a bundle is for several users of one node, the mesh agent redelivers it to all of them
// until the last has processed it. Each user must recognise such a redelivery. Otherwise the
// repeated chain index (the message's number in its author's sequence) would look like proof
// that the author was restored from a backup.

// bucketDone maps such a bundle's ID to the IDs of the users who have processed it. It is not
// encrypted.
const bucketDone = "chat-done"

// Finished records that a user has processed bundles, and reports to the mesh agent those that
// no other user here still needs. The callback must return all users of this node whom the
// bundles with a given tag (address) are for. The watched tags do not show that, because a user
// who has not received the epoch's key yet does not watch its tags.
func (w *Watched) Finished(ctx context.Context, user identity.UserID, evs []chat.Arrived, usersOfTag func(identity.Tag) []identity.UserID) error {
	ids := w.finish(user, evs, usersOfTag, true)
	if len(ids) == 0 {
		return nil
	}
	return w.cfg.Agent.Consumed(ctx, ids)
}

// Finished is Watched.Finished for this user, as part of the session's writes.
func (ep *Epochs) Finished(ctx context.Context, evs []chat.Arrived) error {
	ids := ep.Watched.finish(ep.User, evs, ep.HostedReaders, ep.hist.Writer.Required())
	return ep.hist.Writer.Consumed(ctx, ids)
}

// finish returns those of the bundles that no other user here still needs. With durably, the next
// Flush syncs its note about the others.
func (w *Watched) finish(user identity.UserID, evs []chat.Arrived, usersOfTag func(identity.Tag) []identity.UserID, durably bool) (ids []bundle.ID) {
	readers := map[identity.Tag][]identity.UserID{}
	for _, ev := range evs {
		if _, known := readers[ev.Tag]; !known {
			readers[ev.Tag] = append(w.By(ev.Tag), usersOfTag(ev.Tag)...)
		}
		if w.markDone(user, ev.ID, readers[ev.Tag]) {
			ids = append(ids, ev.ID)
		}
	}
	if durably && len(ids) < len(evs) {
		w.syncDone.Store(true)
	}
	return ids
}

// markDone records that user has processed a bundle, and reports whether all readers have.
//
// It changes only memory. w.doneBy holds the changes to bucketDone that Flush has yet to write,
// and a nil entry there tells Flush to delete the stored entry. w.consumed holds the bundles
// that all readers have finished recently, because events about them may still be queued.
func (w *Watched) markDone(user identity.UserID, id bundle.ID, readers []identity.UserID) (all bool) {
	if !slices.ContainsFunc(readers, func(u identity.UserID) bool { return u != user }) {
		return true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.consumed[0][id] || w.consumed[1][id] {
		return true
	}
	done := w.done(id)
	again := slices.Contains(done, user)
	done = append(slices.Clip(done), user)
	all = !slices.ContainsFunc(readers, func(u identity.UserID) bool { return !slices.Contains(done, u) })
	switch {
	case all && len(w.doneBy[id]) > 0 && w.stored(id) == nil:
		// The entry was never stored, so Flush has nothing to delete.
		delete(w.doneBy, id)
	case all:
		// Flush deletes the stored entry.
		w.doneBy[id] = nil
	case !again && len(w.doneBy) < chat.MaxPending:
		// If the table is full, this user is not recorded, and processes the bundle again when
		// it is redelivered.
		w.doneBy[id] = done
	}
	if all && len(w.consumed[0]) < 4*chat.MaxPending {
		w.consumed[0][id] = true
	}
	return all
}

// done returns the users who have processed a bundle, including those not stored yet.
func (w *Watched) done(id bundle.ID) []identity.UserID {
	if users, ok := w.doneBy[id]; ok {
		return users
	}
	return w.stored(id)
}

// stored returns the users that bucketDone lists for a bundle.
func (w *Watched) stored(id bundle.ID) (users []identity.UserID) {
	// If the entry is unreadable, it lists nobody, and the bundle is processed again.
	value, _ := w.cfg.Store.Get(bucketDone, string(id[:]))
	for ; len(value) >= len(identity.UserID{}); value = value[len(identity.UserID{}):] {
		users = append(users, identity.UserID(value))
	}
	return users
}

// Had reports whether a user has already processed a bundle that was also for other users.
func (w *Watched) Had(user identity.UserID, id bundle.ID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.consumed[0][id] || w.consumed[1][id] || slices.Contains(w.done(id), user)
}

// Unflushed reports whether Flush has something to store.
func (w *Watched) Unflushed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.doneBy) > 0
}

// Flush stores which users have processed which bundles. Most bundles need no entry, because
// all their readers have processed them by then. Once a minute, Flush also starts a new set of
// recently consumed bundles in w.consumed, and drops the older of the two sets.
func (w *Watched) Flush(ctx context.Context) error {
	write := commit.Lazy(w.cfg.Store)
	if w.syncDone.Swap(false) {
		write = w.cfg.Store.Commit
	}
	w.mu.Lock()
	pending := maps.Clone(w.doneBy)
	if now := w.cfg.Clock.Elapsed(); now-w.rotatedAt >= time.Minute {
		w.consumed, w.rotatedAt = [2]map[bundle.ID]bool{{}, w.consumed[0]}, now
	}
	w.mu.Unlock()
	ops, err := w.sweep(ctx)
	for id, users := range pending {
		var value []byte
		for _, u := range users {
			value = append(value, u[:]...)
		}
		if value == nil {
			ops = append(ops, chat.DeleteKV{Bucket: bucketDone, Key: string(id[:])})
		} else {
			ops = append(ops, chat.PutKV{Bucket: bucketDone, Key: string(id[:]), Value: value})
		}
	}
	for part := range history.Commits(ops) {
		if failed := write(ctx, part...); failed != nil {
			return errors.Join(err, failed)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.doneBy, func(id bundle.ID, users []identity.UserID) bool {
		written, ok := pending[id]
		return ok && slices.Equal(users, written)
	})
	return err
}

// sweep returns deletions for the entries of bundles that the agent no longer holds. It runs an
// hour after startup, and then daily.
func (w *Watched) sweep(ctx context.Context) (ops []chat.Op, err error) {
	now := w.cfg.Clock.Elapsed()
	if w.swept == 0 {
		w.swept = now - 23*time.Hour
	}
	if now-w.swept < 24*time.Hour {
		return nil, nil
	}
	w.swept = now
	var ids []bundle.ID
	for p, err := range w.cfg.Store.List(bucketDone, "") {
		if err != nil || len(p.Key) != len(bundle.ID{}) {
			return nil, errors.Join(err, history.ErrShape)
		}
		ids = append(ids, bundle.ID([]byte(p.Key)))
	}
	for _, id := range ids {
		if !w.cfg.Agent.Explain(ctx, id).Held {
			ops = append(ops, chat.DeleteKV{Bucket: bucketDone, Key: string(id[:])})
		}
	}
	return ops, nil
}
