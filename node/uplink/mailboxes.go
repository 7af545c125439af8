package uplink

import (
	"context"
	"slices"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/internal/base/sleep"
	"outrider/offline/coresync"
)

// read downloads from a core that has no feed, until ctx ends or the download fails. It
// registers the node's mailboxes (the core's queues for recipient tags), then receives the
// parcels that the core pushes, catches up on older ones, and keeps the registration current.
func (c *session) read(ctx context.Context) {
	registered := c.tryWatch(ctx, nil)
	for registered == nil && ctx.Err() == nil {
		sleep.For(ctx, mailboxInterval)
		registered = c.tryWatch(ctx, nil)
	}
	ctx, end := context.WithCancel(ctx)
	var parts sync.WaitGroup
	defer parts.Wait()
	defer end()
	parts.Go(func() { c.catchUp(ctx) })
	parts.Go(func() {
		defer end()
		if err := c.u.edge.Pull(ctx, func(p coresync.Parcel) error { return c.take(ctx, p) }); err != nil && ctx.Err() == nil {
			c.u.node.Log.Warn("cannot download from the core", "err", err)
		}
	})
	for ctx.Err() == nil { // the set of tags changes over time
		before, traffic := registered, c.traffic.Next()
		registered = c.tryWatch(ctx, registered)
		if registered != before && registered != nil {
			sleep.For(ctx, changePause(*registered))
		}
		sleep.For(ctx, mailboxInterval)
		if registered != nil {
			awaitMailboxChange(ctx, c.u.node.Unit.Replanned(), traffic)
		}
	}
}

// awaitMailboxChange returns when the mailboxes to watch may have changed. Without a gateway service,
// replanned is nil and nothing announces new tags, so it returns at once.
func awaitMailboxChange(ctx context.Context, replanned, traffic <-chan struct{}) {
	if replanned == nil {
		return
	}
	select {
	case <-replanned: // also with each periodic status, which drops unused mailboxes in time
	case <-traffic:
	case <-ctx.Done():
	}
}

// changePause returns the minimum time between two changes of the registered mailboxes. The
// servers compare every pair of mailboxes, which takes seconds if there are thousands.
func changePause(m coresync.Mailboxes) time.Duration {
	thousands := float64(len(m.Tags)+len(m.Purges)) / 1000
	return time.Duration(thousands * thousands * float64(time.Second))
}

// tryWatch calls watch. After a failure, it logs the error, pauses and returns nil.
func (c *session) tryWatch(ctx context.Context, registered *coresync.Mailboxes) *coresync.Mailboxes {
	registered, err := c.watch(ctx, registered)
	if err != nil && ctx.Err() == nil {
		c.u.node.Log.Warn("cannot register this node's mailboxes with the core; retrying", "err", err)
		sleep.For(ctx, changePause(c.lastMailboxes()))
	}
	return registered
}

// mailboxes returns the mailboxes that this node should read now: its share of the tags of its
// unit (the nodes that it serves as a gateway), and the purge records of the tags to which it
// has uploaded. If a gateway with which it shares the work may have left unnoticed, it reads the
// urgent items of the other tags too.
func (c *session) mailboxes() coresync.Mailboxes {
	plan := c.u.node.Unit.Plan()
	ours, theirs := plan.Mailboxes(c.u.node.Agent.Served())
	purges := slices.DeleteFunc(c.store.purgeTags(coresync.MaxTags), func(t identity.Tag) bool { return !plan.Handles(t) })
	m := coresync.Mailboxes{Tags: ours, Purges: purges}
	if plan.Unwatched() {
		m.Urgent = theirs
	}
	return m
}

// lastMailboxes returns the result of mailboxes at the last call of watch.
func (c *session) lastMailboxes() coresync.Mailboxes {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.all
}

// watch registers with the core the mailboxes from which it is to push, unless they equal
// registered, the last registration on this connection. It returns the current registration, or
// nil after an error, when the core's state is unknown.
func (c *session) watch(ctx context.Context, registered *coresync.Mailboxes) (*coresync.Mailboxes, error) {
	all := c.mailboxes()
	m := c.selector.Choose(all)
	same := registered != nil && slices.Equal(registered.Tags, m.Tags) && slices.Equal(registered.Purges, m.Purges)
	if !same {
		if err := c.cursor.Keep(m); err != nil {
			return nil, err
		}
	}
	c.mu.Lock()
	resized := len(all.Tags) != len(c.all.Tags) || len(all.Purges) != len(c.all.Purges)
	c.all = all
	c.mu.Unlock()
	if same {
		if resized {
			c.wakeCatchUp()
		}
		return registered, nil
	}
	m.Again = registered == nil
	since, err := c.u.edge.Watch(ctx, m)
	if err == nil {
		err = c.cursor.Delivered(since)
	}
	if err != nil {
		return nil, err
	}
	c.u.mu.Lock()
	c.u.mailboxCount = len(all.Tags)
	c.u.mu.Unlock()
	c.wakeCatchUp()
	return &m, nil
}
