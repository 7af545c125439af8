package haul

import (
	"encoding/binary"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/cla/datagram"
)

// Flags in the first byte of a datagram.
const (
	hasAck     = 1 << iota // it carries an acknowledgement
	hasSegment             // it carries a segment of the frame stream
	asksAck                // it requests an acknowledgement
)

const (
	// A link is lossy if it has retransmitted at least leastLosses packets, and at least one in
	// lossyShare.
	leastLosses = 2
	lossyShare  = 66

	trialEvery = 150 * time.Millisecond // interval between probes, which test whether datagrams get through
	maxTrials  = 24                     // unanswered probes before the lane is suspended for a minute
	ackDelay   = 250 * time.Millisecond // how long an acknowledgement waits for a segment to share its packet
)

// A lane is the state of a Link's UDP path, in both directions. Times count from Link.start.
type lane struct {
	datagram.Lane
	seal    datagram.Seal
	offered bool // this side has sent its HELLO
	greeted bool // the neighbour's HELLO has arrived

	number uint64 // of the last packet sent
	replay datagram.Window
	ackDue time.Duration // when an acknowledgement is due; 0 if none is

	workingUntil   time.Duration // frames use the lane until this time
	suspendedUntil time.Duration // the lane is suspended until this time
	trials         int           // probes left to send
	trial          uint64        // packet number of the last probe
	trialAt        time.Duration // when the last probe was sent

	buf, sealed []byte
}

// probeIfLossy starts probing the lane if the underlying link loses packets. It is called only
// for large frames, because setting up a lane costs some packets.
func (l *Link) probeIfLossy(now time.Duration) {
	link, ok := l.Link.(cla.Lossy)
	if !ok || now < l.lane.suspendedUntil || l.lane.trials > 0 {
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

// offer opens the lane, and sends a HELLO control frame with the lane's port, index and key.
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
	hello := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16([]byte{controlMark, kindHello}, port), index)
	l.post(now, append(hello, l.lane.seal.Offer()...))
}

// receivedHello handles the neighbour's HELLO.
func (l *Link) receivedHello(now time.Duration, port, index uint16, key []byte) {
	if l.lane.greeted || l.ctx.Err() != nil {
		return
	}
	l.lane.greeted = true
	if !l.lane.offered {
		l.offer(now)
	}
	if l.lane.Lane != nil && port != 0 {
		l.lane.There(port, index)
		l.lane.seal.Accept(key)
	}
	l.pump(now)
}

// hear processes a datagram, and reports whether it is authentic and the newest so far.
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
	if flags&hasAck != 0 {
		to := datagram.Nearest(n.number, uint16(r.Fixed(2)))
		next := uint16(r.Fixed(2))
		selective := r.Num(1<<63 - 1)
		if !r.Bad && to <= n.number {
			if to == n.trial && n.trials > 0 {
				l.out.sample(max(now-n.trialAt, time.Microsecond))
			}
			l.out.acknowledged(now, to, next, selective)
			l.markWorking(now)
		}
	}
	seq := uint16(0)
	if flags&hasSegment != 0 {
		seq = uint16(r.Fixed(2))
		if len(r.Rest) > maxSegment || l.in.full() {
			return false
		}
		l.in.take(seq, r.Rest)
		l.markWorking(now) // the neighbour sends segments only once it receives our acknowledgements
	}
	if flags&asksAck != 0 || flags&hasSegment != 0 && number != highest+1 {
		// For a small segment, delay the acknowledgement so that it can share a packet with our
		// next segment.
		n.ackDue = now
		if len(r.Rest) < 256 && l.out.ready() {
			n.ackDue += ackDelay
		}
	}
	l.pump(now)
	l.wake()
	return number > highest
}

// ended reports whether the underlying link has ended, for example because the neighbour was
// revoked. Datagrams must not keep it alive.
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

// markWorking records that datagrams get through, unless the lane is suspended.
func (l *Link) markWorking(now time.Duration) {
	if now >= l.lane.suspendedUntil && l.lane.seal.Ready() {
		l.lane.workingUntil, l.lane.trials = now+provenFor, 0
	}
}

// pump sends the segments, probes and acknowledgements that are due, and sets the timer for the
// next one. The caller holds l.mu.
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
			n.trial, n.trialAt = n.number, now
			n.trials--
			if n.trials == 0 {
				n.suspendedUntil = now + time.Minute
			}
		}
		next = min(next, n.trialAt+trialEvery)
	}
	if n.ackDue != 0 && now >= n.ackDue {
		l.emit(0, nil, false)
	} else if n.ackDue != 0 {
		next = min(next, n.ackDue)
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

// emit sends one datagram. It includes an acknowledgement if one is due or the segment is
// small, provided that it fits.
func (l *Link) emit(seq uint16, data []byte, ask bool) {
	n := &l.lane
	p := append(n.buf[:0], 0)
	if n.ackDue != 0 || data != nil && len(data) < l.out.size/2 {
		p = l.in.appendAck(binary.BigEndian.AppendUint16(p, uint16(n.replay.Highest)))
		if len(p)+len(data) <= l.out.size+8 {
			p[0], n.ackDue = hasAck, 0
		} else {
			p = p[:1]
		}
	}
	if data != nil {
		p = append(binary.BigEndian.AppendUint16(p, seq), data...)
		p[0] |= hasSegment
	}
	if ask {
		p[0] |= asksAck
	}
	n.number++
	n.buf, n.sealed = p, n.seal.Seal(n.sealed[:0], n.number, p)
	n.Send(n.sealed)
}
