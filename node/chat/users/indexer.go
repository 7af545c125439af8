package users

import (
	"context"
	"maps"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/search"
)

// rowsAtLogin is about how many rows are indexed before a login is answered.
const rowsAtLogin = 1000

// An indexer fills a session's index after login, in the background. A request that needs more of
// the index than is there takes the missing steps itself, unless it allows a partial answer.
type indexer struct {
	base
	index   *index
	screens *delivery.Screens
	jobs    *delivery.Jobs

	// stepping is held during a step, and is taken before the session's lock. However many requests
	// need the index, other work thus waits for only one step at a time.
	stepping sync.Mutex
	scan     *delivery.LoginScan
	done     atomic.Bool
	failed   atomic.Bool // the background job has given up

	listable    atomic.Bool // needLastMessages has succeeded
	lastArrival uint64      // at login; later messages are indexed as they arrive
}

// begin indexes the newest rows. Call it before the session is shared.
func (in *indexer) begin(ctx context.Context, lifetimes *delivery.Lifetimes, lastArrival uint64) (err error) {
	in.lastArrival = lastArrival
	in.index.dated = map[chat.ConversationID]time.Time{}
	in.index.loadedBase = clockBase(in.Cfg.Clock)
	in.scan, err = lifetimes.BeginScan(ctx)
	if err != nil {
		return err
	}
	err = in.scan.Advance(ctx, rowsAtLogin)
	in.index.Sort()
	in.done.Store(in.scan.Done())
	return err
}

// continueInBackground indexes the remaining rows, unless the user is locked first.
func (in *indexer) continueInBackground() {
	if in.done.Load() {
		return
	}
	in.jobs.Go(func(ctx context.Context) {
		if err := in.needAll(ctx); err != nil && !history.Quiet(err) {
			in.failed.Store(true)
			in.Cfg.Log.Warn("chat: cannot index all messages; the next search tries again", "err", err)
		}
	})
}

type partialKey struct{}

// AllowPartial returns a context with which alerts and obligations are listed at once, from the
// messages that are indexed so far. Those include all that have arrived since the login. If partial
// is true, the caller must ask again later.
func AllowPartial(ctx context.Context, s *Session) (_ context.Context, partial bool) {
	return context.WithValue(ctx, partialKey{}, true), !s.indexer.done.Load()
}

// needUrgent is needAll, unless ctx is from AllowPartial.
func (in *indexer) needUrgent(ctx context.Context) error {
	if ctx.Value(partialKey{}) != nil && !in.failed.Load() {
		return nil
	}
	return in.needAll(ctx)
}

// needAll returns when the index is complete. Like all need methods, it takes the session's lock.
func (in *indexer) needAll(ctx context.Context) error {
	return in.stepUntil(ctx, chat.ConversationID{}, func() bool { return false })
}

// needArrivals returns when all messages with a higher arrival number are indexed.
func (in *indexer) needArrivals(ctx context.Context, after uint64) error {
	if after >= in.lastArrival {
		return nil
	}
	return in.needAll(ctx)
}

// needConversation returns when all messages of a conversation are indexed.
func (in *indexer) needConversation(ctx context.Context, conv chat.ConversationID) error {
	return in.needTail(ctx, conv, func(search.List) bool { return false })
}

// needTail returns when a conversation's tail is complete or satisfies enough, which is called
// under the session's lock.
func (in *indexer) needTail(ctx context.Context, conv chat.ConversationID, enough func(search.List) bool) error {
	return in.stepUntil(ctx, conv, func() bool {
		tail, more := in.tail(conv)
		return !more || enough(tail)
	})
}

// needLastMessages returns when the index has the message that each conversation shows in the list.
func (in *indexer) needLastMessages(ctx context.Context) error {
	if in.done.Load() || in.listable.Load() {
		return nil
	}
	in.stepping.Lock() // throughout, or each conversation would wait for a step of the background job
	defer in.stepping.Unlock()
	var convs []chat.ConversationID
	in.ifUnlocked(func() { convs = slices.Collect(maps.Keys(in.hist.Convs)) })
	now := in.Elapsed()
	for len(convs) > 0 {
		finished, err := in.step(ctx, convs[0], func() bool {
			tail, more := in.tail(convs[0])
			return !more || slices.ContainsFunc(tail, func(e *search.Entry) bool { return !e.Live && e.Ends > now })
		})
		if err != nil {
			return err
		}
		if finished {
			convs = convs[1:]
		}
	}
	in.listable.Store(true)
	return nil
}

// tail returns the newest entries of a conversation, as far back as none is missing, and whether
// older ones may follow. The caller holds the session's lock.
func (in *indexer) tail(conv chat.ConversationID) (tail search.List, more bool) {
	all := in.index.Of(conv)
	order, more := in.scan.Cursor(conv)
	first := sort.Search(len(all), func(i int) bool { return all[i].Order >= order })
	return all[first:], more
}

func (in *indexer) stepUntil(ctx context.Context, preferred chat.ConversationID, enough func() bool) (err error) {
	for finished := in.done.Load(); !finished && err == nil; {
		in.stepping.Lock()
		finished, err = in.step(ctx, preferred, enough)
		in.stepping.Unlock()
	}
	return err
}

// step reads a page of rows, unless the index is complete or enough. The caller holds in.stepping.
func (in *indexer) step(ctx context.Context, preferred chat.ConversationID, enough func() bool) (finished bool, err error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	if err := in.scan.Prepare(); err != nil {
		return false, err
	}
	err = in.locked(func() error {
		finished = in.done.Load() || enough()
		if finished {
			return nil
		}
		in.index.Load()
		err := in.scan.Step(context.WithoutCancel(ctx), preferred)
		in.index.Sort()
		if err != nil {
			return err
		}
		in.done.Store(in.scan.Done())
		if in.scan.Done() && in.scan.Mended {
			in.screens.Tell(chat.Update{Kind: chat.UpdatePolicy}) // makes screens load everything again
		}
		return nil
	})
	return finished, err
}
