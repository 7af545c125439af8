package rtc

import (
	"slices"
	"time"

	"outrider/mesh/identity"
)

// A kind is which of a sender's tracks one is.
type kind uint8

const (
	voice kind = iota
	low        // the camera's lower layer, or its only one
	high
	screen
	kinds
)

// Limits of a track.
const (
	voiceHistory = 64   // packets that are known again
	videoHistory = 512  // packets that can be repeated, for all receivers together
	lateWindow   = 2048 // packets further back than this are no late ones: the sender counts anew
	maxVoices    = 500  // packets of one voice in a second; each is sent to all
	maxMissing   = 128  // packets that are asked for at one time
	maxAsks      = 4    // for one of them
	askTime      = 200 * time.Millisecond
	keyTime      = 500 * time.Millisecond // between requests for a key frame, which costs every receiver
)

// stillAfter is how long a track may pause before it counts as ended. A screen
// that does not change sends a frame a second.
var stillAfter = [kinds]time.Duration{voice: time.Second, low: 1500 * time.Millisecond, high: time.Second, screen: 3 * time.Second}

// A sender is a participant, of this node or another, as a source of media.
type sender struct {
	room   *room
	user   identity.UserID
	rights Rights
	number uint32       // on the bus
	local  *participant // or
	far    *farNode
	tracks [kinds]*track
	gone   bool

	loudness
	told announcement // what the other nodes know of it
}

func (s *sender) newTrack(k kind) *track {
	t := &track{sender: s, kind: k}
	s.tracks[k] = t
	return t
}

// A packet is RTP without what differs from hop to hop.
type packet struct {
	seq     uint16
	stamp   uint32
	marker  bool
	again   bool  // it came as a repair
	level   uint8 // of a voice, in dB under the loudest: RFC 6464
	payload []byte
}

// kept is a packet in a track's history.
type kept struct {
	index    int64
	stamp    uint32
	marker   bool
	whole    bool // the payload was kept too
	payload  []byte
	repeated time.Time // to other nodes
}

// missing is a packet that a track waits for.
type missing struct {
	index int64
	asks  int
	asked time.Time
}

// A track is one stream of a sender.
type track struct {
	sender  *sender
	kind    kind
	section *section // nil for another node's
	rid     string
	takers  []*slot

	// Packets are told by an index that does not wrap, and leaps when the
	// sender begins to count anew.
	newest  int64
	run     int64 // the index at which it last did
	history []kept
	missing []missing

	last           time.Time // of the last packet with a payload
	live           bool
	bytes, packets int // in this second
	rate           int // bit/s

	keyWanted bool
	keyAsked  time.Time

	wantedUntil time.Time // by other nodes
	reception
}

func (t *track) codec() codec {
	switch {
	case t.section != nil:
		return t.section.format.codec
	case t.kind == voice:
		return opus
	}
	return vp8
}

// allowed tells whether the sender may send the track.
func (t *track) allowed() bool {
	r := t.sender.rights
	return !t.sender.gone && ![kinds]bool{voice: r.Mute, low: r.NoCamera, high: r.NoCamera, screen: r.NoScreen}[t.kind]
}

// take forwards a packet to all that want it.
func (t *track) take(pkt packet, now time.Time) {
	r := t.sender.room
	if t.packets++; !t.allowed() || t.kind == voice && (len(pkt.payload) == 0 || t.packets > maxVoices) {
		return
	}
	reader := t.reader()
	used := len(t.takers) > 0 || reader != nil || now.Before(t.wantedUntil)
	index, fresh := t.note(pkt, used && t.kind != voice, now)
	if !fresh {
		return
	}
	if reader != nil {
		reader.pass(t, index, pkt)
	}
	if len(pkt.payload) > 0 {
		t.last = now
		t.bytes += len(pkt.payload)
	}
	if t.kind == voice && !r.hear(t.sender, pkt.level, now) {
		return
	}
	if t.kind != voice && !t.live && t.sender.local != nil && len(pkt.payload) > 0 {
		t.live, t.rate, r.stale = true, max(t.rate, firstRate[t.kind]), true
	}
	if r.s.cfg.Tap != nil && len(pkt.payload) > 0 {
		r.s.cfg.Tap(pkt.payload)
	}
	if t.sender.local != nil && (t.kind == voice || now.Before(t.wantedUntil)) {
		r.span.send(t, pkt)
	}
	key := t.kind != voice && beginsKey(t.codec(), pkt.payload)
	if key {
		t.keyWanted = false
	} else if index == t.run && t.kind != voice && len(t.takers) > 0 {
		t.keyWanted = true // slots hide the leap, so no receiver would ask
	}
	if len(t.takers) > 0 {
		pkt.payload = r.round.take(t, pkt)
		for _, sl := range t.takers {
			sl.forward(t, index, pkt, key, now)
		}
		r.dispatch(t)
	}
	if len(t.missing) > 0 && t.missing[len(t.missing)-1].asks == 0 {
		t.askMissing(now)
	}
}

// firstRate is what a track is taken to need until it is measured.
var firstRate = [kinds]int{low: 100_000, high: 600_000, screen: 300_000}

// note gives a packet its index and enters it into the history. No index is
// fresh twice: SRTP must never seal two payloads under one number.
func (t *track) note(pkt packet, keep bool, now time.Time) (index int64, fresh bool) {
	first := t.history == nil
	if first {
		t.history = make([]kept, voiceHistory+boolInt(t.kind != voice)*(videoHistory-voiceHistory))
	}
	size := int64(len(t.history))
	step := int64(int16(pkt.seq - uint16(t.newest)))
	index = t.newest + step
	switch {
	case !first && step > -size && step < size:
	case !first && (pkt.again || step < 0 && step > -lateWindow && now.Sub(t.last) < time.Second):
		return 0, false // too late
	default:
		index = (t.newest>>16+2)<<16 | int64(pkt.seq)
		t.run, t.newest, t.missing = index, index, nil
	}
	k := &t.history[index%size]
	if k.index == index {
		return 0, false
	}
	*k = kept{index: index, stamp: pkt.stamp, marker: pkt.marker, whole: keep, payload: k.payload[:0]}
	if keep {
		k.payload = append(k.payload, pkt.payload...)
		for i := max(t.newest+1, index-maxMissing); i < index; i++ {
			t.missing = append(t.missing, missing{index: i})
		}
		t.missing = t.missing[max(0, len(t.missing)-maxMissing):]
	} else {
		k.payload = nil
	}
	if index < t.newest {
		t.missing = slices.DeleteFunc(t.missing, func(m missing) bool { return m.index == index })
	}
	t.newest = max(t.newest, index)
	return index, true
}

// find looks a packet up for a repair.
func (t *track) find(index int64) *kept {
	if index <= 0 || t.history == nil {
		return nil
	}
	if k := &t.history[index%int64(len(t.history))]; k.index == index && k.whole {
		return k
	}
	return nil
}

// askMissing asks the sender for what was lost on the way here. Receivers'
// requests never go further than the history, so one loss is one request.
func (t *track) askMissing(now time.Time) {
	var seqs []uint16
	t.missing = slices.DeleteFunc(t.missing, func(m missing) bool { return m.asks == maxAsks })
	for i := range t.missing {
		if m := &t.missing[i]; now.Sub(m.asked) >= askTime {
			m.asks, m.asked = m.asks+1, now
			seqs = append(seqs, uint16(m.index))
		}
	}
	if len(seqs) == 0 {
		return
	}
	if p := t.sender.local; p != nil {
		p.askAgain(t, seqs)
	} else {
		t.sender.room.span.ask(t, request{seqs: seqs})
	}
}

// askKey asks the sender for a key frame, now or as soon as it may.
func (t *track) askKey(now time.Time) {
	t.keyWanted = true
	if now.Sub(t.keyAsked) < keyTime+time.Duration(len(t.takers))*3*time.Millisecond {
		return
	}
	t.keyWanted, t.keyAsked = false, now
	if p := t.sender.local; p != nil {
		p.askKey(t)
	} else {
		t.sender.room.span.ask(t, request{key: true})
	}
}

func (t *track) tick(now time.Time, second bool) {
	if second {
		if t.sender.local != nil && t.bytes > 0 {
			t.rate = (t.rate + 8*(t.bytes+overhead*t.packets)) / 2
		}
		t.bytes, t.packets = 0, 0
	}
	if t.kind == voice {
		return
	}
	if t.live && t.sender.local != nil && now.Sub(t.last) > stillAfter[t.kind] {
		t.live, t.sender.room.stale = false, true
	}
	if t.keyWanted || slices.ContainsFunc(t.takers, func(sl *slot) bool { return sl.next == t }) {
		t.askKey(now)
	}
	t.askMissing(now)
}
