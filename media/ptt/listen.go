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
	kept      = 20 * time.Second // a spurt, after its last news
	maxSpurts = 64               // kept in one net; the oldest goes
	maxEarly  = 16               // packets of a node that have overtaken their claim
	fewGaps   = 3                // more than loss alone leaves
	nearLead  = 30 * time.Millisecond
)

// A spurt is what one press sends.
type spurt struct {
	id         ID
	from       identity.NodeID // zero: this node
	page       ID
	user       identity.UserID
	precedence uint8
	tag        uint8
	began      time.Time
	news       time.Time
	over       bool
	whole      bool
	packets    [][]byte // nil where one is missing
	ready      int      // so many of them are for the pages
	heard      map[identity.UserID]bool
	told       bool // who has heard

	// At the speaker's node.
	spoken  time.Duration
	repeats map[int]repeat
	waiting []int

	// At the others.
	gaps  int
	asked time.Time
	asks  int // since the last packet
}

func (s *spurt) busy() bool { return s.gaps > 0 || len(s.waiting) > 0 || !s.over }

func (n *net) keep(s *spurt) {
	if n.spurts = append(n.spurts, s); len(n.spurts) > maxSpurts {
		n.forget(n.spurts[slices.IndexFunc(n.spurts, func(s *spurt) bool { return s != n.own })])
	}
}

func (n *net) forget(s *spurt) {
	n.spurts = slices.DeleteFunc(n.spurts, func(x *spurt) bool { return x == s })
	for _, p := range n.pages {
		delete(p.given, s)
	}
}

func (n *net) expire(now time.Time) {
	if n.own != nil && now.Sub(n.own.news) > stalled {
		n.oust()
	}
	for _, s := range slices.Clone(n.spurts) {
		if now.Sub(s.news) > kept || now.Sub(s.began) > 3*MaxSpurt {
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

func (n *net) newest(is func(*spurt) bool) *spurt {
	for _, s := range slices.Backward(n.spurts) {
		if is(s) {
			return s
		}
	}
	return nil
}

func (n *net) claimed(o *node, w word) {
	from, known := o.pages[w.Page]
	if !known {
		o.unsure = true // the answer has the claim again
		return
	}
	if !n.anyPage(func(p *Page) bool { return p.speaks[from.User] }) {
		return
	}
	s := n.find(o.Node, w.Spurt)
	if s == nil {
		s = &spurt{id: w.Spurt, from: o.Node, page: w.Page, user: from.User, precedence: w.Precedence, tag: w.Tag, began: time.Now()}
		n.keep(s)
	}
	if s.over {
		return
	}
	s.grow(int(w.Count))
	n.alive(s)
	early := o.early
	o.early = nil
	for _, d := range early {
		if d.tag == s.tag {
			n.arrived(o, d)
		}
	}
	n.want(time.Now(), s)
}

// alive notes that the speaker of another node goes on.
func (n *net) alive(s *spurt) {
	s.news = time.Now()
	if s.news.Sub(s.began) < MaxSpurt+stalled && n.floor.Hear(s.news, s.from, floor.Claim{ID: floor.ID(s.id), Precedence: s.precedence}) {
		n.oust()
	}
}

func (n *net) ended(o *node, w word) {
	if s := n.find(o.Node, w.Spurt); s != nil && !s.over {
		s.grow(int(w.Count))
		s.over, s.news = true, time.Now()
		s.whole = w.Whole && len(s.packets) == int(w.Count)
		n.floor.Ended(o.Node, floor.ID(s.id))
		s.advance()
		n.want(s.news, s)
	}
}

// grow notes that the spurt has so many packets at least.
func (s *spurt) grow(count int) {
	for len(s.packets) < count {
		s.packets = append(s.packets, nil)
		s.gaps++
	}
}

func (n *net) arrived(o *node, d datagram) {
	s := n.tagged(o.Node, d.tag)
	if s == nil {
		if o.early = append(o.early, d); len(o.early) > maxEarly {
			o.early, o.unsure = o.early[1:], true
		}
		return
	}
	if d.seq >= len(s.packets) {
		if s.over {
			return
		}
		if d.seq > len(s.packets) && s.gaps < fewGaps {
			s.asked = time.Time{} // a new gap is asked for at once
		}
		s.grow(d.seq + 1)
		n.alive(s)
	}
	if s.packets[d.seq] == nil {
		s.packets[d.seq], s.news, s.asks = d.body, time.Now(), 0
		s.gaps--
	}
	s.advance()
	n.want(time.Now(), s)
}

// advance frees packets for the pages. A long gap holds them back while it is mended
// more slowly than it would be played: speech in scraps is no use.
func (s *spurt) advance() {
	for (s.over || s.gaps <= fewGaps) && s.ready < len(s.packets) && s.packets[s.ready] != nil {
		s.ready++
	}
}

// want asks the speaker's node for the earliest packets that are missing.
func (n *net) want(now time.Time, s *spurt) {
	o := n.nodes[s.from]
	if s.gaps == 0 || o == nil {
		return
	}
	pause := o.retry() << min(max(0, s.asks-2), 3)
	if s.gaps > fewGaps && o.thin() {
		pause = max(pause, 2*time.Second) // the answer is paced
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

// lead is how long a page waits before it plays: on a way that loses, until a packet
// that is missed at the next one's arrival has come again.
func (n *net) lead(s *spurt) time.Duration {
	if o := n.nodes[s.from]; o != nil && o.far() {
		return min(farBundle*Frame+o.retry()+Frame, 3*time.Second)
	}
	return nearLead
}

// deliver gives each page who has the floor, and what it lacks of each spurt: in order,
// without a gap, and from the start however late it has come.
func (n *net) deliver() {
	claim, held := n.floor.Holder(time.Now())
	holder := n.newest(func(s *spurt) bool { return held && !s.over && s.id == ID(claim.ID) })
	for _, p := range n.pages {
		e := Event{Type: "floor"}
		if holder != nil {
			e.Spurt, e.User, e.Precedence = holder.id, holder.user, holder.precedence
		}
		if p.holder != e.Spurt {
			p.holder = e.Spurt
			p.tell(new(e))
		}
		for _, s := range n.spurts {
			if s.page != p.Page && p.speaks[s.user] {
				n.give(p, s)
			}
		}
	}
}

func (n *net) give(p *Page, s *spurt) {
	given, begun := p.given[s]
	if !begun && s.over || given > s.ready || begun && given == s.ready && !s.over {
		return
	}
	if !begun {
		p.tell(&Event{Type: "start", Spurt: s.id, Page: s.page, User: s.user, Precedence: s.precedence, LeadMS: n.lead(s).Milliseconds()})
	}
	for ; given < s.ready; given++ {
		p.tell(&Event{Type: "packet", Spurt: s.id, Packet: s.packets[given]})
	}
	if s.over && given == len(s.packets) {
		given++
		p.tell(&Event{Type: "end", Spurt: s.id, Whole: s.whole})
	}
	p.given[s] = given
}

// Heard says that the page has played all of a spurt. The speaker learns it once that
// holds for all who listen at this node; else a memo follows anyway.
func (p *Page) Heard(id ID) {
	p.do(func() {
		n := p.net
		s := n.newest(func(s *spurt) bool { return s.id == id && s.whole && !s.told && p.given[s] > len(s.packets) })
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
		s.told = true
		if users := slices.Collect(maps.Keys(s.heard)); s.from == everybody {
			n.heard(s, users)
		} else {
			n.say(s.from, word{Kind: kindHeard, Spurt: s.id, Users: users})
		}
	})
}
