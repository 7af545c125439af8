package linkemu

import (
	"context"
	"slices"
	"sync"
	"time"
)

// A channel transmits one frame at a time at a limited rate. A half-duplex net has one channel
// for all senders; a full-duplex net has one for each link. Each sender has a queue, and the
// queues are served round robin.
type channel struct {
	net *medium

	mu            sync.Mutex
	cond          *sync.Cond // signalled when senders grows or the channel closes
	rate          float64    // bit/s, 0 = unlimited
	queues        map[*port][]queued
	queuedAirtime map[*port]float64 // queued airtime, seconds
	senders       []*port           // senders with queued frames, in the order of service
	busy          time.Duration     // airtime used so far
	until         time.Time         // when the current transmission ends
	closed        bool
}

// queued is a frame in a sender's queue. to is its link on a full-duplex net, and otherwise nil.
type queued struct {
	frame
	to *link
}

func newChannel(m *medium) *channel {
	c := &channel{net: m, rate: m.cfg.Rate, queues: map[*port][]queued{}, queuedAirtime: map[*port]float64{}}
	c.cond = sync.NewCond(&c.mu)
	m.chans = append(m.chans, c)
	return c
}

func (c *channel) setRate(rate float64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rate = rate
}

func (c *channel) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	c.cond.Broadcast()
}

// airtime returns the seconds needed to transmit a frame of the given size.
func (c *channel) airtime(bytes int) float64 {
	a := c.net.cfg.KeyMS / 1000
	if b := bytes + c.net.cfg.FrameOH; c.rate > 0 && b > 0 {
		a += float64(b) * 8 / c.rate
	}
	return a
}

// put queues a frame, or returns false if the sender's queue is full. An empty queue always
// accepts one frame, however slow the channel.
func (c *channel) put(f frame, to *link) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := c.airtime(len(f.b))
	if len(c.queues[f.src]) > 0 && c.queuedAirtime[f.src]+a > c.net.cfg.QueueMS/1000 {
		return false
	}
	if len(c.queues[f.src]) == 0 {
		c.senders = append(c.senders, f.src)
	}
	c.queues[f.src] = append(c.queues[f.src], queued{f, to})
	c.queuedAirtime[f.src] += a
	c.cond.Signal()
	return true
}

// serve transmits the queued frames until ctx ends or the channel closes.
func (c *channel) serve(ctx context.Context) {
	for {
		p, f, until, ok := c.begin()
		if !ok || !sleepUntil(ctx, until) {
			return
		}
		c.end(p)
		wait := until.Sub(f.at)
		if f.to != nil {
			f.to.finishTransmission(f.frame, wait, until)
			continue
		}
		f.src.eachReceiver(f.frame, func(l *link) { l.finishTransmission(f.frame, wait, until) })
	}
}

// catchUp is the most by which a transmission is backdated to compensate for a late timer.
// Timers fire about 0.5 ms late for each frame, which would cost 5 % of the rate at 1 Mbit/s.
// The limit keeps a longer stall from causing a burst.
const catchUp = 5 * time.Millisecond

// begin waits for a frame and occupies the channel with it until the returned time. The frame
// stays at the head of its queue, and counts against the queue's limit, until end is called.
func (c *channel) begin() (p *port, f queued, until time.Time, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.senders) == 0 && !c.closed {
		c.cond.Wait()
	}
	if c.closed {
		return nil, f, until, false
	}
	p = c.senders[0]
	c.senders = c.senders[1:]
	f = c.queues[p][0]
	start := slices.MaxFunc([]time.Time{c.until, f.at, time.Now().Add(-catchUp)}, time.Time.Compare)
	d := time.Duration(c.airtime(len(f.b)) * float64(time.Second))
	c.until = start.Add(d)
	c.busy += d
	return p, f, c.until, true
}

// end removes the transmitted frame from its queue and moves the sender to the back of the rotation.
func (c *channel) end(p *port) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := c.airtime(len(c.queues[p][0].b))
	c.queues[p] = c.queues[p][1:]
	if len(c.queues[p]) == 0 {
		delete(c.queues, p)
		delete(c.queuedAirtime, p)
		return
	}
	c.senders = append(c.senders, p)
	c.queuedAirtime[p] = max(0, c.queuedAirtime[p]-a)
}

func (c *channel) busyTime() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.busy
}
