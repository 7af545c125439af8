package rtc

import (
	"time"

	"github.com/pion/webrtc/v4"
)

// frameTS is 20 ms at Opus' clock rate: RFC 7587, section 4.1.
const frameTS = 960

// A slot is one outgoing RTP stream to one receiver. It switches between tracks, and renumbers
// their packets so that a switch leaves no gap.
type slot struct {
	to    *participant
	video bool
	out   *webrtc.TrackLocalStaticRTP
	ssrc  uint32

	from *track // the track that it forwards
	next *track // the track that it switches to at that track's next key frame

	renumbering
	packets, bytes uint32 // totals for sender reports
	asked          int64  // the newest packet index that the receiver has requested again
	loss           uint8  // from the receiver's last report, in 256ths
}

// renumbering maps a track's sequence numbers and timestamps to a slot's.
type renumbering struct {
	offsetsFor *track // the track to which the offsets apply
	first      int64  // the packet index from which they apply
	seq        uint16 // offsets added to the track's numbers
	stamp      uint32

	lastSeq uint16
	lastTS  uint32
	lastAt  time.Time
}

func (sl *slot) clock() time.Duration {
	if sl.video {
		return 90000
	}
	return 48000
}

// since returns the time since the last packet, in RTP timestamp units.
func (sl *slot) since(now time.Time) uint32 {
	return uint32(now.Sub(sl.lastAt).Milliseconds() * int64(sl.clock()) / 1000)
}

// renumber returns the slot's sequence number and timestamp for a packet. After a switch of tracks,
// or a restart of the track's numbering, it continues from the last packet sent. For a packet from
// before that change, ok is false.
func (sl *slot) renumber(t *track, index int64, stamp uint32, now time.Time) (seq uint16, ts uint32, ok bool) {
	begun := !sl.lastAt.IsZero()
	if sl.offsetsFor != t || sl.first < t.runStart {
		sl.offsetsFor = t
		sl.first = index
		sl.asked = 0
		if begun {
			sl.seq, sl.stamp = sl.lastSeq+1-uint16(index), sl.lastTS+max(sl.since(now)/frameTS, 1)*frameTS-stamp
		}
	}
	if index < sl.first {
		return 0, 0, false
	}
	seq, ts = uint16(index)+sl.seq, stamp+sl.stamp
	if !begun || int16(seq-sl.lastSeq) > 0 {
		sl.lastSeq = seq
		sl.lastTS = ts
		sl.lastAt = now
	}
	return seq, ts, true
}

// show switches the slot to a track, or to none if t is nil. Video switches at the track's next key
// frame.
func (sl *slot) show(t *track) (changed bool) {
	from, next := sl.from, sl.next
	switch {
	case t == sl.from:
		sl.next = nil
	case t == nil || !sl.video:
		sl.from = t
		sl.next = nil
		sl.offsetsFor = nil
	default:
		sl.next = t
		if sl.from != nil && (sl.from.sender != t.sender || !sl.from.allowed()) {
			// Between layers of one sender, the old track continues until the key frame.
			// Another person's video would only waste bandwidth.
			sl.from, sl.offsetsFor = nil, nil
		}
	}
	return from != sl.from || next != sl.next
}

// target returns the track that the slot is waiting for, or else the one that it forwards.
func (sl *slot) target() *track {
	if sl.next != nil {
		return sl.next
	}
	return sl.from
}

// forward queues a packet for the room's next batch if the slot forwards the packet's track. A
// key frame completes a pending switch.
func (sl *slot) forward(t *track, index int64, pkt packet, key bool, now time.Time) {
	r := sl.to.room
	if key && sl.next == t {
		sl.from = t
		sl.next = nil
		sl.offsetsFor = nil
		r.changed = true
	}
	if sl.from != t {
		return
	}
	if seq, stamp, ok := sl.renumber(t, index, pkt.stamp, now); ok {
		r.round.post(parcel{sl, seq, stamp, pkt.marker || !sl.video && index == sl.first, pkt.payload})
	}
}

// deliver sends a packet for the first time.
func (sl *slot) deliver(pa parcel) {
	r := sl.to.room
	if !r.sendRTP(pa) {
		return
	}
	r.forwarded++
	sl.packets++
	sl.bytes += uint32(len(pa.payload))
	sl.to.link.sent(len(pa.payload), sl.video)
}

// repeat retransmits a packet that the receiver has missed, with identical content.
func (sl *slot) repeat(seq uint16) {
	t, r := sl.from, sl.to.room
	if t == nil || sl.offsetsFor != t || sl.first < t.runStart || !sl.video {
		return
	}
	index := t.newest + int64(int16(seq-sl.seq-uint16(t.newest)))
	k := t.find(index)
	if k == nil || index < sl.first {
		return
	}
	if index > sl.asked {
		sl.asked = index
		sl.to.link.lost++
	}
	if sl.to.link.mayRepeat(len(k.payload)) {
		r.repeated += boolInt(r.sendRTP(parcel{sl, seq, k.stamp + sl.stamp, k.marker, k.payload}))
	}
}
