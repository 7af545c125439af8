package cla

import (
	"time"

	"outrider/mesh/identity"
)

// A Shared is a broadcast channel's service for live traffic: one transmission reaches every
// neighbour, and losses are repaired for a few seconds. Its methods do not block, and keep the
// slices that they are given.
type Shared interface {
	// Announce replaces this node's state, which every neighbour keeps a copy of.
	Announce(state []byte)
	// Send sends a message to one neighbour, or to all if to is zero. Speech is dropped sooner
	// than other messages.
	Send(to identity.NodeID, message []byte, speech bool)
}

// SharedStatus is what a broadcast channel offers to live traffic.
type SharedStatus struct {
	RateBps uint64 // the highest of the last half minute, for the cost of routes
	// Streams is how many streams of push-to-talk fit, with their repair, in per cent.
	Streams int
	Repair  time.Duration // how long the repair of a lost packet takes
	Blocked bool          // no further speech can be sent now
	// Relayed are the neighbours whose traffic this node is to pass on to nodes that they reach badly
	// or not at all.
	Relayed []identity.NodeID
	// WeakLinks has the neighbours whose link loses many frames in either direction. The value is how
	// many good links it counts as in a route.
	WeakLinks map[identity.NodeID]int
	// NeedsLinks says that some node is reached only through a neighbour of an earlier release.
	NeedsLinks bool
}

// A SharedHandler receives the live traffic of one broadcast channel. Its methods are called one
// at a time and must not block. They may keep their arguments.
type SharedHandler interface {
	// Status is called first, and then after each change.
	Status(SharedStatus)
	// State reports a neighbour's state. It is empty once the contact has ended.
	State(from identity.NodeID, state []byte)
	// Message delivers a message. Those for all keep their order. One for this node alone may
	// come twice.
	Message(from identity.NodeID, message []byte)
	// Detach is the last call.
	Detach()
}

// SharedLive is a Live that also uses broadcast channels.
type SharedLive interface {
	AttachShared(Shared) SharedHandler
}

// A MeteredSide is a Side whose link crosses a broadcast channel, so that its live packets count
// in that channel's airtime.
type MeteredSide interface {
	// Carried reports the packets of both directions since the last call, and their bytes with
	// all headers. It does not block.
	Carried(packets, bytes int)
}
