package radio

import (
	"cmp"
	"maps"
	"net/netip"
	"time"
)

const (
	maxClaims    = 32
	claimTime    = 5 * time.Minute
	claimRefresh = 90 * time.Second
)

// claims elect the node that serves a unicast node: one on a broadcast channel
// that does not take part in it. Whoever has a link with it claims its address,
// and the lowest claimant wins.
type claims struct {
	own       map[netip.Addr]claim
	others    map[netip.Addr]claim
	frames    map[netip.Addr]time.Time // when a frame of the broadcast link last came from there
	published time.Time
}

type claim struct {
	node  ShortID // own: the node served, zero before a link; others: the claimant
	until time.Time
}

func newClaims() claims {
	return claims{own: map[netip.Addr]claim{}, others: map[netip.Addr]claim{}, frames: map[netip.Addr]time.Time{}}
}

func (c *claims) heardFrame(from netip.Addr, at time.Time) {
	if len(c.frames) >= maxPeers {
		clear(c.frames)
	}
	c.frames[from] = at
}

// broadcasts reports whether the node at ip is on the broadcast link right now. One
// that has left it stays a neighbour for a while, and its dials must not be refused.
func (s *station) broadcasts(ip netip.Addr, node ShortID, now time.Time) bool {
	return s.neighbours[node] && now.Sub(s.claims.frames[ip]) < staleFrame
}

func (c *claims) list() (out [][4]byte) {
	for ip, own := range c.own {
		if own.node != 0 {
			out = append(out, ip.As4())
		}
	}
	return out
}

func (s *station) tendClaims(now time.Time) {
	c := &s.claims
	maps.DeleteFunc(c.others, func(_ netip.Addr, o claim) bool { return now.After(o.until) || !s.neighbours[o.node] })
	claimed := len(c.list())
	maps.DeleteFunc(c.own, func(ip netip.Addr, o claim) bool {
		return now.After(o.until) || s.channel == nil || s.broadcasts(ip, o.node, now) || o.node == 0 && s.takesPart(ip, now)
	})
	if n := len(c.list()); n < claimed && s.channel != nil {
		s.publish(s.turn(now), 1)
	}
	if len(c.list()) > 0 && now.Sub(c.published) >= claimRefresh {
		c.published = now
		s.publish(now, 1)
	}
}

func (s *station) hearClaims(by ShortID, addrs [][4]byte, now time.Time) {
	c := &s.claims
	maps.DeleteFunc(c.others, func(_ netip.Addr, o claim) bool { return o.node == by })
	for _, a := range addrs {
		ip := netip.AddrFrom4(a)
		if c.own[ip].node != 0 && s.cfg.Self < by {
			s.publish(s.turn(now), 0)
			continue
		}
		if o, taken := c.others[ip]; taken && o.node < by || len(c.others) >= maxPeers {
			continue
		}
		c.others[ip] = claim{by, now.Add(claimTime)}
		if _, ours := c.own[ip]; ours {
			delete(c.own, ip)
			signal(s.shared.changed)
		}
	}
}

// takesPart reports whether the node at ip is on the broadcast link, or about to be.
func (s *station) takesPart(ip netip.Addr, now time.Time) bool {
	p := s.peers.latest(func(p *peer) bool { return p.addr == ip })
	return p != nil && (s.neighbours[p.Node] || p.Verdict != thin && now.Sub(p.beacon) < checkPause)
}

// Serve is told of authenticated unicast traffic from ip, and reports whether this
// node is to answer. node is who has a link from there, or zero for gossip.
func (r *Radios) Serve(ip netip.Addr, node ShortID) bool {
	ip, serve := ip.Unmap(), true
	near := r.at(ip, func(s *station) {
		if s.mode != Broadcast {
			return
		}
		c, now := &s.claims, time.Now()
		own, ours := c.own[ip]
		_, taken := c.others[ip]
		if taken || s.broadcasts(ip, node, now) || !ours && (len(c.own) >= maxClaims || node == 0 && s.takesPart(ip, now)) {
			serve = false
			return
		}
		if node != 0 && own.node == 0 {
			own.node, c.published = node, time.Time{}
			signal(s.kick)
		}
		c.own[ip] = claim{own.node, now.Add(claimTime)}
	})
	if !near {
		r.atHost(ip, func(s *station, h *farHost) { serve = s.serveHost(h, node, time.Now()) })
	}
	return serve
}

// A Broadcaster is a node on the broadcast link, in a subnet that this node has measured as fast.
type Broadcaster struct {
	Node ShortID
	At   netip.AddrPort // where it takes links
}

// Broadcasters lists those that were heard lately, by subnet.
func (r *Radios) Broadcasters() map[netip.Prefix][]Broadcaster {
	found, now := map[netip.Prefix][]Broadcaster{}, time.Now()
	r.each(func(s *station) {
		if s.routed() || s.channel != nil || s.survey.verdict != fast {
			return
		}
		for ip, heard := range s.claims.frames {
			if now.Sub(heard) >= recently {
				continue
			}
			p := s.peers.latest(func(p *peer) bool { return p.addr == ip }) // anybody can send a frame
			if p != nil && p.current {
				at := netip.AddrPortFrom(ip, cmp.Or(p.meshPort, s.cfg.MeshPort))
				found[s.Addr] = append(found[s.Addr], Broadcaster{p.Node, at})
			}
		}
	})
	return found
}
