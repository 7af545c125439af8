package uplink

import (
	"context"
	"errors"
	"slices"

	"outrider/mesh/bundle"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/transport/gateway"
	"outrider/offline/coresync"
)

// download takes what comes down until the connection ends: by precedence from a feed, or
// in the order of arrival from a core of an earlier release.
func (c *session) download(ctx context.Context) {
	for wait := catchUpMin; ; wait = min(2*wait, feedRetryMax) {
		switch err := c.feed.Run(ctx); {
		case err == nil:
			return
		case errors.Is(err, coresync.ErrNoFeed):
			c.read(ctx)
			return
		default:
			c.u.node.Log.Warn("cannot download from the core; retrying", "err", err)
			sleep.For(ctx, wait)
		}
	}
}

const feedRetryMax = 8 * catchUpMin

// feedReader is a session as the feed sees it.
type feedReader struct{ *session }

func (r feedReader) Mailboxes() coresync.Mailboxes {
	m := r.mailboxes()
	r.u.mu.Lock()
	defer r.u.mu.Unlock()
	r.u.mailboxCount = len(m.Tags)
	return m
}

// Shared reports whether another gateway may fetch the same mailboxes.
func (r feedReader) Shared() bool {
	return slices.ContainsFunc(r.u.node.Unit.Plan().Gateways, func(g gateway.Gateway) bool { return g.Up && !g.Sharing })
}

func (r feedReader) Settled() bool { return r.store.spoolLen() == 0 }

// Wants declines what the node has, however it got it, and what it had no room for lately.
func (r feedReader) Wants(names []coresync.Name) []bool {
	ids, wants := make([]bundle.ID, len(names)), make([]bool, len(names))
	for i, n := range names {
		ids[i] = n.ID
	}
	here := r.u.node.Agent.Standings(ids)
	for i, n := range names {
		if r.store.has(n) || i < len(here) && (here[i].Gone() || !n.Purge && here[i].Settled()) {
			continue
		}
		if wait := r.store.backoffs.Left(parcelKey{ID: n.ID, Purge: n.Purge}); wait > 0 {
			r.feed.Retry(n.Tag, wait)
			continue
		}
		wants[i] = true
	}
	return wants
}

func (r feedReader) Take(ctx context.Context, p coresync.Parcel) error {
	for r.store.spoolLen() >= maxSpooled && ctx.Err() == nil {
		sleep.For(ctx, coreTick)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return r.take(r.store.ctx, p) // a cut must not leave it spooled but not submitted
}
