package radio

import (
	"context"
	"errors"
	"hash/maphash"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/internal/base/sleep"
)

const (
	// The unicast copies of one frame are limited in number and airtime, because a radio's queue is short.
	maxUnicastCopies = 8
	unicastAirtime   = 1200 * time.Millisecond
)

// A Channel is the medium of the broadcast link on one interface, for as long as
// Radios.Channels lists it. It implements mesh.Medium and mesh.Fallback.
type Channel struct {
	Name      string // as in Status
	Interface string
	FrameSize int
	RateBps   uint64 // when it began; 0 if nothing is known

	station *station
	frames  chan datagram
	seed    maphash.Seed
	recent  [32]uint64 // hashes of the last frames, the latest first; guarded by station.mu
	spacer  spacer     // on a routed channel; guarded by station.mu
}

func newChannel(s *station) *Channel {
	return &Channel{Name: s.label(), Interface: s.Name, FrameSize: s.frameSize(), RateBps: s.presumedRate(), station: s, frames: make(chan datagram, 256), seed: maphash.MakeSeed()}
}

// deliver drops the copies of a frame that came by several methods, which would count as replays.
func (c *Channel) deliver(d datagram) {
	hash := maphash.Bytes(c.seed, d.data)
	if slices.Contains(c.recent[:], hash) {
		return
	}
	copy(c.recent[1:], c.recent[:])
	c.recent[0] = hash
	select {
	case c.frames <- d:
	default: // lost, as on the air
	}
}

// Send broadcasts a frame.
func (c *Channel) Send(frame []byte) (err error) {
	s := c.station
	s.mu.Lock()
	all := s.addresses(s.methods)
	s.mu.Unlock()
	for _, to := range all {
		err = errors.Join(err, s.transmit(frame, to))
	}
	return err
}

// SendRedundant sends a frame by both broadcast methods, and by unicast to some of the nodes
// that it is meant for. It returns the number of datagrams.
func (c *Channel) SendRedundant(frame []byte, to []identity.NodeID) (copies int) {
	s := c.station
	s.mu.Lock()
	all := append(s.addresses(byBroadcast), s.unicastTargets(s.routes.to(to), len(frame))...)
	s.mu.Unlock()
	for _, dst := range all {
		if s.transmit(frame, dst) == nil {
			copies++
		}
	}
	return copies
}

// Check tests which methods reach some nodes. Those that only unicast reaches are rechecked anyway.
func (c *Channel) Check(nodes []identity.NodeID) {
	s := c.station
	s.mu.Lock()
	defer s.mu.Unlock()
	start := s.checkStart(time.Now())
	for _, r := range s.routes.to(nodes) {
		switch {
		case s.routed():
			s.doubtRouted(r.node, time.Now())
		case !r.unicastOnly():
			r.doubt(start, true)
		}
	}
	signal(s.kick)
}

// unicastTargets chooses who gets a copy of its own: first the nodes that are known to need one,
// then others at random, so that all have their turn. Of those that have vanished only one gets it,
// or a unit that has split would spend much of its airtime on the other half.
func (s *station) unicastTargets(list []*route, size int) (to []netip.AddrPort) {
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	if i := slices.IndexFunc(list, (*route).vanished); i >= 0 {
		chosen := list[i]
		list = slices.DeleteFunc(list, func(r *route) bool { return r != chosen && r.vanished() })
	}
	most := min(max(int(unicastAirtime/s.likelyAirtime(size)), 1), maxUnicastCopies)
	for _, needed := range []bool{true, false} {
		for _, r := range list {
			if r.unicastOnly() == needed && r.addr.IsValid() && len(to) < most {
				to = append(to, netip.AddrPortFrom(r.addr, Port))
			}
		}
	}
	return to
}

// likelyAirtime is airtime, corrected by the rate of the broadcast link. Traffic that does not arrive here
// lowers the rate of probes, so a higher rate of the broadcast link counts instead. That rate may be
// out of date, so it is believed only up to fasterFactor.
func (s *station) likelyAirtime(size int) time.Duration {
	probed := s.airtime(size)
	if s.observed.RateBps == 0 {
		return probed
	}
	observed := airtime(size, s.observed.RateBps) + s.observed.Keying
	return min(probed, max(observed, probed/fasterFactor))
}

// Missing lists the nodes whose contact has ended lately, or that only unicast reaches.
func (c *Channel) Missing() (nodes []identity.NodeID) {
	s := c.station
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for _, r := range s.routes {
		if r.missing(now) && r.id != (identity.NodeID{}) {
			nodes = append(nodes, r.id)
		}
	}
	return nodes
}

// Recv returns the next frame of another node, and when it arrived.
func (c *Channel) Recv(ctx context.Context) ([]byte, time.Time, error) {
	frame, _, at, err := c.RecvFrom(ctx)
	return frame, at, err
}

// RecvFrom is Recv with the frame's source.
func (c *Channel) RecvFrom(ctx context.Context) ([]byte, netip.Addr, time.Time, error) {
	for {
		select {
		case d := <-c.frames:
			if time.Since(d.at) >= staleFrame+c.extraSpacing() {
				continue
			}
			if c.station.routed() {
				d.at = c.spaced(d)
				sleep.For(ctx, time.Until(d.at))
			}
			return d.data, d.from.Addr(), d.at, nil
		case <-ctx.Done():
			return nil, netip.Addr{}, time.Time{}, ctx.Err()
		}
	}
}

// spaced returns when a frame of a routed channel is due.
func (c *Channel) spaced(d datagram) time.Time {
	s := c.station
	s.mu.Lock()
	defer s.mu.Unlock()
	return c.spacer.next(d, c.estimate())
}

// Fanout returns how many copies of a frame a routed channel sends, and the rate of one path in bit/s.
// For other channels it returns zeros.
func (c *Channel) Fanout() (copies int, pathBps uint64) {
	s := c.station
	if !s.routed() {
		return 0, 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.fanout.members), s.paths.rate
}

// estimate needs the station's lock.
func (c *Channel) estimate() routedEstimate {
	s := c.station
	return routedEstimate{members: len(s.fanout.members), pathRate: s.paths.rate, observed: s.observed.RateBps}
}

// extraSpacing is how much longer than maxSpacing a frame may wait behind others.
func (c *Channel) extraSpacing() time.Duration {
	s := c.station
	if !s.routed() {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return c.spacer.limit(c.estimate()) - maxSpacing
}

// Heard records the source of a node's frame. The signature does not cover it, so it is
// believed only within the subnet.
func (c *Channel) Heard(node identity.NodeID, from netip.Addr) {
	s := c.station
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.channel != c {
		return
	}
	r := s.routes.of(Short(node))
	r.id, r.heard = node, time.Now()
	switch {
	case s.routed():
		s.heardRouted(r.node, from, r.heard)
	case s.Addr.Contains(from):
		r.addr = from
	}
}

// staleFrame is the age at which a frame is dropped: nobody reads while a node enrols.
const staleFrame = 5 * time.Second

// Contact records that the broadcast link has gained or lost a neighbour.
func (c *Channel) Contact(node ShortID, up bool) {
	s := c.station
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.channel != c {
		return
	}
	now, r := time.Now(), s.routes.of(node)
	s.company, r.contact = now, up
	s.updateNeighbour(r)
	signal(s.kick)
	if !up {
		r.lost = now
		if s.routed() {
			s.doubtRouted(node, now)
			return
		}
		s.checkLost(r, now)
		return
	}
	r.lost = time.Time{}
	r.cancelOptional(now)
	if r.unicastOnly() { // broadcast may have returned
		r.doubt(now, true)
	}
	if len(s.topics) > 0 {
		s.publish(s.turn(now), 3)
	}
}

// fasterFactor is by how much the broadcast link has to exceed the rate of the probes to put it in doubt.
const fasterFactor = 4

// An Observation is what the broadcast link has measured on a channel.
type Observation struct {
	RateBps     uint64
	Keying      time.Duration // airtime of a frame that does not depend on its size
	QueueDelay  time.Duration // for which frames wait in the radios
	LoadPercent int
}

// A channel is backlogged from this delay and load on. The delay alone does not show that, since its
// estimate stays high once nothing is heard.
const (
	backlogDelay   = time.Second
	backlogPercent = 50
)

// backlogged reports whether frames queue in the radios. The broadcast link does not pace probes, so
// they would lengthen the queues, and their late answers would cause more probes.
func (o Observation) backlogged() bool {
	return o.QueueDelay >= backlogDelay && o.LoadPercent >= backlogPercent
}

// Observed takes the measurements of the broadcast link. If its rate is far from that of the
// probes, the interface is measured again.
func (c *Channel) Observed(o Observation) {
	s := c.station
	s.mu.Lock()
	defer s.mu.Unlock()
	s.observed = o
	v, now := &s.survey, time.Now()
	if s.routed() || v.verdict != thin || now.Sub(v.ended) < s.recheckPause() {
		return
	}
	// Probes are short, so on a radio that keys slowly they always show a lower rate than frames.
	faster := o.RateBps > fasterFactor*v.rate && fasterFactor*o.Keying < airtime(smallProbe, v.rate)
	if faster || o.RateBps > thin.limit() {
		s.recheck(now.Add(time.Duration(s.rank(nil)) * s.trainTime())) // all see it, and one measures for all
		signal(s.kick)
	}
}
