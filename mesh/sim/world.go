package sim

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"

	"outrider/mesh"
	"outrider/mesh/identity"
)

// A World is a simulated network in virtual time.
type World struct {
	Clock
	Seed  uint64 // the source of all randomness
	Hooks Hooks
	Nodes []*Node
	Count Count

	shared shared
}

// A Count holds a World's totals.
type Count struct {
	Steps, Frames, Links int
	Bytes                int64 // of all frames
}

// Hooks let a simulation observe and alter the network. Each may be nil.
type Hooks struct {
	// Event receives an agent's events, in the role of the application.
	Event func(n *Node, ev mesh.Event)
	// Judge verifies control objects. If it is nil, all count as forged.
	Judge func(n *Node, payload []byte) mesh.Judgement
	// Committed is called with the result of each transaction.
	Committed func(n *Node, c mesh.Commit, err error)
	// Deciding is called when the agent queues a frame, and Sent when it is transmitted.
	Deciding func(e *End, o mesh.Send)
	Sent     func(e *End, o mesh.Send, frame []byte)
	// Alter may replace a frame before transmission, to simulate a malicious node.
	Alter func(e *End, o mesh.Send, frame []byte) []byte
	// Heard simulates the medium. It passes an arriving frame to take, and may alter, drop or
	// repeat it. If it is nil, frames arrive as sent.
	Heard func(e *End, frame []byte, take func([]byte))
	// Parsed is called with each well-formed frame before the agent gets it.
	Parsed func(e *End, f mesh.Frame)
	// Want requests a link to a bundle's recipient. It returns true if there is one, or will be
	// shortly.
	Want func(n *Node, peer identity.NodeID) bool
	// Hangup is called when an agent closes a link, before the link is cut.
	Hangup func(e *End, reason string)
	// Wrong reports that a machine broke its contract with its driver.
	Wrong func(format string, args ...any)
}

// NewWorld returns a network without nodes.
func NewWorld(seed uint64) *World { return &World{Seed: seed, shared: newShared()} }

// Rand returns an independent random stream for one purpose and number, so that removing a node
// or a fault does not change the other streams.
func (w *World) Rand(purpose string, n int) *rand.Rand {
	h := fnv.New64a()
	fmt.Fprintf(h, "%s/%d", purpose, n)
	return rand.New(rand.NewPCG(w.Seed, h.Sum64()))
}

func (w *World) wrong(format string, args ...any) {
	if w.Hooks.Wrong != nil {
		w.Hooks.Wrong(format, args...)
	}
}
