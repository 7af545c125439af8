package p2p

import "sync/atomic"

// turnedAway counts inbound connections that did not become peers.
type turnedAway struct{ crowded, refused atomic.Uint64 }

// TurnedAway returns two counts of rejected inbound connections since the Layer was created.
// The first counts those that exceeded the limit of pending handshakes. The second counts those
// that failed the handshake: they had no certificate of this network, were blocked by the
// operator, or timed out.
func (l *Layer) TurnedAway() (crowded, refused uint64) {
	return l.turned.crowded.Load(), l.turned.refused.Load()
}
