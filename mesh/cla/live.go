package cla

import "outrider/mesh/identity"

// A Side is the part of a link that is for live packets, which the agent
// neither reads nor stores. None of its methods waits.
type Side interface {
	Peer() identity.NodeID
	Info() Info
	// Send queues a packet, or says that too much waits. Those that were queued
	// arrive in order while the link lasts. The slice is the caller's again.
	Send(packet []byte) bool
	// Yield keeps files on this link under so many bit/s for some seconds.
	Yield(rate int)
}

// Live is who takes the sides of links.
type Live interface {
	// Attach is called when a neighbour has said that it takes live packets.
	// hear gets its packets, may keep them, and must not wait. detach is called
	// once, after the last.
	Attach(Side) (hear func(packet []byte), detach func())
}
