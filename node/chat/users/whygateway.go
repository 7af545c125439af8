package users

import (
	"time"

	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// gatewayFacts tells how messages get to other units.
func (vw *views) gatewayFacts(w *chat.Why) {
	g := vw.Cfg.Agent.Contacts().Gateway
	if g == (chat.Gateway{}) {
		return
	}
	ago := func(t time.Time) int64 { return max(1, int64(vw.Cfg.Clock.Now().Sub(t)/time.Second)) }
	about := args{"node": vw.Cfg.Roster.NodeName(g.Node)}
	switch {
	case g.Silent:
		about["age_s"] = ago(g.Heard)
		fact(w, "gateway_silent", about)
	case g.ServiceFails:
		fact(w, "gateway_service", about)
	case g.Limited:
		fact(w, "gateway_limited", about)
	case g.Up:
		fact(w, "gateway_up", about)
	default:
		fact(w, "gateway_down", about)
	}
	if g.Synced.IsZero() {
		fact(w, "gateway_never", args{"n": g.Waiting})
	} else {
		fact(w, "gateway_synced", args{"age_s": ago(g.Synced), "n": g.Waiting})
	}
}

// goesByCore reports whether an own message is at the core, or this node can upload it now.
func (vw *views) goesByCore(r *history.Record) bool {
	c := vw.Cfg.Agent.Contacts()
	return c.Core && !c.Gateway.Limited || vw.baseView(r).State == chat.StateAtCore
}
