package rtc

import (
	"slices"
	"time"
)

// Limits of a round.
const (
	crowd      = 8                     // receivers of a track, from which on its packets wait for others
	roundTime  = 15 * time.Millisecond // the packets of three voices lie within 14 ms
	roundBytes = 8 << 10               // of payloads

	largeCrowd = 50 // receivers of a voice, from which on a round holds two of its frames
	frameTime  = 20 * time.Millisecond
)

// A round is the packets that leave a room together, receiver by receiver. Most of what a
// packet costs, in the library and in the kernel, is the way to its receiver: the second
// that takes it at once is cheap.
type round struct {
	payloads []byte
	to       []*participant // who has parcels
	voices   []*track       // that have a packet in it
	open     []*track       // of video, whose frame lacks its last packet
	timer    *time.Timer
	waits    bool
}

// A parcel is a packet of a round, as one slot numbers it.
type parcel struct {
	slot    *slot
	seq     uint16
	stamp   uint32
	marker  bool
	payload []byte
}

// take notes a packet of a track, and returns a payload that lasts as long as the round.
func (ro *round) take(t *track, pkt packet) []byte {
	switch {
	case t.kind == voice:
		ro.voices = append(ro.voices, t)
	case pkt.marker:
		ro.open = slices.DeleteFunc(ro.open, func(o *track) bool { return o == t })
	case len(pkt.payload) > 0 && !slices.Contains(ro.open, t):
		ro.open = append(ro.open, t)
	}
	at := len(ro.payloads)
	ro.payloads = append(ro.payloads, pkt.payload...)
	return ro.payloads[at:]
}

func (ro *round) post(pa parcel) {
	p := pa.slot.to
	if len(p.parcels) == 0 {
		ro.to = append(ro.to, p)
	}
	p.parcels = append(p.parcels, pa)
}

// whole tells that nothing more is to be waited for, if so many audio packets are expected.
func (ro *round) whole(expected int) bool {
	return len(ro.payloads) >= roundBytes || len(ro.open) == 0 && (len(ro.voices) == 0 || len(ro.voices) >= expected)
}

// dispatch sends the round after a packet of t, or lets it wait for the rest.
func (r *room) dispatch(t *track) {
	ro, expected, limit := &r.round, len(r.seated), roundTime
	if t.kind == voice && len(t.takers) >= largeCrowd {
		expected, limit = 2*expected, limit+frameTime
	}
	switch {
	case !ro.waits && len(t.takers) < crowd || ro.whole(expected):
		r.sendRound()
	case ro.timer == nil:
		ro.waits, ro.timer = true, time.AfterFunc(limit, func() {
			r.mu.Lock()
			defer r.unlock()
			r.sendRound()
		})
	case !ro.waits:
		ro.waits = true
		ro.timer.Reset(limit)
	}
}

func (r *room) sendRound() {
	ro := &r.round
	if ro.waits {
		ro.timer.Stop()
	}
	for _, p := range ro.to {
		for _, pa := range p.parcels {
			pa.slot.deliver(pa)
		}
		clear(p.parcels)
		p.parcels = p.parcels[:0]
	}
	clear(ro.to)
	clear(ro.voices)
	clear(ro.open)
	*ro = round{payloads: ro.payloads[:0], to: ro.to[:0], voices: ro.voices[:0], open: ro.open[:0], timer: ro.timer}
}
