package uplink

import (
	"context"
	"errors"
	"time"

	"outrider/node/internal/apierr"
	"outrider/offline/coresync"
)

var _ Core = (*Uplink)(nil)

// What outrider core sync waits for.
const (
	coreWatch = 100 * time.Millisecond
	coreQuiet = 1500 * time.Millisecond // nothing waits and nothing moves, and the agents have compared: done
	coreStuck = 5 * time.Second         // nothing moves although not everything is there
)

// Core tells how the way to the core stands.
func (u *Uplink) Core() (out CoreStatus) {
	if u == nil {
		return out
	}
	out.Configured, out.Reached = true, u.reached
	if u.broken != nil {
		out.Code, out.Error, out.ErrorSince = coreCode(u.broken), apierr.Sentence(u.broken), u.node.Started
		return out
	}
	st := u.edge.Status()
	out.Up, out.Reached = u.Standing()
	out.Node, out.Full = u.edge.Node(), st.Full
	out.Stored, out.Present, out.Resent, out.Pulled, out.Squatted, out.Malformed = st.Stored, st.Present, st.Resent, st.Pulled, st.Squatted, st.Malformed
	if st.Error != nil {
		out.Code, out.Error, out.ErrorSince = coreCode(st.Error), apierr.Sentence(st.Error), u.node.Now().Add(-time.Since(st.Since))
	}
	if st.Up && !st.Clock.IsZero() {
		out.SkewS = int64(st.Clock.Sub(u.node.Now()) / time.Second)
	}
	out.UniqueBytes, out.Checked, out.Lost = u.unique.Load(), u.repairs.checked.Load(), u.repairs.lost.Load()
	u.backlog(&out)
	out.Route, out.Pending, out.UsedBytes, out.BudgetBytes = st.Route, st.Pending, st.Used, st.Budget
	if st.Limited {
		out.MinPrecedence = st.Minimum.String()
	} else if st.Pending > 0 {
		out.InSync = false
	}
	return out
}

// coreCode names a cause for programs.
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

// backlog tells what is on its way.
func (u *Uplink) backlog(out *CoreStatus) {
	u.mu.Lock()
	c, agent, store := u.session, u.agent, u.store
	out.Mailboxes = u.boxes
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

// Sync tries the core now, verifies all that it has acknowledged, and waits until everything is there.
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
		c.lookAgain()
	}
	u.edge.Poke()
	if _, _, err := u.edge.Up(ctx); err != nil {
		return u.Core(), nil // it tells why
	}
	tick := time.NewTicker(coreWatch)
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
		if last = st; st.Up && time.Since(moved) >= coreQuiet {
			u.edge.Poke() // receipts would wait for company
		}
		if quiet := time.Since(moved); st.InSync && quiet >= coreQuiet || quiet >= coreStuck {
			return st, nil
		}
	}
}
