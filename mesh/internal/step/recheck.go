package step

import (
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// A Recheck names open bundles for which earlier acknowledgements no longer count. Each way
// that took one of them must find out whether it is still there, and send it again if not.
type Recheck struct {
	Cause   RecheckCause
	Peer    identity.NodeID // with RecheckReconnected: the core, or a node on a shared channel
	Bundles []OpenBundle    // shared between subscribers; do not change
}

func (Recheck) event() {}

// A RecheckCause says why a Recheck happens.
type RecheckCause uint8

// The causes.
const (
	RecheckDue         RecheckCause = iota // by the schedule
	RecheckReconnected                     // a contact began; only that way needs to check
	RecheckForced                          // a user asked for it, so traffic budgets for checks do not apply
)

// An OpenBundle is a message or file that its recipients have not confirmed.
type OpenBundle struct {
	ID         bundle.ID
	Tag        identity.Tag
	Precedence bundle.Precedence // as this node serves it
	Age        time.Duration     // since this node stored it
	Round      int               // scheduled checks up to now, including this one
	Origin     bool              // submitted here or downloaded from the core; otherwise a gateway relays it
}
