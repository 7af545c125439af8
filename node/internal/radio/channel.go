package radio

import (
	"context"
	"time"
)

// A Channel is the medium of the broadcast link on one interface, for as long as
// Radios.Channels lists it. It implements mesh.Medium.
type Channel struct {
	Name      string
	FrameSize int
	RateBps   uint64 // when it began; 0 if not measured

	station *station
	frames  chan datagram
}

func newChannel(s *station) *Channel {
	return &Channel{Name: s.Name, FrameSize: s.frameSize(), RateBps: s.survey.rate, station: s, frames: make(chan datagram, 256)}
}

func (c *Channel) deliver(b []byte, at time.Time) {
	select {
	case c.frames <- datagram{data: b, at: at}:
	default: // lost, as on the air
	}
}

// Send broadcasts a frame.
func (c *Channel) Send(frame []byte) error {
	s := c.station
	s.mu.Lock()
	to := s.everybody()
	s.mu.Unlock()
	return s.transmit(frame, to)
}

// Recv returns the next frame of another node, and when it arrived.
func (c *Channel) Recv(ctx context.Context) ([]byte, time.Time, error) {
	for {
		select {
		case d := <-c.frames:
			if time.Since(d.at) < staleFrame {
				return d.data, d.at, nil
			}
		case <-ctx.Done():
			return nil, time.Time{}, ctx.Err()
		}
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
	s.company = time.Now()
	if delete(s.neighbours, node); up {
		s.neighbours[node] = true
		if len(s.topics) > 0 {
			s.publish(s.turn(s.company), 3)
		}
	}
	signal(s.kick)
}

// Observed takes the rate that the broadcast link sees. If that is far from the
// last measurement, the interface is measured again.
func (c *Channel) Observed(rate uint64) {
	s := c.station
	s.mu.Lock()
	defer s.mu.Unlock()
	s.observed = rate
	if v := &s.survey; v.verdict == thin && rate > min(4*v.rate, thin.limit()) {
		s.recheck(time.Now())
		signal(s.kick)
	}
}
