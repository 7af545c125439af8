package ptt

import (
	"maps"
	"slices"
	"time"

	"outrider/media/cascade"
	"outrider/media/floor"
	"outrider/mesh/identity"
)

const (
	spurtRetention = 20 * time.Second      // how long a spurt (the speech of one button press) is kept after its last activity
	maxSpurts      = 64                    // spurts kept per channel; the oldest is dropped
	maxEarly       = 16                    // packets per node that wait for their spurt's announcement
	fewGaps        = 3                     // more missing packets than this indicate an outage, not random loss
	nearLead       = 30 * time.Millisecond // playback delay on a fast route
)

// A spurt holds the packets and the state of the speech of one button press. Only one user may
// speak at a time; that right is called the floor. A claim is a node's announcement that one of
// its users is speaking.
type spurt struct {
	id            ID
	from          identity.NodeID // zero for this node
	page          ID              // the speaker's browser
	user          identity.UserID
	precedence    uint8
	tag           uint8 // identifies the spurt in datagrams
	began         time.Time
	lastActivity  time.Time
	over          bool                     // the speaker has stopped
	whole         bool                     // the speaker finished normally, so listeners confirm playback
	packets       [][]byte                 // nil where one is missing
	ready         int                      // number of leading packets that may be given to browsers
	heard         map[identity.UserID]bool // local users who have played all of it
	heardReported bool                     // the speaker has been told of those users

	// Used at the speaker's node.
	spoken  time.Duration  // total audio received from the browser
	repeats map[int]repeat // retransmissions, by sequence number
	waiting []int          // sequence numbers queued for retransmission

	// Used at the other nodes.
	gaps  int       // number of missing packets
	asked time.Time // when retransmission was last requested
	asks  int       // requests since the last new packet
}

// busy reports whether the spurt needs the fast timer: it is running or being repaired.
func (s *spurt) busy() bool { return s.gaps > 0 || len(s.waiting) > 0 || !s.over }

func (n *net) addSpurt(s *spurt) {
	n.spurts = append(n.spurts, s)
	if len(n.spurts) > maxSpurts {
		n.forget(n.spurts[slices.IndexFunc(n.spurts, func(s *spurt) bool { return s != n.own })])
	}
}

func (n *net) forget(s *spurt) {
	n.spurts = slices.DeleteFunc(n.spurts, func(x *spurt) bool { return x == s })
	for _, p := range n.pages {
		delete(p.given, s)
	}
}

// expire takes the floor from a stalled local speaker, and forgets old spurts.
func (n *net) expire(now time.Time) {
	if n.own != nil && now.Sub(n.own.lastActivity) > stalled {
		n.revokeFloor()
	}
	for _, s := range slices.Clone(n.spurts) {
		if now.Sub(s.lastActivity) > spurtRetention || now.Sub(s.began) > 3*MaxSpurt {
			n.forget(s)
		}
	}
}

func (n *net) find(from identity.NodeID, id ID) *spurt {
	return n.newest(func(s *spurt) bool { return s.from == from && s.id == id })
}

func (n *net) tagged(from identity.NodeID, tag uint8) *spurt {
	return n.newest(func(s *spurt) bool { return s.from == from && s.tag == tag })
}

func (n *net) newest(match func(*spurt) bool) *spurt {
	for _, s := range slices.Backward(n.spurts) {
		if match(s) {
			return s
		}
	}
	return nil
}

// handleClaim processes another node's announcement of a running spurt, and then the packets that
// arrived ahead of it.
func (n *net) handleClaim(o *node, w controlMessage) {
	from, known := o.pages[w.Page]
	if !known {
		o.needsResync = true // the reply to the resync request repeats the claim
		return
	}
	if !n.anyPage(func(p *Page) bool { return p.speaks[from.User] }) {
		return
	}
	s := n.find(o.Node, w.Spurt)
	if s == nil {
		s = &spurt{id: w.Spurt, from: o.Node, page: w.Page, user: from.User, precedence: w.Precedence, tag: w.Tag, began: time.Now()}
		n.addSpurt(s)
	}
	if s.over {
		return
	}
	s.grow(int(w.Count))
	n.renewRemoteClaim(s)
	early := o.early
	o.early = nil
	for _, d := range early {
		if d.tag == s.tag {
			n.handlePacket(o, d)
		}
	}
	n.requestMissing(time.Now(), s)
}

// renewRemoteClaim records that a remote speaker is still speaking. A local speaker who loses the
// floor to that claim is stopped.
func (n *net) renewRemoteClaim(s *spurt) {
	s.lastActivity = time.Now()
	if s.lastActivity.Sub(s.began) < MaxSpurt+stalled && n.floor.Hear(s.lastActivity, s.from, floor.Claim{ID: floor.ID(s.id), Precedence: s.precedence}) {
		n.revokeFloor()
	}
}

func (n *net) handleEnd(o *node, w controlMessage) {
	if s := n.find(o.Node, w.Spurt); s != nil && !s.over {
		s.grow(int(w.Count))
		s.over, s.lastActivity = true, time.Now()
		s.whole = w.Whole && len(s.packets) == int(w.Count)
		n.floor.Ended(o.Node, floor.ID(s.id))
		s.advance()
		n.requestMissing(s.lastActivity, s)
	}
}

// grow extends the spurt to at least count packets, marking the new ones as missing.
func (s *spurt) grow(count int) {
	for len(s.packets) < count {
		s.packets = append(s.packets, nil)
		s.gaps++
	}
}

// handlePacket stores an audio packet from another node, and requests any that are missing.
func (n *net) handlePacket(o *node, d datagram) {
	s := n.tagged(o.Node, d.tag)
	if s == nil {
		o.early = append(o.early, d)
		if len(o.early) > maxEarly {
			o.early, o.needsResync = o.early[1:], true
		}
		return
	}
	if d.seq >= len(s.packets) {
		if s.over {
			return
		}
		if d.seq > len(s.packets) && s.gaps < fewGaps {
			s.asked = time.Time{} // request a new gap immediately
		}
		s.grow(d.seq + 1)
		n.renewRemoteClaim(s)
	}
	if s.packets[d.seq] == nil {
		s.packets[d.seq] = d.body
		s.lastActivity = time.Now()
		s.asks = 0
		s.gaps--
	}
	s.advance()
	n.requestMissing(time.Now(), s)
}

// advance releases consecutive packets to the browsers. It holds them back while a running spurt
// has many gaps, because repair would be slower than playback and fragmented speech is useless.
func (s *spurt) advance() {
	for (s.over || s.gaps <= fewGaps) && s.ready < len(s.packets) && s.packets[s.ready] != nil {
		s.ready++
	}
}

// requestMissing asks the speaker's node to retransmit the earliest missing packets. Repeated
// requests back off exponentially.
func (n *net) requestMissing(now time.Time, s *spurt) {
	o := n.nodes[s.from]
	if s.gaps == 0 || o == nil {
		return
	}
	pause := o.retransmitTimeout() << min(max(0, s.asks-2), 3)
	if s.gaps > fewGaps && o.thin() {
		pause = max(pause, 2*time.Second) // retransmissions are paced on a slow route
	}
	if now.Sub(s.asked) < pause {
		return
	}
	s.asked = now
	s.asks++
	first := slices.IndexFunc(s.packets, func(b []byte) bool { return b == nil })
	bits := make([]byte, wantBytes)
	last := 0
	for i, b := range s.packets[first:min(len(s.packets), first+8*wantBytes)] {
		if b == nil {
			last = i / 8
			bits[last] |= 1 << (i % 8)
		}
	}
	n.send(cascade.Frame{Class: cascade.Voice, To: s.from, Data: datagram{true, s.tag, first, bits[:last+1]}.encode()})
}

// playbackDelay returns how long a browser buffers before it plays. On a slow or long route the
// delay allows for repairing one lost packet. The loss is noticed only when the next packet
// arrives, and the retransmission then takes a round trip.
func (n *net) playbackDelay(s *spurt) time.Duration {
	if o := n.nodes[s.from]; o != nil && o.far() {
		return min(farBundle*Frame+o.retransmitTimeout()+Frame, 3*time.Second)
	}
	return nearLead
}

// deliver tells each browser who holds the floor, and sends it the packets that it lacks. Each
// spurt is sent from its start, in order and without gaps, however late the browser joined.
func (n *net) deliver() {
	claim, held := n.floor.Holder(time.Now())
	holder := n.newest(func(s *spurt) bool { return held && !s.over && s.id == ID(claim.ID) })
	for _, p := range n.pages {
		e := Event{Type: "floor"}
		if holder != nil {
			e.Spurt = holder.id
			e.User = holder.user
			e.Precedence = holder.precedence
		}
		if p.holder != e.Spurt {
			p.holder = e.Spurt
			p.emit(new(e))
		}
		for _, s := range n.spurts {
			if s.page != p.Page && p.speaks[s.user] {
				n.deliverSpurt(p, s)
			}
		}
	}
}

// deliverSpurt sends a browser the events of a spurt that the browser lacks. It skips a spurt
// that ended before the browser received its start.
func (n *net) deliverSpurt(p *Page, s *spurt) {
	sentCount, begun := p.given[s]
	if !begun && s.over || sentCount > s.ready || begun && sentCount == s.ready && !s.over {
		return
	}
	if !begun {
		p.emit(&Event{Type: "start", Spurt: s.id, Page: s.page, User: s.user, Precedence: s.precedence, LeadMS: n.playbackDelay(s).Milliseconds()})
	}
	for ; sentCount < s.ready; sentCount++ {
		p.emit(&Event{Type: "packet", Spurt: s.id, Packet: s.packets[sentCount]})
	}
	if s.over && sentCount == len(s.packets) {
		sentCount++
		p.emit(&Event{Type: "end", Spurt: s.id, Whole: s.whole})
	}
	p.given[s] = sentCount
}

// Heard reports that the browser has played all of a spurt. The speaker is told once all
// listeners at this node have reported. Without that confirmation the speaker's browser also
// sends the speech as a voice note, an ordinary stored message.
func (p *Page) Heard(id ID) {
	p.do(func() {
		n := p.net
		s := n.newest(func(s *spurt) bool { return s.id == id && s.whole && !s.heardReported && p.given[s] > len(s.packets) })
		if s == nil {
			return
		}
		if s.heard == nil {
			s.heard = make(map[identity.UserID]bool)
		}
		s.heard[p.User] = true
		if n.anyPage(func(p *Page) bool { return p.User != s.user && !s.heard[p.User] }) {
			return
		}
		s.heardReported = true
		if users := slices.Collect(maps.Keys(s.heard)); s.from == everybody {
			n.reportHeard(s, users)
		} else {
			n.sendControl(s.from, controlMessage{Kind: kindHeard, Spurt: s.id, Users: users})
		}
	})
}
