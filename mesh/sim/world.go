package sim

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"

	"outrider/mesh"
	"outrider/mesh/identity"
)

// A World is a network in virtual time.
type World struct {
	Clock
	Seed  uint64 // all chance there is
	Hooks Hooks
	Nodes []*Node
	Count Count

	shared shared
}

// A Count is what a world has done.
type Count struct {
	Steps, Frames, Links int
	Bytes                int64 // of all frames
}

// Hooks are what a simulation adds to the network. Each may be nil.
type Hooks struct {
	// Event takes what an agent tells: it is the application.
	Event func(n *Node, ev mesh.Event)
	// Judge checks control objects; without it all of them are forged.
	Judge func(n *Node, payload []byte) mesh.Judgement
	// Committed sees the outcome of each transaction.
	Committed func(n *Node, c mesh.Commit, err error)
	// Deciding sees a frame when the agent decides on it, Sent when it goes on
	// the air.
	Deciding func(e *End, o mesh.Send)
	Sent     func(e *End, o mesh.Send, frame []byte)
	// Alter may replace a frame before it goes on the air: what a node sends that
	// lies.
	Alter func(e *End, o mesh.Send, frame []byte) []byte
	// Heard stands for the medium: it hands what arrives to take, altered or
	// more than once if it likes. Without it a frame arrives as it was sent.
	Heard func(e *End, frame []byte, take func([]byte))
	// Parsed sees each well-formed frame before the agent does.
	Parsed func(e *End, f mesh.Frame)
	// Want asks for a link to a node that something is for. It is true if there is
	// one, or will be in a moment.
	Want func(n *Node, peer identity.NodeID) bool
	// Hangup is told when an agent ends a link, before it is cut.
	Hangup func(e *End, reason string)
	// Wrong reports that a machine broke its contract with its driver.
	Wrong func(format string, args ...any)
}

// NewWorld returns a network without nodes.
func NewWorld(seed uint64) *World { return &World{Seed: seed, shared: newShared()} }

// Rand returns the stream of one purpose: removing a node or a fault does not
// change what the others draw.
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
