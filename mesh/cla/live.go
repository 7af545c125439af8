package cla

import "outrider/mesh/identity"

// A Side is a link's channel for live packets, the real-time packets of calls, which the mesh
// agent neither reads nor stores. Its methods do not block.
type Side interface {
	Peer() identity.NodeID
	Info() Info
	// Send queues a packet, or returns false if the queue is full. Queued packets arrive in
	// order while the link lasts. Send does not retain the slice.
	Send(packet []byte) bool
	// Yield limits file transfers on this link to rate bit/s for a few seconds.
	Yield(rate int)
}

// Live is the consumer of live packets.
type Live interface {
	// Attach is called when a neighbour has advertised support for live packets. The returned
	// function hear receives the neighbour's packets; it may retain them and must not block.
	// The returned function detach is called once, after the last packet.
	Attach(Side) (hear func(packet []byte), detach func())
}
