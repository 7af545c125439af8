package haul

import (
	"encoding/binary"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/cla/datagram"
)

// What a packet holds.
const (
	hasAnswer = 1 << iota
	hasSegment
	asksAnswer
)

const (
	leastLosses = 2  // repeated packets, and one in
	lossyShare  = 66 // so many, make a link lossy

	trialEvery = 150 * time.Millisecond
	maxTrials  = 24 // in vain, before the lane is left alone for a minute
	rideWait   = 250 * time.Millisecond
)

// A lane is the state of the datagrams of both directions.
type lane struct {
	datagram.Lane
	seal    datagram.Seal
	offered bool // our HELLO is sent
	greeted bool

	number uint64 // of the last packet sent
	replay datagram.Window
	owed   time.Duration // when an answer is to go; 0 if none is

	proven  time.Duration // until when frames go by it
	barred  time.Duration // until when they do not
	trials  int
	trial   uint64 // number of the last
	trialAt time.Duration

	buf, sealed []byte
}

// consider begins to try the lane if the link loses packets. It is called for
// large frames only: a lane costs some packets to begin with.
func (l *Link) consider(now time.Duration) {
	link, ok := l.Link.(cla.Lossy)
	if !ok || now < l.lane.barred || l.lane.trials > 0 {
		return
	}
	if !l.lane.offered {
		if n := link.Losses(); n.Again < leastLosses || n.Again < n.Sent/lossyShare {
			return
		}
		l.offer(now)
	}
	l.lane.trials = maxTrials
	l.pump(now)
}

func (l *Link) offer(now time.Duration) {
	var port, index uint16
	if lane, err := l.lanes.Open(l.Link, l.hear); err == nil {
		l.lane.Lane = lane
		port, index = lane.Here()
	}
	if link, ok := l.Link.(cla.Lossy); ok {
		if mss := link.Losses().Segment; mss > 0 {
			l.out.size = min(max(mss-14, 256), maxSegment)
		}
	}
	l.lane.offered = true
	hello := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16([]byte{mark, kindHello}, port), index)
	l.post(now, append(hello, l.lane.seal.Offer()...))
}

func (l *Link) greeted(now time.Duration, port, index uint16, key []byte) {
	if l.lane.greeted || l.ctx.Err() != nil {
		return
	}
	if l.lane.greeted = true; !l.lane.offered {
		l.offer(now)
	}
	if l.lane.Lane != nil && port != 0 {
		l.lane.There(port, index)
		l.lane.seal.Accept(key)
	}
	l.pump(now)
}

// hear takes a datagram, and says whether it is the neighbour's newest.
func (l *Link) hear(sealed []byte) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, now := &l.lane, l.now()
	highest := n.replay.Highest
	number, content, ok := n.seal.Open(highest, sealed)
	if !ok || l.ended() || !n.replay.First(number) {
		return false
	}
	r := datagram.Reader{Rest: content}
	flags := r.Fixed(1)
	if flags&hasAnswer != 0 {
		to, next, later := datagram.Nearest(n.number, uint16(r.Fixed(2))), uint16(r.Fixed(2)), r.Num(1<<63-1)
		if !r.Bad && to <= n.number {
			if to == n.trial && n.trials > 0 {
				l.out.sample(max(now-n.trialAt, time.Microsecond))
			}
			l.out.answered(now, to, next, later)
			l.prove(now)
		}
	}
	seq := uint16(0)
	if flags&hasSegment != 0 {
		if seq = uint16(r.Fixed(2)); len(r.Rest) > maxSegment || l.in.full() {
			return false
		}
		l.in.take(seq, r.Rest)
		l.prove(now) // the neighbour sends it because it has our answers
	}
	if flags&asksAnswer != 0 || flags&hasSegment != 0 && number != highest+1 {
		// The answer to a few bytes rides with our next segment, if that goes soon.
		if n.owed = now; len(r.Rest) < 256 && l.out.ready() {
			n.owed += rideWait
		}
	}
	l.pump(now)
	l.wake()
	return number > highest
}

// ended says whether the link itself is over, as when its neighbour was revoked.
// No datagram keeps it alive.
func (l *Link) ended() bool {
	if link, ok := l.Link.(interface{ Done() <-chan struct{} }); ok {
		select {
		case <-link.Done():
			return true
		default:
		}
	}
	return l.err != nil || l.ctx.Err() != nil
}

func (l *Link) prove(now time.Duration) {
	if now >= l.lane.barred && l.lane.seal.Ready() {
		l.lane.proven, l.lane.trials = now+provenFor, 0
	}
}

// pump sends what is due, and sets the timer for the rest. l.mu is held.
func (l *Link) pump(now time.Duration) {
	n, next := &l.lane, never
	if !n.seal.Ready() || l.ctx.Err() != nil {
		return
	}
	if len(l.out.flying) > 0 && now >= l.out.progress+l.out.patience() {
		l.giveUp(now)
	}
	l.refill(l.out.size + 1)
	for next = l.out.due(); next <= now; next = l.out.due() {
		seq, data, ask := l.out.next(now, n.number+1)
		l.refill(l.out.size + 1)
		l.emit(seq, data, ask)
		l.wake()
	}
	if len(l.out.flying) > 0 {
		next = min(next, l.out.progress+l.out.patience())
	}
	if n.trials > 0 {
		if now >= n.trialAt+trialEvery {
			l.emit(0, nil, true)
			if n.trial, n.trialAt, n.trials = n.number, now, n.trials-1; n.trials == 0 {
				n.barred = now + time.Minute
			}
		}
		next = min(next, n.trialAt+trialEvery)
	}
	if n.owed != 0 && now >= n.owed {
		l.emit(0, nil, false)
	} else if n.owed != 0 {
		next = min(next, n.owed)
	}
	switch {
	case next == never:
	case l.timer == nil:
		l.timer = time.AfterFunc(next-now, func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.pump(l.now())
		})
	default:
		l.timer.Reset(next - now)
	}
}

// emit sends a packet. It has an answer if one is owed, or there is room anyway.
func (l *Link) emit(seq uint16, data []byte, ask bool) {
	n := &l.lane
	p := append(n.buf[:0], 0)
	if n.owed != 0 || data != nil && len(data) < l.out.size/2 {
		if p = l.in.appendAnswer(binary.BigEndian.AppendUint16(p, uint16(n.replay.Highest))); len(p)+len(data) <= l.out.size+8 {
			p[0], n.owed = hasAnswer, 0
		} else {
			p = p[:1]
		}
	}
	if data != nil {
		p = append(binary.BigEndian.AppendUint16(p, seq), data...)
		p[0] |= hasSegment
	}
	if ask {
		p[0] |= asksAnswer
	}
	n.number++
	n.buf, n.sealed = p, n.seal.Seal(n.sealed[:0], n.number, p)
	n.Send(n.sealed)
}
