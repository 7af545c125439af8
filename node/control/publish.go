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
	// publishAgain is how long what found no room waits.
	publishAgain = time.Minute
	// awaitMost bounds Await: a node whose disk hangs must still say how it is.
	awaitMost = 10 * time.Second
)

// PublishSoon has the folder looked at.
func (k *Replicator) PublishSoon() {
	select {
	case k.soon <- struct{}{}:
	default:
	}
}

// Await returns when this node itself goes by all that it has to tell the network.
// It does not wait for what is stuck.
func (k *Replicator) Await(ctx context.Context) {
	if len(k.d.Waiting()) == 0 {
		return
	}
	ctx, done := context.WithTimeout(ctx, awaitMost)
	defer done()
	for {
		k.mu.Lock()
		stuck, moved := k.stuck, k.moved
		k.mu.Unlock()
		if stuck || len(k.d.Waiting()) == 0 {
			return
		}
		k.PublishSoon()
		select {
		case <-ctx.Done():
			return
		case <-moved:
		}
	}
}

// tell wakes those who are in Await.
func (k *Replicator) tell(stuck bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.stuck = stuck
	close(k.moved)
	k.moved = make(chan struct{})
}

// publish brings control objects of this node's folder into the mesh: those
// that were waiting at the start, and new ones when PublishSoon says so.
func (k *Replicator) publish(ctx context.Context) error {
	k.Listen()
	for {
		waiting := k.d.Waiting()
		err := k.publishAll(ctx, waiting)
		if err == nil && len(waiting) > 0 {
			err = k.d.Published(len(waiting))
		}
		k.tell(err != nil)
		var again <-chan time.Time
		if noRoom(err) { // they wait in the folder until there is
			k.d.Log.Warn("this node's control objects are delayed until the disk has free space", "err", err)
			again = time.After(publishAgain)
		} else if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("node: publish: %w", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-k.soon:
		case <-again:
		}
	}
}

// Import stores control objects that a person has brought, and has the roster learn them.
// Unlike this node's own, one that cannot be verified yet does not wait: the error is mesh.ErrLater.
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

// publishOne stores an object and has the roster learn it at once: the agent tells of
// it only after all events that came before. An object whose issuer is not known yet
// waits for the next change of the roster.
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
		k.tell(true)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
		k.tell(false)
	}
}
