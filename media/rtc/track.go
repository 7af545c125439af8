package rtc

import (
	"slices"
	"time"

	"outrider/mesh/identity"
)

// A kind says which of a sender's tracks a track is.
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
	voiceHistory = 64                     // audio packets remembered, to detect duplicates
	videoHistory = 512                    // video packets kept for retransmission, shared by all receivers
	lateWindow   = 2048                   // a packet further back than this means that the sender restarted its numbering
	maxVoices    = 500                    // audio packets per second and track; each is sent to all receivers
	maxMissing   = 128                    // missing packets tracked at one time
	maxAsks      = 4                      // retransmission requests per packet
	askTime      = 200 * time.Millisecond // between requests for one packet
	keyTime      = 500 * time.Millisecond // between key frame requests; a key frame costs every receiver bandwidth
)

// stillAfter is how long a track may pause before it counts as ended. A screen that does not change
// sends one frame a second.
var stillAfter = [kinds]time.Duration{voice: time.Second, low: 1500 * time.Millisecond, high: time.Second, screen: 3 * time.Second}

// A sender is a source of media: a participant on this or another node.
type sender struct {
	room   *room
	user   identity.UserID
	rights Rights
	number uint32       // identifies the sender on the bus
	local  *participant // set for a sender on this node
	far    *farNode     // set for a sender on another node
	tracks [kinds]*track
	gone   bool

	loudness
	announced announcement // as last announced to the other nodes
}

func (s *sender) newTrack(k kind) *track {
	t := &track{sender: s, kind: k}
	s.tracks[k] = t
	return t
}

// A packet is an RTP packet without the fields that change from hop to hop.
type packet struct {
	seq     uint16
	stamp   uint32
	marker  bool
	again   bool  // it is a retransmission
	level   uint8 // audio level in dB below the maximum: RFC 6464
	payload []byte
}

// A kept is an entry in a track's packet history.
type kept struct {
	index      int64
	stamp      uint32
	marker     bool
	hasPayload bool // the payload was stored, so the packet can be retransmitted
	payload    []byte
	repeated   time.Time // when it was last retransmitted to other nodes
}

// A missing is a lost packet whose retransmission is being requested.
type missing struct {
	index int64
	asks  int
	asked time.Time
}

// A track is one incoming stream of a sender.
type track struct {
	sender  *sender
	kind    kind
	section *section // nil for a track of another node
	rid     string
	takers  []*slot // slots (outgoing streams) that forward the track or wait for its key frame

	// Packets are identified by an index: an extended sequence number that does not wrap, and that
	// jumps ahead when the sender restarts its numbering.
	newest   int64
	runStart int64 // index of the first packet since the last restart
	history  []kept
	missing  []missing

	last           time.Time // arrival of the last packet with a payload
	live           bool      // video is currently being sent
	bytes, packets int       // in this second
	rate           int       // bit/s

	keyWanted bool
	keyAsked  time.Time

	wantedUntil time.Time // other nodes have requested the track until this time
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

// allowed reports whether the sender may send the track.
func (t *track) allowed() bool {
	r := t.sender.rights
	return !t.sender.gone && ![kinds]bool{voice: r.Mute, low: r.NoCamera, high: r.NoCamera, screen: r.NoScreen}[t.kind]
}

// take processes an incoming packet, and forwards it to the slots, nodes and endpoint that want it.
func (t *track) take(pkt packet, now time.Time) {
	r := t.sender.room
	t.packets++
	if !t.allowed() || t.kind == voice && (len(pkt.payload) == 0 || t.packets > maxVoices) {
		return
	}
	reader := t.reader()
	used := len(t.takers) > 0 || reader != nil || now.Before(t.wantedUntil)
	index, fresh := t.note(pkt, used && t.kind != voice, now)
	if !fresh {
		return
	}
	if reader != nil {
		reader.emitInOrder(t, index, pkt)
	}
	if len(pkt.payload) > 0 {
		t.last = now
		t.bytes += len(pkt.payload)
	}
	if t.kind == voice && !r.hear(t.sender, pkt.level, now) {
		return
	}
	if t.kind != voice && !t.live && t.sender.local != nil && len(pkt.payload) > 0 {
		t.live = true
		t.rate = max(t.rate, firstRate[t.kind])
		r.stale = true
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
	} else if index == t.runStart && t.kind != voice && len(t.takers) > 0 {
		t.keyWanted = true // slots hide the restart, so no receiver would request a key frame
	}
	if len(t.takers) > 0 {
		pkt.payload = r.round.addPacket(t, pkt)
		for _, sl := range t.takers {
			sl.forward(t, index, pkt, key, now)
		}
		r.dispatch(t)
	}
	if len(t.missing) > 0 && t.missing[len(t.missing)-1].asks == 0 {
		t.askMissing(now)
	}
}

// firstRate is the bit/s assumed for a track until it is measured.
var firstRate = [kinds]int{low: 100_000, high: 600_000, screen: 300_000}

// note assigns a packet its index and adds it to the history, with its payload if keepPayload
// is set. No index is reported as fresh twice, because SRTP must never encrypt two payloads
// under one sequence number.
func (t *track) note(pkt packet, keepPayload bool, now time.Time) (index int64, fresh bool) {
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
		t.runStart = index
		t.newest = index
		t.missing = nil
	}
	k := &t.history[index%size]
	if k.index == index {
		return 0, false
	}
	*k = kept{index: index, stamp: pkt.stamp, marker: pkt.marker, hasPayload: keepPayload, payload: k.payload[:0]}
	if keepPayload {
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

// find returns a packet from the history for retransmission, or nil.
func (t *track) find(index int64) *kept {
	if index <= 0 || t.history == nil {
		return nil
	}
	if k := &t.history[index%int64(len(t.history))]; k.index == index && k.hasPayload {
		return k
	}
	return nil
}

// askMissing asks the sender for the packets that were lost on the way to this node. Receivers'
// requests are served from the history and never passed on, so a loss is not requested once per
// receiver.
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

// askKey asks the sender for a key frame, now or as soon as the rate limit allows.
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

// tick does the track's periodic work. fullSecond is true once a second.
func (t *track) tick(now time.Time, fullSecond bool) {
	if fullSecond {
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
