package mesh

import (
	"fmt"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/internal/index"
	"outrider/mesh/routing"
)

// Names of release 1: see node/COMPATIBILITY.md.

// A LinkStanding says how a bundle stands towards one neighbour.
//
// Deprecated: nothing returns it. Use Waits, Peer and Sent of [Explanation].
type LinkStanding struct {
	Peer  identity.NodeID
	State string
	Sent  int
}

// Entries calls f for every bundle or tombstone held.
//
// Deprecated: use [Machine.Status] and [Machine.Explain].
func (m *Machine) Entries(f func(id bundle.ID, state string, own bool)) {
	for _, e := range m.idx.All() {
		f(e.ID, State(e.State).String(), e.Is(index.FlagOwn))
	}
}

// scopeWord is Explanation.Way.
func scopeWord(s routing.Scope) string {
	switch s {
	case routing.Control:
		return "control"
	case routing.Spray:
		return "spray"
	}
	return "flood"
}

var stateSentences = [...]string{
	StateUnknown:    "No such bundle is known here.",
	StateWriting:    "The store is writing it.",
	StateHeld:       "It waits for its turn on a link.",
	StatePurging:    "The store is writing it.",
	StatePurged:     "It was purged by its key: delivered, recalled or replaced.",
	StateRefused:    "There was no room for it, or the disk has damaged it; neighbours are asked for it.",
	StateSuperseded: "A newer object of the same kind is here.",
	StateExpired:    "Its lifetime has ended.",
}

// sentence is Explanation.Why.
func (x Explanation) sentence() string {
	switch x.Waits {
	case WaitSending:
		return fmt.Sprintf("It is being sent to %s: %d of %d bytes.", x.Peer.Short(), x.Sent, x.Size)
	case WaitPeer:
		return fmt.Sprintf("It is on its way to %s.", x.Peer.Short())
	case WaitSpace:
		return fmt.Sprintf("%s has no space for it.", x.Peer.Short())
	case WaitPeerStore:
		return fmt.Sprintf("%s could not store it.", x.Peer.Short())
	case WaitContact:
		return "No neighbour is in contact."
	case WaitReceipt:
		return "Every neighbour in contact has it; it waits for its reader's receipt."
	case WaitOpened:
		return "Its readers' nodes have it; it waits for their receipts."
	case WaitReader:
		return "Its last replica waits for its reader or for a path to it."
	}
	return stateSentences[x.State]
}
