package p2p

import (
	"net/netip"
	"sync/atomic"
)

// turnedAway counts inbound connections that did not become peers.
type turnedAway struct{ crowded, refused atomic.Uint64 }

// TurnedAway returns two counts of rejected inbound connections since the Layer was created.
// The first counts those that exceeded the limit of pending handshakes. The second counts those
// that failed the handshake: they had no certificate of this network, were blocked by the
// operator, or timed out.
func (l *Layer) TurnedAway() (crowded, refused uint64) {
	return l.turned.crowded.Load(), l.turned.refused.Load()
}

// countUnfinished reports a connection that ended before admission as a refusal, unless a peer has
// authenticated from its source. A healthy peer leaves such connections behind: it races QUIC against
// TCP, and both nodes may dial at once. They still use up the source's rate limit.
func (l *Layer) countUnfinished(source netip.Addr) {
	if !l.crowd.Known(source) {
		l.crowd.Refuse(source)
	}
}
