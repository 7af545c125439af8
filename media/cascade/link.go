package cascade

import (
	"maps"
	"slices"
	"time"

	"outrider/media/cascade/internal/hop"
	"outrider/mesh/cla"
	"outrider/mesh/cla/datagram"
)

const (
	doubtHops  = 3               // links that a doubt crosses
	doubtPause = 2 * time.Second // before one about the same node is passed on
	maxDoubts  = 32              // in that time
)

// A link is a neighbour that takes live packets.
type link struct {
	bus     *Bus
	side    cla.Side
	peer    short
	hop     *hop.Hop
	lane    datagram.Lane
	timer   alarm
	touched bool
	closed  bool
	between bool // two nodes of a topic, perhaps

	// as routes know it
	state hop.State
	rate  int
	rtt   time.Duration

	heard  map[uint64]*route // by the neighbour's index
	routes map[short]*route  // the same by node
	told   map[short]told
	untold map[short]bool
	free   []uint64 // indexes of ours

	label uint64 // the last that we gave
	out   map[uint64]*branch
	feeds map[uint64]*feed
	fed   int // nodes that the feeds name
	early []earlyFrame
}

// Attach implements cla.Live.
func (b *Bus) Attach(side cla.Side) (hear func([]byte), detach func()) {
	now := b.enter()
	defer b.leave(now)
	l := &link{
		bus: b, side: side, peer: shortOf(side.Peer()), closed: b.ended, label: hop.FirstLabel - 1,
		heard: map[uint64]*route{}, routes: map[short]*route{}, told: map[short]told{}, untold: map[short]bool{},
		out: map[uint64]*branch{}, feeds: map[uint64]*feed{},
	}
	l.hop = hop.New(now, side, l)
	l.timer.ring = func() {
		defer b.leave(b.enter())
		l.timer.at = 0
		l.touch()
	}
	if !b.ended {
		b.links = append(b.links, l)
		for node := range b.table.best {
			l.untold[node] = true
		}
		b.changed = b.changed || len(l.untold) > 0
	}
	return func(packet []byte) {
		now := b.enter()
		defer b.leave(now)
		if !l.closed {
			l.hop.Packet(now, packet)
			l.touch()
		}
	}, l.detach
}

func (l *link) detach() {
	b := l.bus
	now := b.enter()
	lane := l.lane
	l.lane = nil
	l.close()
	b.leave(now)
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

// OpenLane implements hop.Above.
func (l *link) OpenLane() datagram.Lane {
	b := l.bus
	if b.cfg.Lanes == nil {
		return nil
	}
	lane, err := b.cfg.Lanes.Open(l.side, func(sealed []byte) bool {
		now := b.enter()
		defer b.leave(now)
		l.touch()
		return !l.closed && l.hop.Datagram(now, sealed)
	})
	if err != nil {
		b.cfg.Log.Debug("live frames go over the link itself", "peer", l.side.Peer().Short(), "err", err)
		return nil
	}
	l.lane = lane
	return lane
}

func (l *link) touch() {
	if !l.touched {
		l.touched = true
		l.bus.touched = append(l.bus.touched, l)
	}
}

func (l *link) post(m []byte) {
	if !l.closed {
		l.hop.Post(m)
		l.touch()
	}
}

func (l *link) tick(now hop.Time) {
	l.touched = false
	if l.hop.Broken() && !l.closed {
		l.bus.cfg.Log.Warn("a neighbour's link cannot carry calls until it reconnects", "peer", l.side.Peer().Short())
		l.close()
	}
	if l.closed {
		return
	}
	l.timer.set(now, min(l.expireEarly(now), l.hop.Tick(now)))
	l.follow(now)
	if len(l.untold) > 0 && l.hasRoom() {
		l.bus.changed = true
	}
}

// follow lets routes know of what has changed much: each change is told to the
// whole network.
func (l *link) follow(now hop.Time) {
	state, rate, rtt := l.hop.State(now), l.hop.Rate(), l.hop.RTT().Round(time.Millisecond)
	if state == l.state && (state != hop.Up || !differs(rate, l.rate, rtt, l.rtt)) {
		return
	}
	if l.state == hop.Up && state != hop.Up {
		l.bus.doubt(now, nil, doubt{by: l.bus.self, of: l.peer, hops: doubtHops})
	}
	if l.state = state; state == hop.Up || l.rate == 0 {
		l.rate, l.rtt = rate, rtt
	}
	l.reconsider()
}

func differs(rate, rateWas int, rtt, rttWas time.Duration) bool {
	return rate < VoiceRate != (rateWas < VoiceRate) || 3*rate < 2*rateWas || 3*rateWas < 2*rate ||
		(rtt-rttWas).Abs() > max(min(rtt, rttWas)/2, 30*time.Millisecond)
}

func (l *link) reconsider() {
	for node := range l.routes {
		l.bus.reconsider(node)
	}
}

// doubt has the nodes around ask a neighbour who has fallen silent. Each would
// else find out by itself when frames come to it, one after the other.
func (b *Bus) doubt(now hop.Time, from *link, d doubt) {
	maps.DeleteFunc(b.doubts, func(_ short, at hop.Time) bool { return now >= at+doubtPause })
	if _, lately := b.doubts[d.of]; lately || len(b.doubts) >= maxDoubts {
		return
	}
	b.doubts[d.of] = now
	for _, l := range b.links {
		switch {
		case l == from || l.state != hop.Up:
		case l.peer == d.of || l.peer == d.by && d.of == b.self:
			l.hop.Check(now)
			l.touch()
			if from != nil && l.peer == d.of {
				l.post(doubt{d.by, d.of, 0}.append(nil))
			}
		case d.hops > 0:
			l.post(doubt{d.by, d.of, d.hops - 1}.append(nil))
		}
	}
}

// Message implements hop.Above. What is malformed or unknown is passed over.
func (l *link) Message(now hop.Time, raw []byte) {
	switch m := parseMessage(raw).(type) {
	case advert:
		l.hearAdvert(now, m)
	case opening:
		l.hearOpening(now, m)
	case aim:
		l.hearAim(m)
	case control:
		if f := l.feeds[m.label]; f != nil && f.flow.class == Control {
			l.bus.arrived(now, f, m.seq, m.data)
		} else {
			l.disown(m.label)
		}
	case unknown:
		if br := l.out[m.label]; br != nil {
			br.lost()
		}
	case doubt:
		l.bus.doubt(now, l, m)
	}
}
