package ptt

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"outrider/media/cascade"
	"outrider/media/floor"
	"outrider/mesh/identity"
)

const (
	busyTick = 20 * time.Millisecond
	idleTick = time.Second

	firstAsk = 2 * time.Second // between two questions to a node; it doubles
	lastAsk  = time.Minute

	thinRate = 128_000 // bit/s
	longWay  = 100 * time.Millisecond
)

// A net is a group's net at this node. It is there while a page listens.
type net struct {
	*Station
	cover
	topic *cascade.Member
	timer *time.Timer
	busy  bool // the timer runs fast

	pages   map[ID]*Page
	nodes   map[identity.NodeID]*node // those that a voice can reach
	partial bool                      // there are others: their links are kept free for memos
	floor   floor.Floor[identity.NodeID]
	spurts  []*spurt // the oldest first
	own     *spurt   // has the floor of this node
	tag     uint8    // of the last own one
	air     *rate.Limiter
}

// A node is another node of the net.
type node struct {
	cascade.Way
	pages    map[ID]remote
	unsure   bool // it has said something of which this node has missed the beginning
	ask      time.Time
	pause    time.Duration
	answered time.Time
	early    []datagram // that have overtaken their claim
}

type remote struct {
	Listener
	proof []byte
}

// thin ways are held to the Budget.
func (o *node) thin() bool { return o.Rate < thinRate }

// far ways get fewer and larger packets, and time for repair.
func (o *node) far() bool { return o.thin() || o.RTT > longWay }

// retry is how long the answer to a want may take.
func (o *node) retry() time.Duration { return o.RTT*5/4 + 3*busyTick }

func (s *Station) open(in identity.Conversation) (*net, error) {
	c, err := newCover(in)
	if err != nil {
		return nil, err
	}
	n := &net{Station: s, cover: c, pages: make(map[ID]*Page), nodes: make(map[identity.NodeID]*node), tag: uint8(rand.N(maxTag))}
	n.air = rate.NewLimiter(airRate, airBurst)
	n.topic, err = s.Bus.Join(cascade.TopicOf("ptt", in.ID[:]), cascade.Handler{
		Frame: func(f cascade.Frame) { n.step(func() { n.hear(f) }) },
		Reach: func(ways []cascade.Way) { n.step(func() { n.reach(ways) }) },
	})
	if err != nil {
		return nil, err
	}
	n.timer = time.AfterFunc(idleTick, func() { n.step(n.tick) })
	if s.nets == nil {
		s.nets = make(map[identity.Conversation]*net)
	}
	s.nets[in] = n
	return n, nil
}

// step makes a change, and tells the pages what comes of it.
func (n *net) step(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.nets[n.in] == n {
		change()
		n.settle()
	}
}

func (n *net) settle() {
	for _, p := range n.pages {
		if p.err != nil {
			n.remove(p)
		}
	}
	if len(n.pages) == 0 {
		n.timer.Stop()
		n.topic.Leave()
		delete(n.nets, n.in)
		return
	}
	n.deliver()
	if !n.busy && slices.ContainsFunc(n.spurts, (*spurt).busy) {
		n.busy = true
		n.timer.Reset(busyTick)
	}
}

func (n *net) tick() {
	now := time.Now()
	for _, o := range n.nodes {
		if o.unsure && !now.Before(o.ask) {
			n.askFor(o)
		}
	}
	n.expire(now)
	n.repair(now)
	for _, s := range n.spurts {
		n.want(now, s)
	}
	if n.busy = slices.ContainsFunc(n.spurts, (*spurt).busy); n.busy {
		n.timer.Reset(busyTick)
	} else {
		n.timer.Reset(idleTick)
	}
}

// say sends a word to one node, or to all for the zero id. What the bus refuses is as
// good as lost on the way, and is made up for in the same manner.
func (n *net) say(to identity.NodeID, w word) {
	if len(n.nodes) == 0 {
		return
	}
	if b, err := n.seal(n.Key, w); err == nil {
		n.send(cascade.Frame{Class: cascade.Control, To: to, Data: b})
	}
}

func (n *net) send(f cascade.Frame) {
	if len(n.nodes) == 0 {
		return
	}
	if n.isThin(f.To) {
		n.charge(time.Now(), len(f.Data))
	}
	if f.To != everybody || !n.partial {
		_ = n.topic.Send(f)
		return
	}
	for f.To = range n.nodes {
		_ = n.topic.Send(f)
	}
}

var everybody identity.NodeID

func (n *net) isThin(to identity.NodeID) bool {
	for id, o := range n.nodes {
		if (to == everybody || to == id) && o.thin() {
			return true
		}
	}
	return false
}

func (n *net) hear(f cascade.Frame) {
	o := n.nodes[f.Origin]
	if o == nil {
		return // it is asked once it is within reach
	}
	if f.Class != cascade.Control {
		if d, ok := parseDatagram(f.Data); ok && d.want {
			n.wanted(o, d)
		} else if ok {
			n.arrived(o, d)
		}
		return
	}
	w, ok := n.cover.open(f.Origin, f.Data)
	if !ok {
		return
	}
	switch w.Kind {
	case kindHere:
		n.here(o, w)
	case kindClaim:
		n.claimed(o, w)
	case kindEnd:
		n.ended(o, w)
	case kindHeard:
		n.heard(n.find(everybody, w.Spurt), slices.DeleteFunc(w.Users, func(u identity.UserID) bool { return !o.hosts(u) }))
	case kindBoxes:
		if from, known := o.pages[w.Page]; known {
			n.handOut(from.Listener, w.Boxes)
		} else {
			o.unsure = true
		}
	}
}

// handOut gives the pages of this node their boxes, and returns those for others.
func (n *net) handOut(from Listener, boxes []Box) (rest []Box) {
	for _, b := range boxes {
		if p := n.pages[b.To]; p == nil {
			rest = append(rest, b)
		} else if p.knows(from.User) {
			p.tell(&Event{Type: "box", Page: from.Page, Box: b.Box})
		}
	}
	return rest
}

func (n *net) enter(p *Page) error {
	if old := n.pages[p.Page]; old != nil {
		old.fail(ErrAgain)
		n.remove(old)
	}
	if len(n.pages) >= MaxPages {
		return ErrFull
	}
	n.pages[p.Page] = p
	n.say(everybody, word{Kind: kindHere, Pages: slices.Collect(maps.Keys(n.pages)), Vouchers: []voucher{p.voucher}})
	n.tellPeople()
	n.settle()
	return nil
}

func (n *net) remove(p *Page) {
	if n.own != nil && n.own.page == p.Page {
		n.finish(false)
	}
	delete(n.pages, p.Page)
	n.say(everybody, word{Kind: kindHere, Pages: slices.Collect(maps.Keys(n.pages))})
	n.tellPeople()
}
