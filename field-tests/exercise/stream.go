package exercise

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"outrider/mesh/wake"
)

const (
	segmentPayload  = 1400
	segmentOverhead = 110 // its headers, its encryption, and half of an acknowledgement

	outageLosses    = 8 // in a row
	collisionLosses = 2 // the same where frames collide
	firstTimeout    = time.Second
	maxTimeout      = time.Minute
)

// ErrStreamEnded is the error of a Stream that was closed, or whose peer fell silent.
var ErrStreamEnded = errors.New("exercise: the stream has ended")

// A Stream carries frames from one node to another across a Channel, reliably and in order. It stands
// in for one direction of a TCP connection, since sockets do not work in virtual time.
//
// Like TCP it fills most of the radio's queue, and repeats a lost segment after a round trip. Unlike
// TCP it takes loss for congestion only where frames collide, and its acknowledgements cost airtime
// but are never lost. It is safe for concurrent use.
type Stream struct {
	channel  *Channel
	from, to *Port
	window   int           // bytes that may be written and not yet read
	silence  time.Duration // it ends when all segments have been lost for so long
	changed  wake.Signal

	// The channel's lock guards these.
	unread      []*segment // all that are written and not yet read, in order
	unreadBytes int
	lost        []*segment // to be sent again
	unsent      []*segment
	unanswered  int       // segments in the radio or on the air, and lost ones until that is noticed
	losses      int       // in a row
	firstLoss   time.Time // of those
	timeouts    int       // in a row
	resumes     time.Time // after the last timeout
	ended       bool
}

type segment struct {
	stream  *Stream
	size    int
	frame   []byte        // in the last segment of a frame
	airtime time.Duration // as counted in Port.streaming
	arrives time.Time     // zero until it has crossed the channel
}

// Stream opens a stream between two nodes. It ends by itself when all its segments have been lost for
// the time silence.
func (c *Channel) Stream(from, to, window int, silence time.Duration) *Stream {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &Stream{channel: c, from: c.ports[from], to: c.ports[to], window: window, silence: silence}
	s.from.streams = append(s.from.streams, s)
	return s
}

// Write queues a frame. It waits while the window is full.
func (s *Stream) Write(ctx context.Context, frame []byte) error {
	s.channel.mu.Lock()
	defer s.channel.mu.Unlock()
	if err := s.await(ctx, func() bool { return s.unreadBytes < s.window }); err != nil {
		return err
	}
	for part := range slices.Chunk(frame, segmentPayload) {
		g := &segment{stream: s, size: len(part)}
		s.unread = append(s.unread, g)
		s.unsent = append(s.unsent, g)
	}
	s.unread[len(s.unread)-1].frame = bytes.Clone(frame)
	s.unreadBytes += len(frame)
	s.from.fillQueue()
	return nil
}

// Read returns the next frame when it has arrived. Only one goroutine may call it.
func (s *Stream) Read(ctx context.Context) ([]byte, error) {
	for {
		g, err := s.nextSegment(ctx)
		if err != nil {
			return nil, err
		}
		if !pause(ctx, time.Until(g.arrives)) {
			return nil, ctx.Err()
		}
		if g.frame != nil {
			return g.frame, nil
		}
	}
}

func (s *Stream) nextSegment(ctx context.Context) (*segment, error) {
	s.channel.mu.Lock()
	defer s.channel.mu.Unlock()
	if err := s.await(ctx, func() bool { return len(s.unread) > 0 && !s.unread[0].arrives.IsZero() }); err != nil {
		return nil, err
	}
	g := s.unread[0]
	s.unread = s.unread[1:]
	s.unreadBytes -= g.size
	s.changed.Notify()
	return g, nil
}

// await gives up the channel's lock until a condition holds.
func (s *Stream) await(ctx context.Context, ok func() bool) error {
	for !s.ended && ctx.Err() == nil {
		if ok() {
			return nil
		}
		changed := s.changed.Next()
		s.channel.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		s.channel.mu.Lock()
	}
	if s.ended {
		return ErrStreamEnded
	}
	return ctx.Err()
}

// Close ends the stream. Segments that the radio holds still take their airtime.
func (s *Stream) Close() {
	s.channel.mu.Lock()
	defer s.channel.mu.Unlock()
	s.end()
}

func (s *Stream) end() {
	s.ended = true
	s.from.streams = slices.DeleteFunc(s.from.streams, func(other *Stream) bool { return other == s })
	s.changed.Notify()
}

// inOutage reports whether so many segments in a row were lost that one at a time tests the path.
func (s *Stream) inOutage() bool {
	if s.channel.radio.Collisions {
		return s.losses >= collisionLosses
	}
	return s.losses >= outageLosses
}

func (s *Stream) maySend() bool {
	waits := s.inOutage() && (s.unanswered > 0 || time.Now().Before(s.resumes))
	return len(s.lost)+len(s.unsent) > 0 && !waits
}

// backOff waits as TCP does after a timeout. Hidden nodes that repeat at once would collide for ever.
func (s *Stream) backOff() {
	pause := min(firstTimeout<<min(s.timeouts, 10), maxTimeout)
	s.timeouts++
	s.resumes = time.Now().Add(pause)
	s.channel.later(pause, s.from.fillQueue)
}

// fillQueue lets the node's streams send in turn. They leave a quarter of the radio's queue to datagrams.
func (p *Port) fillQueue() {
	for p.streaming < p.channel.queueLimit()*3/4 {
		i := slices.IndexFunc(p.streams, (*Stream).maySend)
		if i < 0 {
			return
		}
		s := p.streams[i]
		p.streams = append(slices.Delete(p.streams, i, i+1), s)
		s.sendSegment()
	}
}

func (s *Stream) sendSegment() {
	queue := &s.unsent
	if len(s.lost) > 0 {
		queue = &s.lost
	}
	g := (*queue)[0]
	*queue = (*queue)[1:]

	c, node := s.channel, s.from.node
	d := datagram{segment: g, to: netip.AddrPortFrom(s.to.addr.Addr(), 0)}
	g.airtime = c.airtime(node, d)
	s.from.streaming += g.airtime
	s.unanswered++
	queued := len(c.medium.Queued(node))
	c.medium.Send(node, d)
	if dropped := len(c.medium.Queued(node)) == queued; dropped {
		c.later(g.airtime, g.sent)
	}
}

// sent is called when a segment has left the radio.
func (g *segment) sent() {
	s := g.stream
	s.from.streaming -= g.airtime
	s.channel.later(2*s.channel.radio.Transit(), g.repeatIfLost)
	s.from.fillQueue()
}

func (g *segment) arrive(at time.Time) {
	s := g.stream
	g.arrives = at
	s.unanswered--
	s.losses = 0
	s.timeouts = 0
	s.changed.Notify()
}

func (g *segment) repeatIfLost() {
	s := g.stream
	defer s.from.fillQueue()
	if !g.arrives.IsZero() {
		return
	}
	if s.losses == 0 {
		s.firstLoss = time.Now()
	}
	s.losses++
	s.unanswered--
	s.lost = append(s.lost, g)
	if s.channel.radio.Collisions && s.inOutage() && s.unanswered == 0 {
		s.backOff()
	}
	if time.Since(s.firstLoss) >= s.silence {
		s.end()
	}
}
