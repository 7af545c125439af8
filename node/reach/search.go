package reach

import (
	"context"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/node/config"
	"outrider/node/internal/base/sleep"
)

const (
	// The pauses between announcements while mail waits. The first leaves time to lose one, and
	// still to deliver within three seconds of a contact. The second uses most of a vehicle's pass.
	urgentSearchPause  = time.Second
	routineSearchPause = 4 * time.Second
	// mailSettleTime is how long after a change the waiting mail is looked at. Mail for a linked
	// neighbour is confirmed by then.
	mailSettleTime = 500 * time.Millisecond
	// mailAgeCheck is the interval at which a node that searches looks whether its mail has become too old.
	mailAgeCheck = 10 * time.Minute
)

// Mail tells which mail waits for a contact, as mesh.Shell does.
type Mail interface {
	Undelivered(maxAge time.Duration) (highest bundle.Precedence, waits bool)
	HeldChanged() <-chan struct{} // closed at the next change
}

// searches reports whether a node announces itself more often while mail waits. With broadcast off
// nothing is measured, so the search could not be kept off a slow radio.
func searches(c config.Config) bool { return c.Announces() && c.Mesh.Broadcast != config.BroadcastOff }

// followMail keeps the pause of LAN discovery's search in line with the waiting mail, until ctx ends.
func (n *Near) followMail(ctx context.Context, mail Mail) error {
	for {
		changed := mail.HeldChanged()
		pause := int64(searchPause(mail.Undelivered(mesh.MaxSearchAge)))
		before := n.searchPause.Swap(pause)
		if before != pause {
			n.changes.signal()
		}
		var aged <-chan time.Time
		if pause != 0 {
			aged = time.After(mailAgeCheck)
		}
		select {
		case <-aged:
		case <-changed:
			sleep.For(ctx, mailSettleTime)
		case <-ctx.Done():
			return nil
		}
	}
}

func searchPause(highest bundle.Precedence, waits bool) time.Duration {
	switch {
	case !waits:
		return 0
	case highest >= bundle.Immediate:
		return urgentSearchPause
	}
	return routineSearchPause
}
