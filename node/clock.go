package node

import (
	"context"
	"errors"
	"time"

	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/clocks"
	"outrider/node/home"
	"outrider/offline/roster"
	"outrider/store"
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

// strictClock is trusted only when it is corroborated. The agent expires control objects by it.
type strictClock struct{ *clocks.Clock }

func (c strictClock) Trusted() bool { return c.Corroborated() }

// watchClock does what has waited for a trusted clock, as soon as there is one: the
// time switched off is counted, and what the clock let in is judged again.
func (n *member) watchClock(ctx context.Context) error {
	behind := n.clock.Suspect()
	if !n.clock.Await(ctx, n.roster.Changed) {
		return nil
	}
	if behind {
		n.clockSettled()
	}
	ran, stepped := n.clock.Ran()
	if err := n.rules.Confirm(n.clock.Now(), ran, stepped); err != nil {
		return err
	}
	if err := n.judgeJoin(ran, stepped); err != nil || !n.clock.AwaitCorroborated(ctx, n.roster.Changed) {
		return err
	}
	if off, some := n.clock.Uncounted(); some {
		n.countOff(ctx, off)
	}
	return nil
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

// confirmClock takes the operator's word for the time.
func (n *member) confirmClock(ctx context.Context, now time.Time) error {
	if !n.clock.Overrule(now) {
		return &chat.Plain{Text: "the node's clock is more than an hour from that time; set the clock, then try again", Is: chat.ErrState}
	}
	n.log.Info("the operator confirmed the clock")
	n.clockSettled()
	return n.saveClock(ctx)
}

// clockSettled wakes what was refused or put off by the date.
func (n *member) clockSettled() {
	n.agent.Reconsider() // what seemed expired
	n.agent.Rejudge()
	n.roster.Announce()
	n.reach.WakeUp()
}

// The clock's evidence is in the store: earlier releases refuse a state file with a
// field that they do not know.
const bucketClock, keyEvidence = "clock", "evidence"

// restoreClock gives the clock the evidence of the last run. Without it the floor
// still holds.
func (n *member) restoreClock() {
	var e roster.ClockEvidence
	if raw, err := n.store.Get(bucketClock, keyEvidence); err != nil || identity.UnmarshalOpen(raw, &e) != nil {
		e = roster.ClockEvidence{}
	}
	n.clock.Restore(e, n.home.IsAdmin)
}

// saveClock writes the floor and its evidence for the next start.
func (n *member) saveClock(ctx context.Context) error {
	n.keepingClock.Lock()
	defer n.keepingClock.Unlock()
	raw, err := identity.Marshal(n.clock.Evidence())
	if err == nil {
		err = n.store.Commit(context.WithoutCancel(ctx), store.PutKV{Bucket: bucketClock, Key: keyEvidence, Value: raw})
	}
	return errors.Join(err, n.home.KeepFloor(n.clock.Floor()))
}

// keepFloor saves the clock now and then and at the end. A disk that takes nothing
// keeps the older floor, which is no reason to stop.
func (n *member) keepFloor(ctx context.Context) error {
	tick := time.NewTicker(home.FloorStep)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-tick.C:
			n.clock.VouchedBy() // asks the kernel: NTP may have come after an admin's date
		case <-ctx.Done():
		}
		if err := n.saveClock(ctx); err != nil {
			n.log.Warn("cannot save the clock's lower bound", "err", err)
		}
	}
	return nil
}
