package control

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"outrider/mesh"
	"outrider/offline/roster"
	"outrider/store"
)

const (
	// publishRetryDelay is the wait before retrying when the disk is full.
	publishRetryDelay = time.Minute
	// awaitTimeout bounds Await: a node whose disk hangs must still answer status requests.
	awaitTimeout = 10 * time.Second
)

// PublishSoon triggers publishing of the objects queued in the data directory.
func (k *Replicator) PublishSoon() {
	select {
	case k.publishWake <- struct{}{}:
	default:
	}
}

// Await returns once this node's roster has applied all objects queued in the data directory.
// It returns early if the queue is stuck, or after 10 seconds.
func (k *Replicator) Await(ctx context.Context) {
	if len(k.d.Waiting()) == 0 {
		return
	}
	ctx, done := context.WithTimeout(ctx, awaitTimeout)
	defer done()
	for {
		k.mu.Lock()
		stuck, progress := k.stuck, k.progress
		k.mu.Unlock()
		if stuck || len(k.d.Waiting()) == 0 {
			return
		}
		k.PublishSoon()
		select {
		case <-ctx.Done():
			return
		case <-progress:
		}
	}
}

// wakeWaiters records whether the queue is stuck, and wakes the callers of Await.
func (k *Replicator) wakeWaiters(stuck bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.stuck = stuck
	close(k.progress)
	k.progress = make(chan struct{})
}

// publish submits the queued control objects to the mesh: those that were waiting at the start,
// and new ones after each PublishSoon.
func (k *Replicator) publish(ctx context.Context) error {
	k.Listen()
	for {
		waiting := k.d.Waiting()
		err := k.publishAll(ctx, waiting)
		if err == nil && len(waiting) > 0 {
			err = k.d.Published(len(waiting))
		}
		k.wakeWaiters(err != nil)
		var retry <-chan time.Time
		if noRoom(err) { // the objects stay queued until there is space
			k.d.Log.Warn("this node's control objects are delayed until the disk has free space", "err", err)
			retry = time.After(publishRetryDelay)
		} else if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("node: publish: %w", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-k.publishWake:
		case <-retry:
		}
	}
}

// Import stores control objects that a person has brought, and applies them to the roster. If
// an object cannot be verified yet, Import fails with mesh.ErrLater, whereas this node's own
// objects would wait in the queue.
func (k *Replicator) Import(ctx context.Context, objects []roster.Object) error {
	for _, o := range objects {
		payload, err := k.d.Roster.Seal(o)
		if err != nil {
			return err
		}
		stored, err := k.submit(ctx, payload, o.Kind.Urgent())
		if stored {
			err = k.learn(payload)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func noRoom(err error) bool {
	return errors.Is(err, mesh.ErrFull) || errors.Is(err, mesh.ErrStoreFull) || errors.Is(err, store.ErrFull) || errors.Is(err, syscall.ENOSPC)
}

func (k *Replicator) publishAll(ctx context.Context, list []Object) error {
	for _, p := range list {
		if err := k.publishOne(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// publishOne stores an object and applies it to the roster at once, rather than wait for the
// mesh agent to report it after all earlier events. If the object's issuer is not known yet,
// publishOne retries at each change of the roster.
func (k *Replicator) publishOne(ctx context.Context, p Object) error {
	for {
		changed := k.d.Roster.Changed()
		stored, err := k.submit(ctx, p.Payload, p.Urgent)
		if stored {
			if err := k.learn(p.Payload); err != nil {
				k.d.Log.Warn("own control object not applied", "err", err)
			}
		}
		if !errors.Is(err, mesh.ErrLater) {
			return err
		}
		k.wakeWaiters(true)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
		k.wakeWaiters(false)
	}
}
