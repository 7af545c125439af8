package uplink

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/mesh/identity"
	"outrider/node/internal/sleep"
	"outrider/offline/coresync"
)

// What is delivered from a mailbox is what comes after the node began to read
// it. A key can come later than the first bundle for it, and a node may have
// lost its store; so what lies in a mailbox already is listed, and what the
// node does not have is fetched. The cursor names the mailboxes that are done.
const (
	catchMin   = time.Second
	catchMax   = 5 * time.Minute
	catchOnce  = 16  // fetched at once
	catchSpool = 256 // parcels that wait for the node, at which nothing more is fetched
)

// lists are what a core tells of its mailboxes, and is told of what came.
type lists interface {
	Ack(coresync.Parcel)
	Hold(coresync.Parcel)
	List(context.Context, coresync.Mailboxes) ([]coresync.Name, error)
	Fetch(context.Context, coresync.Name) (coresync.Parcel, error)
}

// catchUp works until ctx ends: what the node could not take is asked for
// again after a while, and then less and less often.
func (c *session) catchUp(ctx context.Context) {
	wait := catchMin
	for ctx.Err() == nil {
		m, asOf := c.cursor.Behind(c.reads())
		m, rest := c.follows.Due(m)
		if len(m.Tags)+len(m.Purges) == 0 {
			wait = catchMin
			c.sleepCatch(ctx, rest)
			continue
		}
		again, err := c.catchOne(ctx, m, asOf)
		if err != nil {
			if ctx.Err() == nil {
				c.u.node.Log.Warn("cannot list what the core holds; retrying", "err", err)
			}
			again = catchMin
		}
		if again == 0 {
			continue
		}
		if c.sleepCatch(ctx, max(again, wait)) {
			wait = catchMin // there are new mailboxes
		} else {
			wait = min(2*wait, catchMax)
		}
	}
}

// sleepCatch waits so long, with 0 for ever, or until mailboxes may need a list.
func (c *session) sleepCatch(ctx context.Context, d time.Duration) (boxes bool) {
	var over <-chan time.Time
	if d > 0 {
		t := time.NewTimer(d)
		defer t.Stop()
		over = t.C
	}
	select {
	case <-ctx.Done():
	case <-over:
	case <-c.boxes:
		return true
	}
	return false
}

// catchOne lists mailboxes and fetches what is missing. Done are those of
// which the node had everything already that there is; again tells after how
// long the others are worth a list, 0 if there are none.
func (c *session) catchOne(ctx context.Context, m coresync.Mailboxes, asOf int) (again time.Duration, err error) {
	names, err := c.lists.List(ctx, m)
	if err != nil {
		return 0, err
	}
	var mu sync.Mutex
	missing := map[identity.Tag]bool{}
	lacks := func(t identity.Tag, wait time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		missing[t] = true
		if again == 0 || wait < again {
			again = wait
		}
	}
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(catchOnce)
	for _, n := range names {
		if c.store.has(n) {
			continue
		}
		if wait := c.store.putOff.Left(parcelKey{ID: n.ID, Purge: n.Purge}); wait > 0 {
			lacks(n.Tag, wait)
			continue
		}
		for c.store.spooling() >= catchSpool && gctx.Err() == nil {
			sleep.For(gctx, coreTick)
		}
		g.Go(func() error {
			there, err := c.fetch(gctx, n)
			if there {
				lacks(n.Tag, catchMin)
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return 0, err
	}
	left := func(t identity.Tag) bool { return missing[t] }
	c.cursor.Add(c.follows.Listed(coresync.Mailboxes{Tags: slices.DeleteFunc(m.Tags, left), Purges: slices.DeleteFunc(m.Purges, left)}), asOf)
	return again, nil
}

// fetch takes what a list names; there tells whether the mailbox has to be
// listed again. A malformed thing is no reason: it will not become better, and
// whoever filed it is to blame. An absent one is: a server that lags behind does
// not have it yet, and if it has died since, the next list does not name it.
func (c *session) fetch(ctx context.Context, n coresync.Name) (there bool, err error) {
	p, err := c.lists.Fetch(ctx, n)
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
