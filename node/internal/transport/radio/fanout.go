package radio

import (
	"bytes"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"outrider/mesh/egress"
	"outrider/node/internal/base/sleep"
)

const (
	routedHeaderSize = 2  // markRouted, and the part of a fan-out that follows this copy, in 256ths
	maxFanoutQueue   = 64 // datagrams
	// fanoutLead is how much airtime of copies is put into the radio at once, whose queue is short.
	fanoutLead = 800 * time.Millisecond
	// longCopy is the airtime from which that queue may hold only one copy.
	longCopy = time.Second
	// slowFullFrame is the size of a full frame on a slow channel.
	slowFullFrame = 640
)

var errFanoutFull = errors.New("too many datagrams wait for their copies to be sent")

// A fanout is the Socket of a routed station. It turns a broadcast into one datagram for each member.
type fanout struct {
	socket Socket
	in     chan datagram // from the station that owns the socket; nil if this one does
	silent func() bool
	queue  chan []byte

	mu      sync.Mutex
	members []netip.Addr
	radio   radioQueue
}

// A radioQueue estimates how many copies still wait in the radio.
type radioQueue struct {
	rate  uint64        // of one path in bit/s
	least time.Duration // airtime of a small probe, which includes the time to key
	spent *rate.Limiter // in microseconds of airtime; the tokens that it lacks are the backlog
	yield time.Duration // how much longer the turns of other nodes can make that

	waiting  int           // frames whose copies have not begun
	heardAir time.Duration // airtime of the other nodes' copies, decaying over loadWindow
	heardAt  time.Time
}

// maxCharge is the most airtime that a radioQueue counts at once.
const maxCharge = time.Minute

func newRadioQueue() radioQueue {
	return radioQueue{spent: rate.NewLimiter(1e6, int(maxCharge.Microseconds()))}
}

// backlog is how long the radio needs for the copies so far.
func (q *radioQueue) backlog(now time.Time) time.Duration {
	return maxCharge - time.Duration(math.Round(q.spent.TokensAt(now)))*time.Microsecond
}

func (q *radioQueue) charge(air time.Duration, now time.Time) {
	q.spent.ReserveN(now, int(min(air, maxCharge).Microseconds()))
}

// airtime is somewhat less than the estimate, so that a higher rate can show. A long copy gets
// somewhat more, because the next would be dropped behind it.
func (q *radioQueue) airtime(size int) time.Duration {
	air := max(airtime(size, q.rate), q.least)
	if air < longCopy {
		return air * 4 / 5
	}
	return air * 11 / 10
}

// wait returns how long until there is room for a copy.
func (q *radioQueue) wait(size int, now time.Time) time.Duration {
	return q.backlog(now) - max(fanoutLead-q.airtime(size), 0)
}

// sent counts a copy. Each of the other nodes may take a turn before it.
func (q *radioQueue) sent(size, others int, now time.Time) {
	air := q.airtime(size)
	if q.airtime(slowFullFrame) >= longCopy {
		q.charge(air+q.expectedTurns(others, now), now)
		q.yield = 0
		return
	}
	q.charge(air, now)
	q.yield = time.Duration(others) * min(q.backlog(now), max(air, fanoutLead))
}

// expectedTurns is how long a copy is likely to wait for those of other nodes, where full copies are long.
// There the radio drops the next copy before this node has heard that another is sending, so the wait
// follows from the load that was heard earlier. That is only a part of the real one, since frames are lost.
// Each frame that waits here cuts the result to a quarter: it may be a FLASH, which cannot overtake.
func (q *radioQueue) expectedTurns(others int, now time.Time) time.Duration {
	const turnsAtFullLoad, mostTurns = 3, 2
	q.decay(others, now)
	load := q.heardAir.Seconds() / q.loadWindow(others).Seconds()
	turns := min(load*turnsAtFullLoad, mostTurns, float64(others))
	return time.Duration(turns*float64(q.airtime(slowFullFrame))) >> (2 * q.waiting)
}

// loadWindow is the time of four full frames with their copies.
func (q *radioQueue) loadWindow(copies int) time.Duration {
	return 4 * time.Duration(max(copies, 1)) * q.airtime(slowFullFrame)
}

func (q *radioQueue) decay(copies int, now time.Time) {
	windows := now.Sub(q.heardAt).Seconds() / q.loadWindow(copies).Seconds()
	q.heardAir = time.Duration(float64(q.heardAir) * math.Exp(-windows))
	q.heardAt = now
}

// heard counts the copies of another node's frame, which have kept this node's waiting.
func (q *radioQueue) heard(size, copies int, now time.Time) {
	q.decay(copies, now)
	q.heardAir = min(q.heardAir+time.Duration(copies)*q.airtime(size), q.loadWindow(copies))
	if q.backlog(now) > 0 {
		delay := min(time.Duration(copies)*q.airtime(size), q.yield)
		q.charge(delay, now)
		q.yield -= delay
	}
}

func (f *fanout) set(members []netip.Addr, bps uint64, least time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.members = members
	f.radio.rate, f.radio.least = bps, least
}

// heard takes the size of a member's frame.
func (f *fanout) heard(size int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.radio.heard(size, len(f.members), time.Now())
}

func (f *fanout) Send(b []byte, to netip.AddrPort) error {
	if to != group {
		return f.socket.Send(wrap(b, 0), to)
	}
	select {
	case f.queue <- bytes.Clone(b):
		return nil
	default:
		return errFanoutFull
	}
}

func wrap(b []byte, following uint8) []byte { return append([]byte{markRouted, following}, b...) }

// unwrap returns the frame or probe in a routed datagram.
func unwrap(b []byte) (inner []byte, following uint8, ok bool) {
	if len(b) <= routedHeaderSize || b[0] != markRouted {
		return nil, 0, false
	}
	return b[routedHeaderSize:], b[1], true
}

// run sends the copies until ctx ends. A full radio drops the last ones, so the first member changes
// after each pause. Within a burst it stays, which keeps the gaps between a member's frames even.
func (f *fanout) run(ctx context.Context) {
	first := 0
	for {
		var b []byte
		select {
		case b = <-f.queue:
		case <-ctx.Done():
			return
		}
		f.mu.Lock()
		members := f.members
		if f.radio.backlog(time.Now()) == 0 {
			first = rand.IntN(maxHosts)
		}
		f.mu.Unlock()
		for i := range members {
			if !f.awaitRoom(ctx, len(b)) {
				return
			}
			f.sendCopy(wrap(b, uint8(256*(len(members)-1-i)/len(members))), members[(first+i)%len(members)])
		}
	}
}

// awaitRoom reports false if ctx has ended.
func (f *fanout) awaitRoom(ctx context.Context, size int) bool {
	for {
		f.mu.Lock()
		wait := f.radio.wait(size, time.Now())
		f.mu.Unlock()
		if wait <= 0 {
			return true
		}
		if !sleep.For(ctx, wait) {
			return false
		}
	}
}

func (f *fanout) sendCopy(b []byte, to netip.Addr) {
	if f.silent() || !egress.Allowed(to) || f.socket.Send(b, netip.AddrPortFrom(to, Port)) != nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.radio.waiting = len(f.queue)
	f.radio.sent(len(b), len(f.members), time.Now())
}

// pass hands over a datagram that the owner of the socket has read.
func (f *fanout) pass(d datagram) {
	select {
	case f.in <- d:
	default:
	}
}

// Recv returns datagrams as they arrive, with their routed header.
func (f *fanout) Recv(ctx context.Context) ([]byte, netip.AddrPort, time.Time, error) {
	if f.in == nil {
		return f.socket.Recv(ctx)
	}
	select {
	case d := <-f.in:
		return d.data, d.from, d.at, nil
	case <-ctx.Done():
		return nil, netip.AddrPort{}, time.Time{}, ctx.Err()
	}
}

func (f *fanout) Close() error {
	if f.in == nil {
		return f.socket.Close()
	}
	return nil
}
