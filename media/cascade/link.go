package cascade

import (
	"maps"
	"slices"
	"time"

	"outrider/media/cascade/internal/hop"
	"outrider/mesh/cla"
	"outrider/mesh/cla/datagram"
	"outrider/mesh/identity"
)

// A doubt is a message that reports that a node has stopped answering.
const (
	doubtHops  = 3               // how many links a doubt travels
	doubtPause = 2 * time.Second // minimum interval between forwarded doubts about one node
	maxDoubts  = 32              // doubts forwarded per doubtPause
)

// A link holds the routing and forwarding state for one neighbour that supports live frames.
type link struct {
	bus       *Bus
	side      cla.Side
	peer      short
	medium    *medium         // if set, the neighbour is on this broadcast channel, and the link has no side or hop
	node      identity.NodeID // set with medium
	hop       *hop.Hop        // the protocol on this link
	lane      datagram.Lane   // its datagram channel, or nil
	timer     alarm
	needsTick bool // the link is in Bus.needTick
	closed    bool
	held      bool // kept open because it may lie between two nodes of a topic

	// The measurements that routing uses. They are copied from the hop only when they change
	// significantly.
	state hop.State
	rate  int
	rtt   time.Duration

	routesByIndex map[uint64]*route    // the neighbour's routes, by the index that it gave them
	routes        map[short]*route     // the same routes, by node
	advertised    map[short]sentAdvert // the routes that the neighbour has received from this node
	toAdvertise   map[short]bool       // nodes for which the neighbour needs an update
	freeIndexes   []uint64             // indexes of withdrawn adverts, for reuse

	lastLabel   uint64             // A label is the number that identifies a stream on this link. A branch is a stream that this node sends on the link, and a feed is one that it receives.
	branches    map[uint64]*branch // by label
	feeds       map[uint64]*feed   // by label
	feedTargets int                // total number of destinations in feeds
	early       []earlyFrame       // frames that arrived before their label was announced
}

// Attach implements cla.Live. It adds a neighbour's link to the bus. The caller passes received
// packets to the first result, and calls the second when the link ends.
func (b *Bus) Attach(side cla.Side) (hear func([]byte), detach func()) {
	now := b.lock()
	defer b.flushAndUnlock(now)
	l := &link{
		bus: b, side: side, peer: shortOf(side.Peer()), closed: b.ended, lastLabel: hop.FirstLabel - 1,
		routesByIndex: map[uint64]*route{}, routes: map[short]*route{}, advertised: map[short]sentAdvert{}, toAdvertise: map[short]bool{},
		branches: map[uint64]*branch{}, feeds: map[uint64]*feed{},
	}
	l.hop = hop.New(now, side, l)
	l.timer.ring = func() {
		defer b.flushAndUnlock(b.lock())
		l.timer.deadline = 0
		l.scheduleTick()
	}
	if !b.ended {
		b.links = append(b.links, l)
		for node := range b.table.best {
			l.toAdvertise[node] = true
		}
		b.changed = b.changed || len(l.toAdvertise) > 0
	}
	return func(packet []byte) {
		now := b.lock()
		defer b.flushAndUnlock(now)
		if !l.closed {
			l.hop.Packet(now, packet)
			l.scheduleTick()
		}
	}, l.detach
}

func (l *link) detach() {
	b := l.bus
	now := b.lock()
	lane := l.lane
	l.lane = nil
	l.close()
	b.flushAndUnlock(now)
	if lane != nil {
		lane.Close()
	}
}

func (l *link) close() {
	if l.closed {
		return
	}
	b := l.bus
	l.closed, l.state = true, hop.Gone
	l.timer.stop()
	b.links = slices.DeleteFunc(b.links, func(o *link) bool { return o == l })
	l.reconsider()
	for _, f := range l.feeds {
		b.dropFeed(f)
	}
}

// OpenLane implements hop.Above. It opens the link's datagram channel, or returns nil if there
// is none.
func (l *link) OpenLane() datagram.Lane {
	b := l.bus
	if b.cfg.Lanes == nil {
		return nil
	}
	lane, err := b.cfg.Lanes.Open(l.side, func(sealed []byte) bool {
		now := b.lock()
		defer b.flushAndUnlock(now)
		l.scheduleTick()
		return !l.closed && l.hop.Datagram(now, sealed)
	})
	if err != nil {
		b.cfg.Log.Debug("live frames go over the link itself", "peer", l.side.Peer().Short(), "err", err)
		return nil
	}
	l.lane = lane
	return lane
}

// scheduleTick makes Bus.flushAndUnlock tick the link.
func (l *link) scheduleTick() {
	if !l.needsTick {
		l.needsTick = true
		l.bus.needTick = append(l.bus.needTick, l)
	}
}

// post queues a message for reliable delivery to the neighbour.
func (l *link) post(m []byte) {
	if !l.closed {
		l.hop.Post(m)
		l.scheduleTick()
	}
}

// tick lets the hop send whatever is due, sets the link's timer, and passes changes of the link on
// to routing.
func (l *link) tick(now hop.Time) {
	l.needsTick = false
	if l.hop.Broken() && !l.closed {
		l.bus.cfg.Log.Warn("a neighbour's link cannot carry calls until it reconnects", "peer", l.side.Peer().Short())
		l.close()
	}
	if l.closed {
		return
	}
	l.timer.set(now, min(l.expireEarly(now), l.hop.Tick(now)))
	l.updateMeasurements(now)
	if len(l.toAdvertise) > 0 && l.hasRoom() {
		l.bus.changed = true
	}
}

// updateMeasurements copies the hop's state, rate and round-trip time for routing. It ignores small
// changes, because each update is advertised to the whole network.
func (l *link) updateMeasurements(now hop.Time) {
	state := l.hop.State(now)
	rate := l.hop.Rate()
	rtt := l.hop.RTT().Round(time.Millisecond)
	if state == l.state && (state != hop.Up || !differsSignificantly(rate, l.rate, rtt, l.rtt)) {
		return
	}
	if l.state == hop.Up && state != hop.Up {
		l.bus.spreadDoubt(now, nil, doubt{by: l.bus.self, of: l.peer, hops: doubtHops})
	}
	l.state = state
	if state == hop.Up || l.rate == 0 {
		l.rate, l.rtt = rate, rtt
	}
	l.reconsider()
}

// differsSignificantly reports whether the rate crossed VoiceRate or changed by more than a factor
// of 1.5, or the round-trip time changed by more than both a factor of 1.5 and 30 ms.
func differsSignificantly(rate, rateWas int, rtt, rttWas time.Duration) bool {
	return rate < VoiceRate != (rateWas < VoiceRate) || 3*rate < 2*rateWas || 3*rateWas < 2*rate ||
		(rtt-rttWas).Abs() > max(min(rtt, rttWas)/2, 30*time.Millisecond)
}

// reconsider schedules a new route choice for every node that the neighbour advertises.
func (l *link) reconsider() {
	for node := range l.routes {
		l.bus.reconsider(node)
	}
}

// spreadDoubt asks nearby nodes to ping a node that has stopped answering. Otherwise they would
// notice one after another, each only when frames are rerouted through the silent node. source
// is the link on which the doubt arrived, or nil if the doubt originates here.
func (b *Bus) spreadDoubt(now hop.Time, source *link, d doubt) {
	maps.DeleteFunc(b.doubts, func(_ short, at hop.Time) bool { return now >= at+doubtPause })
	if _, lately := b.doubts[d.of]; lately || len(b.doubts) >= maxDoubts {
		return
	}
	b.doubts[d.of] = now
	for _, l := range b.links {
		switch {
		case l == source || l.state != hop.Up:
		case l.peer == d.of || l.peer == d.by && d.of == b.self:
			l.hop.Check(now)
			l.scheduleTick()
			if source != nil && l.peer == d.of {
				l.post(doubt{d.by, d.of, 0}.append(nil))
			}
		case d.hops > 0:
			l.post(doubt{d.by, d.of, d.hops - 1}.append(nil))
		}
	}
}

// Message implements hop.Above. Malformed and unknown messages are ignored.
func (l *link) Message(now hop.Time, raw []byte) {
	switch m := parseMessage(raw).(type) {
	case advert:
		l.handleAdvert(now, m)
	case opening:
		l.handleOpening(now, m)
	case aim:
		l.handleAim(m)
	case control:
		if f := l.feeds[m.label]; f != nil && f.flow.class == Control {
			l.bus.forwardIfNew(now, f, m.seq, m.data)
		} else {
			l.reportUnknown(m.label)
		}
	case unknown:
		if br := l.branches[m.label]; br != nil {
			br.dropRejected()
		}
	case doubt:
		l.bus.spreadDoubt(now, l, m)
	}
}
