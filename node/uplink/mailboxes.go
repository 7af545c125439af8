package uplink

import (
	"context"
	"slices"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/internal/sleep"
	"outrider/offline/coresync"
)

// read takes what comes down, once the core knows which mailboxes this node
// reads.
func (c *session) read(ctx context.Context) {
	told := c.tell(ctx, nil)
	for told == nil && ctx.Err() == nil {
		sleep.For(ctx, coreBoxes)
		told = c.tell(ctx, nil)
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
	for ctx.Err() == nil { // tags come and go
		before := told
		if told = c.tell(ctx, told); told != before && told != nil {
			sleep.For(ctx, changePause(*told))
		}
		sleep.For(ctx, coreBoxes)
	}
}

// changePause is how long mailboxes stay as they are after a change: the servers
// compare each with each other, which costs them seconds if there are thousands.
func changePause(m coresync.Mailboxes) time.Duration {
	thousands := float64(len(m.Tags)+len(m.Purges)) / 1000
	return time.Duration(thousands * thousands * float64(time.Second))
}

// tell is watch, and says what is wrong.
func (c *session) tell(ctx context.Context, told *coresync.Mailboxes) *coresync.Mailboxes {
	told, err := c.watch(ctx, told)
	if err != nil && ctx.Err() == nil {
		c.u.node.Log.Warn("cannot register this node's mailboxes with the core; retrying", "err", err)
		sleep.For(ctx, changePause(c.reads()))
	}
	return told
}

// mailboxes are what this node reads now: its share of the tags of its unit,
// and the purge records of what it has put.
func (c *session) mailboxes() coresync.Mailboxes {
	plan := c.u.node.Unit.Plan()
	ours, _ := plan.Mailboxes(c.u.node.Agent.Served())
	purges := slices.DeleteFunc(c.store.purgeTags(coresync.MaxTags), func(t identity.Tag) bool { return !plan.Handles(t) })
	return coresync.Mailboxes{Tags: ours, Purges: purges}
}

// reads is what this node read when it looked last.
func (c *session) reads() coresync.Mailboxes {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.all
}

// watch tells the core from which mailboxes it is to deliver, unless that is
// what it was told on this connection. After an error nobody knows what it has.
func (c *session) watch(ctx context.Context, told *coresync.Mailboxes) (*coresync.Mailboxes, error) {
	all := c.mailboxes()
	m := c.follows.Choose(all)
	same := told != nil && slices.Equal(told.Tags, m.Tags) && slices.Equal(told.Purges, m.Purges)
	if !same {
		if err := c.cursor.Keep(m); err != nil {
			return nil, err
		}
	}
	c.mu.Lock()
	more := len(all.Tags) != len(c.all.Tags) || len(all.Purges) != len(c.all.Purges)
	c.all = all
	c.mu.Unlock()
	if same {
		if more {
			c.lookAgain()
		}
		return told, nil
	}
	m.Again = told == nil
	since, err := c.u.edge.Watch(ctx, m)
	if err == nil {
		err = c.cursor.Delivered(since)
	}
	if err != nil {
		return nil, err
	}
	c.u.mu.Lock()
	c.u.boxes = len(all.Tags)
	c.u.mu.Unlock()
	c.lookAgain()
	return &m, nil
}
