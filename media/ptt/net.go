package ptt

import (
	"errors"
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
	busyTick = 20 * time.Millisecond // timer interval while a spurt (one press's speech) is running or being repaired
	idleTick = time.Second

	resyncMin = 2 * time.Second // first interval between resync requests to a node; it doubles
	resyncMax = time.Minute
	// announceSlot is the time for one node's announcement on a shared radio. Announcements are
	// spread over a slot for each node.
	announceSlot      = 150 * time.Millisecond
	maxAnnounceWindow = 3 * time.Second

	// There are two thresholds for a route's rate. Below cascade.VoiceRate (14 kbit/s) a route
	// is unusable, and its node gets no live audio. A usable route below thinRate, in bit/s, is
	// slow: it carries live audio, but only within Budget.
	thinRate = 128_000
	longRTT  = 100 * time.Millisecond // round-trip time above which a route is long
)

// A net is a group's push-to-talk channel at this node. It exists while a browser is connected to it.
type net struct {
	*Station
	cover // encrypts and signs control messages
	topic *cascade.Member
	timer *time.Timer
	busy  bool // the timer runs at busyTick

	pages   map[ID]*Page                 // the local browsers
	nodes   map[identity.NodeID]*node    // the other nodes that have a usable route, slow or not
	partial bool                         // some nodes have an unusable route; the bus leaves their links free for voice notes
	floor   floor.Floor[identity.NodeID] // decides who may speak
	spurts  []*spurt                     // oldest first
	own     *spurt                       // the local spurt that holds the floor, or nil
	tag     uint8                        // the number that identifies the latest local spurt in datagrams
	air     *rate.Limiter                // enforces Budget on slow routes, in bits

	announceAt time.Time // when to announce the local browsers to all nodes; zero if that is not planned
	announced  time.Time // when that was last done
}

// A node is what the local node knows about one remote node on the channel.
type node struct {
	cascade.Way                 // the route to the remote node
	pages         map[ID]remote // the remote node's browsers
	needsResync   bool          // control messages from the remote node may have been missed, so it must be asked for its state (a resync)
	resyncAt      time.Time     // earliest time of the next resync request to the remote node
	resyncBackoff time.Duration // current interval between those requests
	answered      time.Time     // when a resync request from the remote node was last answered
	early         []datagram    // packets that arrived before their spurt was announced
}

// A remote is a browser on another node.
type remote struct {
	Listener
	proof []byte // the signature with which the user's device vouches that the browser's key is that user's
}

// thin reports whether the route is slow, so that Budget applies.
func (o *node) thin() bool { return o.Rate < thinRate }

// far reports whether the route is slow or long. Such a route gets fewer, larger packets, and more
// time for repair.
func (o *node) far() bool { return o.thin() || o.RTT > longRTT }

// retransmitTimeout returns how long the answer to a retransmission request may take.
func (o *node) retransmitTimeout() time.Duration { return o.RTT*5/4 + 3*busyTick }

// open creates a group's channel and joins its topic. The caller holds s.mu.
func (s *Station) open(in identity.Conversation) (*net, error) {
	c, err := newCover(in)
	if err != nil {
		return nil, err
	}
	n := &net{Station: s, cover: c, pages: make(map[ID]*Page), nodes: make(map[identity.NodeID]*node), tag: uint8(rand.N(maxTag))}
	n.air = rate.NewLimiter(airRate, airBurst)
	n.topic, err = s.Bus.JoinShared(cascade.TopicOf("ptt", in.ID[:]), cascade.Handler{
		Frame: func(f cascade.Frame) { n.step(func() { n.handleFrame(f) }) },
		Reach: func(ways []cascade.Way) { n.step(func() { n.handleReach(ways) }) },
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

// step calls the given function under the lock, and then cleans up and delivers events. It does
// nothing if the channel has been closed.
func (n *net) step(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.nets[n.in] == n {
		change()
		n.settle()
	}
}

// settle removes failed browsers, closes the channel if none remain, and delivers pending events.
func (n *net) settle() {
	for _, p := range n.pages {
		if p.err != nil {
			n.removePage(p)
		}
	}
	if len(n.pages) == 0 {
		n.timer.Stop()
		n.topic.Leave()
		delete(n.nets, n.in)
		return
	}
	n.deliver()
	if !n.busy && n.needsFastTimer() {
		n.busy = true
		n.timer.Reset(busyTick)
	}
}

func (n *net) needsFastTimer() bool {
	return !n.announceAt.IsZero() || slices.ContainsFunc(n.spurts, (*spurt).busy)
}

func (n *net) tick() {
	now := time.Now()
	if !n.announceAt.IsZero() && !now.Before(n.announceAt) {
		n.announceAt, n.announced = time.Time{}, now
		n.sendState(everybody, false)
	}
	n.resyncDueNodes(now)
	n.expire(now)
	n.repair(now)
	for _, s := range n.spurts {
		n.requestMissing(now, s)
	}
	n.busy = n.needsFastTimer()
	if n.busy {
		n.timer.Reset(busyTick)
	} else {
		n.timer.Reset(idleTick)
	}
}

// sendControl sends a control message to one node, or to all if dest is zero. Errors are
// ignored: a message that the bus refuses is recovered like one lost in transit.
func (n *net) sendControl(dest identity.NodeID, w controlMessage) {
	if len(n.nodes) == 0 {
		return
	}
	if b, err := n.seal(n.Key, w); err == nil {
		n.send(cascade.Frame{Class: cascade.Control, To: dest, Data: b})
	}
}

// send sends a frame and, if it crosses a slow route, charges it to Budget. The result is false if a
// radio channel has no room for it.
func (n *net) send(f cascade.Frame) bool {
	if len(n.nodes) == 0 {
		return true
	}
	if n.isThin(f.To) {
		n.charge(time.Now(), len(f.Data))
	}
	return !errors.Is(n.topic.Send(f), cascade.ErrBusy)
}

// everybody is the zero NodeID. As a destination it means all nodes. As a spurt's origin it means
// this node.
var everybody identity.NodeID

// isThin reports whether a frame for dest would cross a slow route.
func (n *net) isThin(dest identity.NodeID) bool {
	for id, o := range n.nodes {
		if (dest == everybody || dest == id) && o.thin() {
			return true
		}
	}
	return false
}

func (n *net) handleFrame(f cascade.Frame) {
	o := n.nodes[f.Origin]
	if o == nil {
		return // the node is asked for its state when it becomes reachable
	}
	if f.Class != cascade.Control {
		if d, ok := parseDatagram(f.Data); ok && d.isRequest {
			n.handleRetransmitRequest(o, d)
		} else if ok {
			n.handlePacket(o, d)
		}
		return
	}
	w, ok := n.cover.open(f.Origin, f.Data)
	if !ok {
		return
	}
	switch w.Kind {
	case kindHere:
		n.handlePageList(o, w)
	case kindClaim:
		n.handleClaim(o, w)
	case kindEnd:
		n.handleEnd(o, w)
	case kindHeard:
		n.reportHeard(n.find(everybody, w.Spurt), slices.DeleteFunc(w.Users, func(u identity.UserID) bool { return !o.hosts(u) }))
	case kindBoxes:
		if from, known := o.pages[w.Page]; known {
			n.deliverBoxes(from.Listener, w.Boxes)
		} else {
			o.needsResync = true
		}
	}
}

// deliverBoxes delivers the boxes (encrypted keys) that are addressed to local browsers, and
// returns the rest.
func (n *net) deliverBoxes(from Listener, boxes []Box) (rest []Box) {
	for _, b := range boxes {
		if p := n.pages[b.To]; p == nil {
			rest = append(rest, b)
		} else if p.allows(from.User) {
			p.emit(&Event{Type: "box", Page: from.Page, Box: b.Box})
		}
	}
	return rest
}

// addPage adds a browser, replacing an earlier connection with the same ID, and announces it.
func (n *net) addPage(p *Page) error {
	if old := n.pages[p.Page]; old != nil {
		old.fail(ErrAgain)
		n.removePage(old)
	}
	if len(n.pages) >= MaxPages {
		return ErrFull
	}
	n.pages[p.Page] = p
	n.sendControl(everybody, controlMessage{Kind: kindHere, Pages: slices.Collect(maps.Keys(n.pages)), Vouchers: []voucher{p.voucher}})
	n.emitListeners()
	n.settle()
	return nil
}

func (n *net) removePage(p *Page) {
	if n.own != nil && n.own.page == p.Page {
		n.finish(false, len(n.own.packets))
	}
	delete(n.pages, p.Page)
	n.sendControl(everybody, controlMessage{Kind: kindHere, Pages: slices.Collect(maps.Keys(n.pages))})
	n.emitListeners()
}
