package node

import (
	"context"
	"time"

	"outrider/mesh"
	"outrider/node/chat"
	"outrider/node/clocks"
	"outrider/node/home"
	"outrider/offline/roster"
)

// chatClock is what chat knows of time: the date as certificates are judged by, and
// the node's own time as ages are counted in.
type chatClock struct {
	*clocks.Clock
	agent *mesh.Shell
}

var _ chat.Clock = chatClock{}

// Elapsed returns the time this node has lived through.
func (c chatClock) Elapsed() time.Duration { return c.agent.Elapsed() }

// Source tells who vouches for the clock.
func (c chatClock) Source() chat.ClockSource {
	switch c.VouchedBy() {
	case roster.VouchedTime:
		return chat.ClockTime
	case roster.VouchedAdmin:
		return chat.ClockPeer
	}
	return chat.ClockUnsynced
}

// watchClock does what has waited for a trusted clock, as soon as there is one: the
// time switched off is counted, and what the clock let in is judged again.
func (n *member) watchClock(ctx context.Context) error {
	if !n.clock.Await(ctx, n.roster.Changed) {
		return nil
	}
	if off, some := n.clock.Uncounted(); some {
		n.countOff(ctx, off)
	}
	ran, stepped := n.clock.Ran()
	if err := n.rules.Confirm(n.clock.Now(), ran, stepped); err != nil {
		return err
	}
	return n.judgeJoin(ran, stepped)
}

// countOff makes what was here before this run older by the time switched off.
// The agent knows whether that was counted before. Where the disk does not take
// it, old messages live longer.
func (n *member) countOff(ctx context.Context, off time.Duration) {
	counted, err := n.agent.CountOff(ctx, off)
	if counted {
		n.log.Info("the clock is now trusted; downtime counts towards message lifetimes", "dur", off)
		n.control.RewrapSoon()
		err = n.chat.CountOff(ctx, off)
	}
	if err != nil && ctx.Err() == nil {
		n.log.Warn("cannot apply downtime everywhere; old messages expire later", "err", err)
	}
}

// keepFloor writes the lowest time that can be right, now and then and at the
// end, for the next start. A disk that takes nothing keeps the older one, which
// is no reason to stop.
func (n *Node) keepFloor(ctx context.Context) error {
	tick := time.NewTicker(home.FloorStep)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
		if err := n.home.RaiseFloor(n.clock.Floor()); err != nil {
			n.log.Warn("cannot save the clock's lower bound", "err", err)
		}
	}
	return nil
}
