package uplink

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/mesh/identity"
	"outrider/node/internal/base/sleep"
	"outrider/offline/coresync"
)

// A mailbox holds the parcels (bundles and purge records) that the core stores under one
// recipient tag. The core pushes only the parcels that arrive after the node began to watch the
// mailbox. But a key can arrive later than the first bundle for it, and a node may have lost
// its store. To catch up, the node lists each mailbox and fetches the parcels that it lacks.
// The cursor records the mailboxes that are caught up.
const (
	catchUpMin = time.Second     // first delay before a mailbox is listed again
	catchUpMax = 5 * time.Minute // limit of that delay
	maxFetches = 16              // concurrent fetches
	maxSpooled = 256             // fetching pauses while this many parcels wait for the node to store them
)

// mailboxClient is the part of the core client that lists mailboxes, fetches parcels,
// acknowledges them, and postpones their redelivery (Hold).
type mailboxClient interface {
	Ack(coresync.Parcel)
	Hold(coresync.Parcel)
	List(context.Context, coresync.Mailboxes) ([]coresync.Name, error)
	Fetch(context.Context, coresync.Name) (coresync.Parcel, error)
}

// catchUp lists mailboxes and fetches missing parcels until ctx ends. Mailboxes that stay
// incomplete are listed again with exponential backoff.
func (c *session) catchUp(ctx context.Context) {
	wait := catchUpMin
	for ctx.Err() == nil {
		m, asOf := c.cursor.Behind(c.lastMailboxes())
		m, untilDue := c.selector.Due(m)
		if len(m.Tags)+len(m.Purges) == 0 {
			wait = catchUpMin
			c.waitForMailboxes(ctx, untilDue)
			continue
		}
		again, err := c.catchUpOnce(ctx, m, asOf)
		if err != nil {
			if ctx.Err() == nil {
				c.u.node.Log.Warn("cannot list what the core holds; retrying", "err", err)
			}
			again = catchUpMin
		}
		if again == 0 {
			continue
		}
		if c.waitForMailboxes(ctx, max(again, wait)) {
			wait = catchUpMin // there are new mailboxes
		} else {
			wait = min(2*wait, catchUpMax)
		}
	}
}

// waitForMailboxes waits for d, or without limit if d is 0. It returns true early when it is
// signalled that a mailbox may need listing.
func (c *session) waitForMailboxes(ctx context.Context, d time.Duration) (signalled bool) {
	var timeout <-chan time.Time
	if d > 0 {
		t := time.NewTimer(d)
		defer t.Stop()
		timeout = t.C
	}
	select {
	case <-ctx.Done():
	case <-timeout:
	case <-c.relist:
		return true
	}
	return false
}

// catchUpOnce lists the mailboxes m and fetches the missing parcels. It marks a mailbox as
// caught up only if the node already had all of its parcels. again is the delay before the
// other mailboxes should be listed again, or 0 if there are none.
func (c *session) catchUpOnce(ctx context.Context, m coresync.Mailboxes, asOf int) (again time.Duration, err error) {
	names, err := c.client.List(ctx, m)
	if err != nil {
		return 0, err
	}
	var mu sync.Mutex
	missing := map[identity.Tag]bool{}
	markIncomplete := func(t identity.Tag, wait time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		missing[t] = true
		if again == 0 || wait < again {
			again = wait
		}
	}
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(maxFetches)
	for _, n := range names {
		if c.store.has(n) {
			continue
		}
		if wait := c.store.backoffs.Left(parcelKey{ID: n.ID, Purge: n.Purge}); wait > 0 {
			markIncomplete(n.Tag, wait)
			continue
		}
		for c.store.spoolLen() >= maxSpooled && gctx.Err() == nil {
			sleep.For(gctx, coreTick)
		}
		g.Go(func() error {
			relist, err := c.fetch(gctx, n)
			if relist {
				markIncomplete(n.Tag, catchUpMin)
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return 0, err
	}
	incomplete := func(t identity.Tag) bool { return missing[t] }
	c.cursor.Add(c.selector.Listed(coresync.Mailboxes{Tags: slices.DeleteFunc(m.Tags, incomplete), Purges: slices.DeleteFunc(m.Purges, incomplete)}), asOf)
	return again, nil
}

// fetch downloads a listed parcel and hands it to the node. relist reports whether the mailbox
// must be listed again. A malformed parcel does not require that, because it will stay
// malformed. An absent parcel does: a lagging server may not have it yet, and if it has
// expired, the next listing omits it.
func (c *session) fetch(ctx context.Context, n coresync.Name) (relist bool, err error) {
	p, err := c.client.Fetch(ctx, n)
	switch {
	case errors.Is(err, coresync.ErrMalformed):
		return false, nil
	case errors.Is(err, coresync.ErrAbsent):
		return true, nil
	case err != nil:
		return true, err
	}
	return true, c.take(ctx, p)
}
