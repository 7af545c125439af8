package uplink

import (
	"context"
	"errors"
	"time"

	"outrider/node/internal/httpapi/apierr"
	"outrider/offline/coresync"
)

var _ Core = (*Uplink)(nil)

// Timing of Sync, which implements `outrider core sync`.
const (
	syncPoll    = 100 * time.Millisecond  // between two checks of the status
	syncQuiet   = 1500 * time.Millisecond // Sync ends after this long in sync and without progress; the agents have reconciled by then
	syncStalled = 5 * time.Second         // Sync ends after this long without progress, even if not in sync
)

// Core returns the state of the connection to the core. It returns the zero status if u is nil.
func (u *Uplink) Core() (out CoreStatus) {
	if u == nil {
		return out
	}
	out.Configured, out.Reached = true, u.reached
	if u.broken != nil {
		out.Code = coreCode(u.broken)
		out.Error = apierr.Sentence(u.broken)
		out.ErrorSince = u.node.Started
		return out
	}
	st := u.edge.Status()
	out.Up, out.Reached = u.Standing()
	out.Node, out.Full = u.edge.Node(), st.Full
	out.Stored = st.Stored
	out.Present = st.Present
	out.Resent = st.Resent
	out.Pulled = st.Pulled
	out.Squatted = st.Squatted
	out.Malformed = st.Malformed
	if st.Error != nil {
		out.Code = coreCode(st.Error)
		out.Error = apierr.Sentence(st.Error)
		out.ErrorSince = u.node.Now().Add(-time.Since(st.Since))
	}
	if st.Up && !st.Clock.IsZero() {
		out.SkewS = int64(st.Clock.Sub(u.node.Now()) / time.Second)
	}
	out.UniqueBytes = u.unique.Load()
	out.Checked = u.repairs.checked.Load()
	out.Lost = u.repairs.lost.Load()
	u.backlog(&out)
	out.Route = st.Route
	out.Pending = st.Pending
	out.UsedBytes = st.Used
	out.BudgetBytes = st.Budget
	if st.Limited {
		out.MinPrecedence = st.Minimum.String()
	} else if st.Pending > 0 {
		out.InSync = false
	}
	return out
}

// coreCode returns the machine-readable CoreStatus.Code for a connection error.
func coreCode(err error) string {
	switch {
	case errors.Is(err, coresync.ErrPin):
		return "pin"
	case errors.Is(err, coresync.ErrCredentials):
		return "credentials"
	case errors.Is(err, coresync.ErrRefused):
		return "refused"
	case errors.Is(err, coresync.ErrNoProxy):
		return "no_proxy"
	case errors.Is(err, coresync.ErrService):
		return "service"
	case errors.Is(err, errOpsec):
		return "opsec"
	}
	return "unreachable"
}

// backlog sets Mailboxes, Waiting, Arriving and InSync in out. out.Up must already be set.
func (u *Uplink) backlog(out *CoreStatus) {
	u.mu.Lock()
	c := u.session
	agent := u.agent
	store := u.store
	out.Mailboxes = u.mailboxCount
	u.mu.Unlock()
	if !out.Up {
		out.Waiting = u.unsent(store)
	}
	if agent == nil {
		return
	}
	ids, _ := store.waiting()
	out.Arriving = len(ids)
	for _, nb := range u.node.Agent.Neighbours() {
		if nb.Peer == CoreNode && out.Up {
			out.Waiting = nb.Queued + nb.Unanswered + store.share.waiting() + int(c.repairer.pending.Load())
			out.InSync = out.Waiting == 0 && nb.InFlight == 0 && out.Arriving == 0 && store.files.idle() && !c.verifier.busy()
		}
	}
}

// Sync contacts the core now and verifies the items that the core has acknowledged. It returns
// the status when both sides are in sync, when progress has stopped, or when ctx ends.
func (u *Uplink) Sync(ctx context.Context) (CoreStatus, error) {
	if u == nil || u.broken != nil {
		return u.Core(), nil
	}
	u.mu.Lock()
	c := u.session
	u.mu.Unlock()
	if c != nil {
		c.verifier.sweepNow()
		c.cursor.Relist() // a feed needs no lists, and its cursor is empty
		c.wakeCatchUp()
	}
	u.edge.Poke()
	if _, _, err := u.edge.Up(ctx); err != nil {
		return u.Core(), nil // the status carries the reason
	}
	tick := time.NewTicker(syncPoll)
	defer tick.Stop()
	moved, last := time.Now(), CoreStatus{}
	for {
		select {
		case <-ctx.Done():
			return u.Core(), nil
		case <-tick.C:
		}
		st := u.Core()
		if st.Stored+st.Present+st.Pulled+st.Resent+st.Checked != last.Stored+last.Present+last.Pulled+last.Resent+last.Checked || st.Waiting != last.Waiting {
			moved = time.Now()
		}
		last = st
		if st.Up && time.Since(moved) >= syncQuiet {
			u.edge.Poke() // send receipts now; they would otherwise wait to be batched
		}
		if quiet := time.Since(moved); st.InSync && quiet >= syncQuiet || quiet >= syncStalled {
			return st, nil
		}
	}
}
