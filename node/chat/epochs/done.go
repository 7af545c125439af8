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
)

// A bundle for several users of a node is delivered to all of them again and again, until the
// last has opened it. The others must know that they had it: a message whose place is taken
// otherwise means that its author was put back from a copy.

// bucketDone has, in the clear, who is done with such a bundle: user ids by the bundle's id.
const bucketDone = "chat-done"

// Finished notes that a user is done with bundles, and tells the agent about
// those that nobody else here waits for. Two users of one conversation on one
// node watch the same tags, and one of them may not know the epoch yet: others
// names the users of this node that a bundle is for besides those who watch.
func (w *Watched) Finished(ctx context.Context, user identity.UserID, evs []chat.Arrived, others func(identity.Tag) []identity.UserID) error {
	var ids []bundle.ID
	readers := map[identity.Tag][]identity.UserID{}
	for _, ev := range evs {
		if _, known := readers[ev.Tag]; !known {
			readers[ev.Tag] = append(w.By(ev.Tag), others(ev.Tag)...)
		}
		if w.doneWith(user, ev.ID, readers[ev.Tag]) {
			ids = append(ids, ev.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return w.cfg.Agent.Consumed(ctx, ids)
}

func (w *Watched) doneWith(user identity.UserID, id bundle.ID, readers []identity.UserID) (all bool) {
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
	switch all = !slices.ContainsFunc(readers, func(u identity.UserID) bool { return !slices.Contains(done, u) }); {
	case all && len(w.doneBy[id]) > 0 && w.stored(id) == nil:
		delete(w.doneBy, id)
	case all:
		w.doneBy[id] = nil
	case !again && len(w.doneBy) < chat.MaxPending: // else it is delivered once more
		w.doneBy[id] = done
	}
	if all && len(w.consumed[0]) < 4*chat.MaxPending {
		w.consumed[0][id] = true
	}
	return all
}

func (w *Watched) done(id bundle.ID) []identity.UserID {
	if users, ok := w.doneBy[id]; ok {
		return users
	}
	return w.stored(id)
}

func (w *Watched) stored(id bundle.ID) (users []identity.UserID) {
	value, _ := w.cfg.Store.Get(bucketDone, string(id[:])) // what cannot be read is opened again
	for ; len(value) >= len(identity.UserID{}); value = value[len(identity.UserID{}):] {
		users = append(users, identity.UserID(value))
	}
	return users
}

// Had tells whether a user was done with a bundle that was for others too.
func (w *Watched) Had(user identity.UserID, id bundle.ID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.consumed[0][id] || w.consumed[1][id] || slices.Contains(w.done(id), user)
}

// Flush writes down who is done with what. Most bundles need not be: all have had them by then.
func (w *Watched) Flush(ctx context.Context) error {
	w.mu.Lock()
	news := maps.Clone(w.doneBy)
	if now := w.cfg.Clock.Elapsed(); now-w.turned >= time.Minute {
		w.consumed, w.turned = [2]map[bundle.ID]bool{{}, w.consumed[0]}, now
	}
	w.mu.Unlock()
	ops, err := w.sweep(ctx)
	for id, users := range news {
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
		if failed := w.cfg.Store.Commit(ctx, part...); failed != nil {
			return errors.Join(err, failed)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.doneBy, func(id bundle.ID, users []identity.UserID) bool {
		written, ok := news[id]
		return ok && slices.Equal(users, written)
	})
	return err
}

// sweep finds the entries of bundles that are gone: an hour after the start, and then daily.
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
