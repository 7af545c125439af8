package coresync

import (
	"time"
)

// Names of release 1: see node/COMPATIBILITY.md.

// Later asks the core to deliver a parcel again after a while.
//
// Deprecated: the parcel occupies the delivery window meanwhile. Use [Edge.Ack], then [Edge.Fetch].
func (e *Edge) Later(p Parcel, after time.Duration) {
	if p.msg != nil {
		_ = p.msg.NakWithDelay(after) // if this is lost, the parcel comes again after ackWait
	}
}
