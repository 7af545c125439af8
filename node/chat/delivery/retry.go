package delivery

import (
	"slices"

	"outrider/mesh/bundle"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A rechecker is an agent that can verify that relays and the core still have bundles.
type rechecker interface{ Recheck(ids []bundle.ID) }

// unconfirmed reports whether others have taken a message whose receipt is still missing, or that of its file.
func unconfirmed(r *history.Record, st chat.State) bool {
	switch st {
	case chat.StateCarried, chat.StateAtCore, chat.StateAtNode:
		return true
	case chat.StateDelivered, chat.StateRead:
		return r.File != nil && !r.Gone && !r.Settled()
	}
	return false
}

// recheck has the agent verify every acknowledgement of a message, of its file, and of the keys
// that are needed to read it.
func (ob *outbox) recheck(r *history.Record) {
	agent, ok := ob.Cfg.Agent.(rechecker)
	if !ok || !r.Taken() {
		return
	}
	ids := []bundle.ID{r.Sealed.ID}
	if b := r.Blob(); b != nil {
		ids = append(ids, b.ID)
	}
	epochs := ob.epochs.Ring.Lineage(r.Sealed.Epoch)
	for id, w := range ob.epochs.Wraps {
		if slices.Contains(epochs, w.Epoch) {
			ids = append(ids, id)
		}
	}
	agent.Recheck(ids)
}
