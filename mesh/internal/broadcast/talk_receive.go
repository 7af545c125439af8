package broadcast

import (
	"bytes"
	"encoding/binary"
	"time"

	"outrider/mesh/airtime"
)

const (
	streamWindow = 64                     // pieces that wait behind a gap, and that one request can name
	gapTimeout   = 4 * time.Second        // after which a missing piece is skipped
	requestShare = airtime.SpeechRequests // per cent of the channel for the requests of all listeners
	maxAcks      = 64
)

// A stream is a neighbour's talk, as this node receives it.
type stream struct {
	begun    bool
	next     uint16 // the piece to deliver next
	end      uint16 // follows the newest piece that is known to exist
	held     map[uint16]piece
	message  []byte // the pieces so far of a message; nil if its start is missing
	gapSince Time
	askAt    Time // when to ask for the missing pieces

	state      []byte
	version    uint16 // of state
	stated     uint16 // the version that the neighbour last stated
	stateAskAt Time
	stateAsks  int

	spoke  Time // when speech last came
	copies copyWatch
}

func newStream() stream { return stream{askAt: never, stateAskAt: never, spoke: -never} }

// ahead returns how many pieces lie between the next one and seq. It is negative for an old piece.
func (s *stream) ahead(seq uint16) int { return int(int16(seq - s.next)) }

// asksFor reports whether a MISSING record names a piece.
func (r *record) asksFor(seq uint16) bool {
	i := int(seq - r.seq)
	return i < 8*len(r.data) && r.data[i/8]>>(i%8)&1 != 0
}

// receiveTalk handles the records of talk in a confirmed neighbour's frame.
func (e *Engine) receiveTalk(now Time, n *neighbour, records []record) {
	s := &n.stream
	var head *record
	digest, end := false, s.end
	for i := range records {
		switch r := &records[i]; {
		case r.kind == kindDigest:
			digest = true
		case r.kind == kindCalls:
			e.onCalls(now, n, r.size)
		case e.cfg.Listener == nil:
		case r.kind == kindHead:
			head = r
		case r.kind == kindTalk:
			e.onPiece(now, n, r)
		case r.kind == kindMissing && r.to == e.cfg.Self:
			e.onMissing(now, r)
		case r.kind == kindMissing:
			e.overhearRequest(now, r)
		case r.kind == kindDirect && r.to == e.cfg.Self:
			e.onDirect(now, n, r)
		case r.kind == kindGot && r.to == e.cfg.Self:
			e.talk.acknowledged(n.name, r.seq)
		}
	}
	switch {
	case head != nil:
		e.onHead(now, n, head, end)
	case digest:
		e.endStream(n)
	}
	if s.spoke == now {
		e.yieldToLive(now)
	}
}

func (e *Engine) onPiece(now Time, n *neighbour, r *record) {
	s := &n.stream
	if !s.begun {
		s.begun, s.next, s.end = true, r.seq, r.seq
	}
	e.pauseFiles(now, r.marks)
	if s.ahead(r.seq) < 0 {
		return
	}
	e.deliverPieces(now, n, r.seq-streamWindow+1)
	if s.held == nil {
		s.held = map[uint16]piece{}
	}
	s.held[r.seq] = piece{marks: r.marks, data: bytes.Clone(r.data)}
	if r.marks&markSpeech != 0 {
		s.spoke = now
	}
	if r.marks&(markSpeech|markLast) == markSpeech|markLast {
		e.watchCopies(now, n, r.data)
	}
}

// onHead learns where a neighbour's stream ends, delivers what is complete, and plans requests
// for the rest. The stream was known to end at known before this frame.
func (e *Engine) onHead(now Time, n *neighbour, r *record, known uint16) {
	s := &n.stream
	if !s.begun {
		s.begun, s.next, s.end = true, r.seq, r.seq
	}
	if int16(r.seq-s.end) < 0 {
		return // the frame was overtaken
	}
	s.end, s.stated = r.seq, r.version
	oldest := s.end - uint16(min(r.size, streamWindow))
	if len(e.talk.state) == 0 || e.bypassed(now, n) {
		oldest = s.end
	}
	e.deliverPieces(now, n, oldest)
	if s.next != s.end && (s.askAt == never || s.lacksFrom(known)) {
		if s.askAt == never {
			s.gapSince = now
		}
		s.askAt = min(s.askAt, now+e.within(e.requestWindow()))
	}
	if s.next == s.end && s.version != s.stated && s.stateAskAt == never {
		s.stateAskAt = now + e.within(e.timingWithin(time.Second/4).window)
	}
}

// lacksFrom reports whether a piece from seq on is missing.
func (s *stream) lacksFrom(seq uint16) bool {
	for i := max(s.ahead(seq), 0); i < s.ahead(s.end); i++ {
		if _, held := s.held[s.next+uint16(i)]; !held {
			return true
		}
	}
	return false
}

// deliverPieces passes on the pieces that are next in order. Missing ones before oldest are skipped.
func (e *Engine) deliverPieces(now Time, n *neighbour, oldest uint16) {
	s := &n.stream
	for {
		p, held := s.held[s.next]
		switch {
		case held:
			delete(s.held, s.next)
			e.assemble(n, p)
			s.next++
		case s.ahead(oldest) > 0 && len(s.held) == 0:
			s.message, s.next = nil, oldest
		case s.ahead(oldest) > 0:
			s.message = nil
			s.next++
		default:
			if s.ahead(s.end) <= 0 {
				s.end, s.askAt = s.next, never
			}
			return
		}
		s.gapSince = now
	}
}

func (e *Engine) assemble(n *neighbour, p piece) {
	s := &n.stream
	switch {
	case p.marks&markFirst != 0:
		s.message = p.data
	case s.message == nil || len(s.message)+len(p.data) > MaxTalk+2:
		s.message = nil
		return
	default:
		s.message = append(s.message, p.data...)
	}
	if p.marks&markLast == 0 {
		return
	}
	message := s.message
	s.message = nil
	switch {
	case p.marks&markState == 0:
		e.cfg.Listener.Message(n.name, message)
	case len(message) >= 2:
		s.version = binary.BigEndian.Uint16(message)
		s.stateAskAt, s.stateAsks = never, 0
		e.setState(n, message[2:])
	}
}

func (e *Engine) setState(n *neighbour, state []byte) {
	if !bytes.Equal(state, n.stream.state) {
		n.stream.state = state
		e.cfg.Listener.State(n.name, state)
	}
}

// endStream forgets a neighbour's state and the pieces that wait. Its stream goes on where it was.
func (e *Engine) endStream(n *neighbour) {
	e.setState(n, nil)
	s := newStream()
	s.begun, s.next, s.end = n.stream.begun, n.stream.end, n.stream.end
	n.stream = s
}

func (e *Engine) onDirect(now Time, n *neighbour, r *record) {
	t := &e.talk
	if len(t.acks) == 0 {
		t.ackDue = now + e.timingWithin(time.Second).window
	}
	if len(t.acks) < maxAcks {
		t.acks = append(t.acks, record{kind: kindGot, to: n.name, seq: r.seq})
	}
	e.cfg.Listener.Message(n.name, bytes.Clone(r.data))
}

// requestWindow spreads the requests for a piece over the neighbours that are likely to lack it.
func (e *Engine) requestWindow() time.Duration {
	return e.timingWithin(0).slot * time.Duration(100+min(2*len(e.near.all)*e.meter.speechLossPercent(), 500)) / 100
}

// requestTimeout is how long a repair may take.
func (e *Engine) requestTimeout() time.Duration {
	return e.planSpeech().air + 3*e.timingWithin(time.Second/2).slot + e.within(e.requestWindow())
}

func (e *Engine) requestCost() time.Duration {
	return e.meter.air(2*headerSize) * time.Duration(len(e.near.all)) * 100 / requestShare
}

// requestsDue is when a request needs a frame. Echoes for a speaker count as requests, because the
// pacing would delay them just when the channel is full.
func (e *Engine) requestsDue() Time {
	at := never
	for _, n := range e.near.all {
		at = min(at, n.stream.askAt, n.stream.stateAskAt)
	}
	for _, x := range e.echoes {
		if n := e.near.get(x.to); n != nil && x.due < n.stream.spoke+staleAfter {
			at = min(at, x.due)
		}
	}
	return max(at, e.talk.requests.Ready(6*e.requestCost()))
}

// fillRequests adds the echoes, and asks for missing pieces and states.
func (e *Engine) fillRequests(now Time, b *builder) {
	before := len(b.buf)
	e.fillEchoes(now, b)
	for _, n := range e.near.all {
		s := &n.stream
		if min(s.askAt, s.stateAskAt) > now {
			continue
		}
		r := record{kind: kindMissing, to: n.name, seq: s.next, data: s.missing()}
		if s.stateAskAt <= now {
			r.marks = markState
		}
		if b.add(r) {
			e.awaitRepair(now, s, &r)
		}
	}
	if len(b.buf) > before {
		e.talk.requests.Charge(now, e.requestCost())
	}
}

// missing returns a bit for each missing piece, from the next one on.
func (s *stream) missing() []byte {
	bits := make([]byte, (s.ahead(s.end)+7)/8)
	for i := range s.ahead(s.end) {
		if _, held := s.held[s.next+uint16(i)]; !held {
			bits[i/8] |= 1 << (i % 8)
		}
	}
	return bits
}

// overhearRequest saves this node's request if a neighbour's covers it.
func (e *Engine) overhearRequest(now Time, r *record) {
	if n := e.near.get(r.to); n != nil {
		e.awaitRepair(now, &n.stream, r)
	}
}

// awaitRepair postpones the requests that a MISSING record makes needless.
func (e *Engine) awaitRepair(now Time, s *stream, r *record) {
	covered := s.askAt != never
	for i := range s.ahead(s.end) {
		_, held := s.held[s.next+uint16(i)]
		covered = covered && (held || r.asksFor(s.next+uint16(i)))
	}
	if covered {
		s.askAt = now + e.requestTimeout()
	}
	if r.marks&markState != 0 && s.stateAskAt != never {
		t := e.timingWithin(time.Second / 4) // the queues of a crowd that joins at once are soon gone
		s.stateAskAt = now + (t.rtt+2*t.window)<<min(s.stateAsks/2, 6)
		s.stateAsks++
	}
}

// tidyTalk drops late messages and gives up on old gaps. It returns when the next gap expires.
func (e *Engine) tidyTalk(now Time) Time {
	e.talk.expire(now)
	next := never
	for _, n := range e.near.all {
		s := &n.stream
		if s.askAt != never && now >= s.gapSince+gapTimeout {
			e.deliverPieces(now, n, s.end)
		}
		if s.askAt != never {
			next = min(next, s.gapSince+gapTimeout)
		}
	}
	return next
}
