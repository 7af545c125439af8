package cameras

import (
	"context"
	"slices"
	"time"

	"outrider/media"
	"outrider/media/rtc"
	"outrider/mesh/identity"
)

// maxWatched is the most streams that one user can have open. Opening another closes the oldest.
const maxWatched = 8

// A watcher is a user's connection to a camera.
type watcher struct {
	user    identity.UserID
	camera  string
	id      rtc.Session
	tcpOnly bool
}

// Show answers the WebRTC offer of a user's browser that wants to watch a camera.
func (c *Cameras) Show(ctx context.Context, user identity.UserID, name string, o media.Offer) (a media.Answer, err error) {
	err = c.locked(func() error {
		tcpOnly, err := c.node.May(user)
		if err != nil {
			return err
		}
		if _, ok := c.known[name]; !ok {
			return ErrNotFound
		}
		o.TCPOnly = o.TCPOnly || tcpOnly
		w := watcher{user: user, camera: name, tcpOnly: o.TCPOnly}
		w.id, a, err = c.node.Forwarder.Play(ctx, name, o)
		if err != nil {
			return err
		}
		c.watchers = append(c.watchers, w)
		select {
		case c.watched <- struct{}{}:
		default:
		}
		open := 0
		for _, w := range slices.Backward(c.watchers) {
			if w.user == user && c.node.Forwarder.HasSession(w.camera, w.id) {
				open++
				if open > maxWatched {
					c.node.Forwarder.EndSession(w.camera, w.id)
				}
			}
		}
		return nil
	})
	return a, err
}

// Run checks the watching users every second until ctx ends. It disconnects those who may no longer
// watch, because they are locked or their policy changed, and those who are newly restricted to
// TCP.
func (c *Cameras) Run(ctx context.Context) error {
	if c == nil {
		return nil
	}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var due <-chan time.Time // nil while nobody watches
	for {
		select {
		case <-c.watched:
			due = tick.C
			continue
		case <-due:
		case <-ctx.Done():
			return nil
		}
		c.mu.Lock()
		c.watchers = slices.DeleteFunc(c.watchers, func(w watcher) bool {
			if tcpOnly, err := c.node.May(w.user); err != nil || tcpOnly && !w.tcpOnly {
				c.node.Forwarder.EndSession(w.camera, w.id)
			}
			return !c.node.Forwarder.HasSession(w.camera, w.id)
		})
		if len(c.watchers) == 0 {
			due = nil
		}
		c.mu.Unlock()
	}
}
