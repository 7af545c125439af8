package p2p

import (
	"context"
	"net/netip"
	"slices"

	"outrider/mesh/crowd"
	"outrider/mesh/identity"
)

// A node behind NAT can dial and cannot be dialled. If its idle link closed, mail
// for it would wait until it dials again. So a dialler that the peer has never
// reached leaves the closing to the peer, which first dials back once and keeps
// the link if that fails.

// FeatureDialBack in Config.Features turns that on. In a dialler's hello it asks
// for it, and in the answer it offers it.
const FeatureDialBack = 1 << 21

const maxReached = 1024

// reachedBy notes that a peer has connected to this node from addr.
func (l *Layer) reachedBy(peer identity.NodeID, addr string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.reached) >= maxReached {
		clear(l.reached)
	}
	l.reached[peer] = crowd.Of(addr)
}

func (l *Layer) wasReachedBy(peer identity.NodeID, addr string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reached[peer] == crowd.Of(addr)
}

// awaitsDialBack reports whether a connection of peer that ends without a hello was asked for.
func (l *Layer) awaitsDialBack(peer identity.NodeID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peers[peer]
	return p != nil && slices.ContainsFunc(p.conns, func(c *conn) bool { return c.dialled && c.features&FeatureDialBack != 0 })
}

// staysOpen reports whether an idle link is the peer's or this node's only way to the other.
func (k *link) staysOpen() bool {
	c, l := k.conn, k.conn.layer
	if c.features&c.theirs.Features&FeatureDialBack == 0 {
		return false
	}
	ctx, leave, err := l.join(context.Background())
	if err != nil {
		return false
	}
	defer leave()
	ctx, cancel := context.WithTimeout(ctx, c.profile.DialTimeout)
	defer cancel()
	if c.dialled && l.wasReachedBy(c.Peer(), c.Addr()) {
		return false
	}
	first := !k.kept.Swap(true)
	if first && !c.dialled && k.dialBack(ctx) {
		return false
	}
	// A ping keeps the NAT's state, and ends the link if the peer has gone.
	if s, ok := c.session.(*tcpSession); ok && !first {
		s.EndSilent(c.profile.IdleClose)
		_, _ = s.Ping()
	}
	return true
}

// dialBack reports whether the peer answers at its address, on the port that we use ourselves.
func (k *link) dialBack(ctx context.Context) bool {
	l := k.conn.layer
	own, err := netip.ParseAddrPort(l.Addrs()[0]) // the link came in there
	if err != nil {
		return false
	}
	s, err := l.dialTCP(ctx, k.Peer(), netip.AddrPortFrom(crowd.Of(k.conn.Addr()), own.Port()).String())
	if err == nil {
		s.Close()
	}
	return err == nil
}

// OnlyWay reports whether this node kept the link open because the peer cannot dial it.
func (k *link) OnlyWay() bool {
	return k.conn.dialled && k.kept.Load() && !k.conn.layer.wasReachedBy(k.Peer(), k.conn.Addr())
}
