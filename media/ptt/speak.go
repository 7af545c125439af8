package ptt

import (
	"slices"
	"time"

	"outrider/media/cascade"
	"outrider/media/floor"
	"outrider/mesh/identity"
)

const (
	early   = time.Second     // how far a page may be ahead of the clock
	stalled = 3 * time.Second // a page that sends nothing for so long has lost the floor

	linkBytes = 48 // that the bus, UDP and IPv4 add to a frame
)

// Press asks for the floor. The answer is an event, "granted" or "busy".
func (p *Page) Press(id ID, precedence uint8) {
	p.do(func() {
		n, now := p.net, time.Now()
		if precedence > maxPrecedence || id == (ID{}) || p.hasFloor() || n.find(everybody, id) != nil {
			p.fail(ErrInvalid)
			return
		}
		claim := floor.Claim{ID: floor.ID(id), Precedence: precedence}
		if !p.speaks[p.User] || !p.presses.AllowN(now, 1) || !n.floor.Ask(now, claim) {
			p.tell(&Event{Type: "busy", Spurt: id})
			return
		}
		if n.own != nil {
			n.oust()
			n.floor.Ask(now, claim) // the ousted one has freed it
		}
		n.tag = (n.tag + 1) & maxTag
		n.own = &spurt{id: id, page: p.Page, user: p.User, precedence: precedence, tag: n.tag, began: now, news: now}
		n.keep(n.own)
		p.tell(&Event{Type: "granted", Spurt: id, Bundle: n.bundle()})
		n.say(everybody, n.own.claim())
	})
}

// Speak sends the next packet. Without the floor it is dropped: the page may not know yet.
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
		if s.news = time.Now(); s.spoken > min(s.news.Sub(s.began), MaxSpurt)+early {
			n.oust()
			return
		}
		s.packets = append(s.packets, packet)
		s.ready = len(s.packets)
		n.send(s.frame(everybody, s.ready-1))
	})
}

// Release frees the floor. whole: the listeners are to say that they have heard.
func (p *Page) Release(whole bool) {
	p.do(func() {
		if p.hasFloor() {
			p.net.finish(whole)
		}
	})
}

// bundle is how many frames go into a packet.
func (n *net) bundle() int {
	for _, o := range n.nodes {
		if o.far() {
			return farBundle
		}
	}
	return 1
}

// oust takes the floor from the page of this node that has it.
func (n *net) oust() {
	n.pages[n.own.page].tell(&Event{Type: "lost", Spurt: n.own.id})
	n.finish(false)
}

func (n *net) finish(whole bool) {
	s := n.own
	n.own, s.over, s.whole, s.news = nil, true, whole, time.Now()
	n.floor.Release()
	n.say(everybody, word{Kind: kindEnd, Spurt: s.id, Count: uint16(len(s.packets)), Whole: whole})
}

// heard tells a speaker of this node who has heard all of a spurt.
func (n *net) heard(s *spurt, users []identity.UserID) {
	if s != nil && n.pages[s.page] != nil {
		n.pages[s.page].tell(&Event{Type: "heard", Spurt: s.id, Users: users})
	}
}

// A repeat is a packet that goes once more.
type repeat struct {
	to   identity.NodeID
	sent time.Time // zero while it waits
}

// wanted notes the packets that a node lacks.
func (n *net) wanted(o *node, d datagram) {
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
				s.repeats[d.seq+i] = repeat{to: everybody} // one copy for each link
			}
		case asked && now.Sub(r.sent) < o.RTT && (r.to == o.Node || r.to == everybody): // it has crossed the want
		default:
			s.repeats[d.seq+i] = repeat{to: o.Node}
			s.waiting = append(s.waiting, d.seq+i)
		}
	}
	slices.Sort(s.waiting)
	n.repair(now)
}

// repair repeats packets, the earliest first. On thin ways they get what live speech
// leaves of the budget.
func (n *net) repair(now time.Time) {
	for _, s := range n.spurts {
		s.waiting = slices.DeleteFunc(s.waiting, func(seq int) bool {
			to := s.repeats[seq].to
			if n.isThin(to) && n.air.TokensAt(now) <= 0 {
				return false
			}
			s.repeats[seq] = repeat{to, now}
			if s.over {
				s.news = now
			}
			n.send(s.frame(to, seq))
			return true
		})
	}
}

// The limit on slow links, in bits. The burst covers the control messages that begin a
// spurt, and a few losses in a row.
const (
	airRate  = Budget * 97 / 100
	airBurst = airRate * 9 / 10
)

// charge counts a frame against the Budget. Only repeats wait for it; other frames run up a debt.
func (n *net) charge(now time.Time, size int) {
	for bits := (size + linkBytes) * 8; bits > 0; bits -= airBurst { // a limiter ignores more than its burst
		n.air.ReserveN(now, min(bits, airBurst))
	}
}

func (s *spurt) claim() word {
	return word{Kind: kindClaim, Spurt: s.id, Page: s.page, Tag: s.tag, Precedence: s.precedence, Count: uint16(len(s.packets))}
}

func (s *spurt) frame(to identity.NodeID, seq int) cascade.Frame {
	f := cascade.Frame{Class: cascade.Voice, To: to, Data: datagram{tag: s.tag, seq: seq, body: s.packets[seq]}.encode()}
	if s.precedence >= alerting {
		f.Class = cascade.Alert
	}
	return f
}
