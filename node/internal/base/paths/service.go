package paths

import (
	"context"
	"sync/atomic"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/wake"
	"outrider/node/internal/base/sleep"
)

const (
	// minPause separates two observations. A question about an older one prompts the next.
	minPause = time.Second
	// radioPause separates the observations of a node with a radio, whose changes raise no event.
	radioPause = 5 * time.Second
	// lostFor is how long others may go on listing a node that has left a LAN.
	lostFor = 3 * time.Minute
)

// Config holds the settings of a Service.
type Config struct {
	Self identity.NodeID
	// Floods says that mail carries no routing hints, and so enters every channel in use.
	Floods bool
	// ProfileBps is the rate that the node's settings assume for an unknown path; 0 for a fast one.
	ProfileBps uint64
}

// A Service is the Finder of a node. It answers from its last observation, so no question waits
// for the mesh agent.
type Service struct {
	cfg     Config
	current atomic.Pointer[observation]
	stale   chan struct{} // signalled when an observation is wanted
	changed wake.Signal

	// These belong to the goroutine that calls Update.
	announced *view                         // at the last signal
	fastUntil map[identity.NodeID]time.Time // when the fast link to a node ended; zero while it lasts
}

type observation struct {
	*view
	at      time.Time
	nearest Path
}

// New returns a service that knows no contact yet.
func New(cfg Config, packetRadio bool) *Service {
	s := &Service{cfg: cfg, stale: make(chan struct{}, 1), fastUntil: map[identity.NodeID]time.Time{}}
	s.announced = newView(cfg, State{PacketRadio: packetRadio}, nil)
	s.current.Store(&observation{view: s.announced, nearest: s.announced.to([]Reader{{}})})
	return s
}

// To returns the path to all of some readers.
func (s *Service) To(readers ...Reader) Path { return s.latest().to(readers) }

// Nearest returns the path to the neighbour with the best medium. While the node is alone, it
// returns the last such path.
func (s *Service) Nearest() Path { return s.latest().nearest }

// RememberNearest sets the rate of the last contact before a restart, for Nearest: 0 if it was fast.
// Call it before Run.
func (s *Service) RememberNearest(rateBps uint64) {
	o := *s.current.Load()
	o.nearest = Path{RateBps: rateBps}
	s.current.Store(&o)
}

// Changed returns a channel that is closed when a neighbour, its medium or the map has changed, or a
// rate has halved or doubled. Call it before To.
func (s *Service) Changed() <-chan struct{} { return s.changed.Next() }

// Refresh prompts an observation. Call it when a contact, a radio or the map has changed. It does not block.
func (s *Service) Refresh() {
	select {
	case s.stale <- struct{}{}:
	default:
	}
}

func (s *Service) latest() *observation {
	o := s.current.Load()
	if time.Since(o.at) > minPause {
		s.Refresh()
	}
	return o
}

// Run keeps the paths up to date until ctx ends. On an idle node without a radio it never wakes.
func (s *Service) Run(ctx context.Context, observe func() State) error {
	// gather lets a burst of events, such as the contacts of a LAN that starts, share one observation.
	const gather = 50 * time.Millisecond
	for {
		s.Update(observe())
		var next <-chan time.Time
		if o := s.current.Load(); o.radios > 0 || o.slowestBps > 0 {
			next = time.After(sleep.Aligned(radioPause))
		} else if len(o.lost) > 0 {
			next = time.After(sleep.Aligned(lostFor))
		}
		select {
		case <-next:
		case <-s.stale:
			sleep.For(ctx, gather)
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return nil
		}
	}
}

// Update takes an observation. Only one goroutine calls it, usually through Run.
func (s *Service) Update(state State) {
	now := time.Now()
	v := newView(s.cfg, state, s.lostLinks(now, state.Links))
	nearest, inContact := v.nearest()
	if !inContact {
		nearest = s.current.Load().nearest
		nearest.Known = false
	}
	s.current.Store(&observation{v, now, nearest})
	if v.differs(s.announced) {
		s.announced = v
		s.changed.Notify()
	}
}

// lostLinks returns the nodes whose fast link has ended within lostFor.
func (s *Service) lostLinks(now time.Time, links []Link) map[identity.NodeID]bool {
	for id, ended := range s.fastUntil {
		if ended.IsZero() {
			s.fastUntil[id] = now
		} else if now.Sub(ended) >= lostFor {
			delete(s.fastUntil, id)
		}
	}
	for _, l := range links {
		if l.RateBps == 0 {
			s.fastUntil[l.Peer] = time.Time{}
		}
	}
	lost := map[identity.NodeID]bool{}
	for id, ended := range s.fastUntil {
		if !ended.IsZero() {
			lost[id] = true
		}
	}
	return lost
}
