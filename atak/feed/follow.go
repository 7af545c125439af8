package feed

import (
	"context"
	"time"
)

// maxRetryTime limits the backoff of a feed that cannot use its group.
const maxRetryTime = 5 * time.Minute

// A notifier is a Group that need not be polled.
type notifier interface {
	// Changed returns a channel that is closed when the result of Look may have changed. Nil asks for polling.
	Changed() <-chan struct{}
}

// follow calls look immediately and within lookTime of each change of a group, until ctx ends.
// It also retries with backoff while look fails, because a fault of the disk ends without an event.
func follow(ctx context.Context, g Group, look func() error) {
	n, ok := g.(notifier)
	if !ok || n.Changed() == nil {
		every(ctx, lookTime, func() { _ = look() })
		return
	}
	var backoff time.Duration
	for ctx.Err() == nil {
		changed, began := n.Changed(), time.Now()
		var retry <-chan time.Time
		err := look()
		if err != nil {
			retry = time.After(backoff)
		}
		select {
		case <-changed:
			backoff = 0
		case <-retry:
			backoff = min(2*backoff+lookTime, maxRetryTime)
		case <-ctx.Done():
		}
		select {
		case <-time.After(lookTime - time.Since(began)%lookTime): // a burst of changes is read once
		case <-ctx.Done():
		}
	}
}

// reportFaults keeps the feed's fault up to date with its group, until ctx ends.
func (f *Feed) reportFaults(ctx context.Context, g Group) {
	follow(ctx, g, func() error {
		_, err := f.look(ctx, g)
		return err
	})
}
