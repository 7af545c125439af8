package rtc

import (
	"slices"
	"time"
)

// Limits of a round.
const (
	crowd      = 8                     // receivers of a track from which its packets are batched
	roundTime  = 15 * time.Millisecond // longest wait; the packets of three speakers arrive within 14 ms
	roundBytes = 8 << 10               // payload bytes at which a round is sent

	largeCrowd = 50 // receivers of an audio track from which a round holds two of its frames
	frameTime  = 20 * time.Millisecond
)

// A round is a batch of packets that a room sends together, grouped by receiver. Most of the
// cost of sending, in pion and in the kernel, is per receiver. A second packet in the same
// batch to the same receiver is therefore cheap.
type round struct {
	payloads []byte         // storage for the parcels' payloads
	to       []*participant // participants that have parcels queued
	voices   []*track       // one entry for each audio packet in the round
	open     []*track       // video tracks whose current frame is incomplete
	timer    *time.Timer
	waits    bool // the timer is running
}

// A parcel is a packet queued for one slot (a receiver's outgoing stream), with that slot's
// sequence number and timestamp.
type parcel struct {
	slot    *slot
	seq     uint16
	stamp   uint32
	marker  bool
	payload []byte
}

// addPacket records a track's packet, and returns a copy of its payload that is valid until the
// round is sent.
func (ro *round) addPacket(t *track, pkt packet) []byte {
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

// post queues a parcel for its receiver.
func (ro *round) post(pa parcel) {
	p := pa.slot.to
	if len(p.parcels) == 0 {
		ro.to = append(ro.to, p)
	}
	p.parcels = append(p.parcels, pa)
}

// complete reports whether the round is full or has nothing left to wait for, given the expected
// number of audio packets.
func (ro *round) complete(expected int) bool {
	return len(ro.payloads) >= roundBytes || len(ro.open) == 0 && (len(ro.voices) == 0 || len(ro.voices) >= expected)
}

// dispatch is called after a packet of t was added. It sends the round, or starts the timer to wait
// for more packets.
func (r *room) dispatch(t *track) {
	ro := &r.round
	expected := len(r.seated)
	limit := roundTime
	if t.kind == voice && len(t.takers) >= largeCrowd {
		expected, limit = 2*expected, limit+frameTime
	}
	switch {
	case !ro.waits && len(t.takers) < crowd || ro.complete(expected):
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
