package uplink

import (
	"errors"
	"time"

	"outrider/node/internal/httpapi/apierr"
	"outrider/offline/coresync"
)

var _ Core = (*Uplink)(nil)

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
