package ptt

import (
	"slices"
	"time"

	"outrider/media/cascade"
	"outrider/media/floor"
	"outrider/mesh/identity"
)

const (
	early   = time.Second     // how far a browser's audio may run ahead of the clock
	stalled = 3 * time.Second // a speaker that sends nothing for this long loses the floor

	linkBytes = 48 // bytes that the bus, UDP and IPv4 add to a frame
)

// Press requests the floor (the right to speak) for a new spurt (the speech of one button
// press). The reply is a "granted" or "busy" event.
func (p *Page) Press(id ID, precedence uint8) {
	p.do(func() {
		n, now := p.net, time.Now()
		if precedence > maxPrecedence || id == (ID{}) || p.hasFloor() || n.find(everybody, id) != nil {
			p.fail(ErrInvalid)
			return
		}
		claim := floor.Claim{ID: floor.ID(id), Precedence: precedence}
		if p.speaks[p.User] && (n.onlySlowRoutes() || precedence < alerting && !n.topic.HasRoom()) {
			p.emit(&Event{Type: "busy", Spurt: id, Reason: reasonSlow})
			return
		}
		if !p.speaks[p.User] || !p.presses.AllowN(now, 1) || !n.floor.Ask(now, claim) {
			p.emit(&Event{Type: "busy", Spurt: id})
			return
		}
		if n.own != nil {
			n.revokeFloor()
			n.floor.Ask(now, claim) // stopping the previous speaker released the floor
		}
		n.tag = (n.tag + 1) & maxTag
		n.own = &spurt{id: id, page: p.Page, user: p.User, precedence: precedence, tag: n.tag, began: now, lastActivity: now}
		n.addSpurt(n.own)
		p.emit(&Event{Type: "granted", Spurt: id, Bundle: n.framesPerPacket()})
		n.sendControl(everybody, n.own.claim())
	})
}

// Speak sends the next packet of the spurt. If the page does not hold the floor, the packet is
// dropped without an error, because the browser may not know yet.
func (p *Page) Speak(packet []byte) {
	p.do(func() {
		n, s := p.net, p.net.own
		if len(packet) <= FrameBytes || len(packet) > maxPacket {
			p.fail(ErrInvalid)
			return
		}
		if !p.hasFloor() {
			return
		}
		s.spoken += time.Duration(len(packet)/FrameBytes) * Frame
		s.lastActivity = time.Now()
		if s.spoken > min(s.lastActivity.Sub(s.began), MaxSpurt)+early {
			n.revokeFloor()
			return
		}
		s.packets = append(s.packets, packet)
		s.ready = len(s.packets)
		if !n.send(s.frame(everybody, s.ready-1)) {
			n.abandonSpurt()
		}
	})
}

// Release ends the spurt and frees the floor. The argument is true if the spurt is complete;
// listeners then confirm that they have played it.
func (p *Page) Release(whole bool) {
	p.do(func() {
		if p.hasFloor() {
			p.net.finish(whole, len(p.net.own.packets))
		}
	})
}

// framesPerPacket returns how many audio frames the speaker should put into one packet.
func (n *net) framesPerPacket() int {
	for _, o := range n.nodes {
		if o.far() {
			return farBundle
		}
	}
	return 1
}

// revokeFloor takes the floor from the local speaker and tells that browser.
func (n *net) revokeFloor() {
	n.pages[n.own.page].emit(&Event{Type: "lost", Spurt: n.own.id})
	n.finish(false, len(n.own.packets))
}

// abandonSpurt takes the floor from the local speaker because the speech cannot be live. The end
// names no packets, so that the listeners wait for the voice note and do not ask for the last ones.
func (n *net) abandonSpurt() {
	n.pages[n.own.page].emit(&Event{Type: "lost", Spurt: n.own.id, Reason: reasonSlow})
	n.finish(false, 0)
}

// finish ends the local spurt and announces its end, with the packets that listeners should have.
func (n *net) finish(whole bool, packets int) {
	s := n.own
	n.own = nil
	s.over = true
	s.whole = whole
	s.lastActivity = time.Now()
	n.floor.Release()
	n.sendControl(everybody, controlMessage{Kind: kindEnd, Spurt: s.id, Count: uint16(packets), Whole: whole})
}

// reportHeard tells a local speaker which users have played all of a spurt.
func (n *net) reportHeard(s *spurt, users []identity.UserID) {
	if s != nil && n.pages[s.page] != nil {
		n.pages[s.page].emit(&Event{Type: "heard", Spurt: s.id, Users: users})
	}
}

// A repeat is the retransmission of one packet.
type repeat struct {
	to   identity.NodeID
	sent time.Time // zero while it is queued
}

// handleRetransmitRequest queues the packets that another node reports as missing.
func (n *net) handleRetransmitRequest(o *node, d datagram) {
	s := n.tagged(everybody, d.tag)
	if s == nil || len(o.pages) == 0 {
		return
	}
	if s.repeats == nil {
		s.repeats = make(map[int]repeat)
	}
	now := time.Now()
	for i := range min(8*len(d.body), len(s.packets)-d.seq) {
		if d.body[i/8]>>(i%8)&1 == 0 {
			continue
		}
		switch r, asked := s.repeats[d.seq+i]; {
		case asked && r.sent.IsZero():
			if r.to != o.Node {
				s.repeats[d.seq+i] = repeat{to: everybody} // a broadcast sends one copy per link
			}
		case asked && now.Sub(r.sent) < o.RTT && (r.to == o.Node || r.to == everybody): // the request crossed the retransmission in transit
		default:
			s.repeats[d.seq+i] = repeat{to: o.Node}
			s.waiting = append(s.waiting, d.seq+i)
		}
	}
	slices.Sort(s.waiting)
	n.repair(now)
}

// repair retransmits queued packets, earliest first. On slow routes, retransmissions use only the
// part of Budget that live speech leaves.
func (n *net) repair(now time.Time) {
	for _, s := range n.spurts {
		s.waiting = slices.DeleteFunc(s.waiting, func(seq int) bool {
			to := s.repeats[seq].to
			if n.isThin(to) && n.air.TokensAt(now) <= 0 {
				return false
			}
			s.repeats[seq] = repeat{to, now}
			if s.over {
				s.lastActivity = now
			}
			n.send(s.frame(to, seq))
			return true
		})
	}
}

// The token bucket for slow routes, in bits. The burst covers the control messages that begin a
// spurt, and a few consecutive losses.
const (
	airRate  = Budget * 97 / 100
	airBurst = airRate * 9 / 10
)

// charge counts a frame against Budget. Only retransmissions wait for tokens; other frames may
// overdraw the bucket.
func (n *net) charge(now time.Time, size int) {
	for bits := (size + linkBytes) * 8; bits > 0; bits -= airBurst { // a limiter ignores more than its burst
		n.air.ReserveN(now, min(bits, airBurst))
	}
}

func (s *spurt) claim() controlMessage {
	return controlMessage{Kind: kindClaim, Spurt: s.id, Page: s.page, Tag: s.tag, Precedence: s.precedence, Count: uint16(len(s.packets))}
}

func (s *spurt) frame(to identity.NodeID, seq int) cascade.Frame {
	f := cascade.Frame{Class: cascade.Voice, To: to, Data: datagram{tag: s.tag, seq: seq, body: s.packets[seq]}.encode()}
	if s.precedence >= alerting {
		f.Class = cascade.Alert
	}
	return f
}
