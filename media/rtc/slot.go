package rtc

import (
	"time"

	"github.com/pion/webrtc/v4"
)

// frameTS is 20 ms at Opus' clock rate: RFC 7587, section 4.1.
const frameTS = 960

// A slot is one stream to one receiver. It shows one track after another, and
// its packets are numbered without a gap that the track's did not have.
type slot struct {
	to    *participant
	video bool
	out   *webrtc.TrackLocalStaticRTP
	ssrc  uint32

	from *track // what it shows
	next *track // what it will, from that track's next key frame on

	numbers
	packets, bytes uint32 // for its reports
	asked          int64  // the newest index that the receiver has asked for
	loss           uint8  // by the receiver's last report, of 256
}

// numbers turn a track's into a slot's.
type numbers struct {
	joined *track // whose they fit
	first  int64  // the track's index at which they began to
	seq    uint16 // offsets to the track's numbers
	stamp  uint32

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

// since is the time from the last packet on, by the slot's clock.
func (sl *slot) since(now time.Time) uint32 {
	return uint32(now.Sub(sl.lastAt).Milliseconds() * int64(sl.clock()) / 1000)
}

// renumber makes a new track, or one that counts anew, go on where the last
// one ended. What is older than that change has no number.
func (sl *slot) renumber(t *track, index int64, stamp uint32, now time.Time) (seq uint16, ts uint32, ok bool) {
	begun := !sl.lastAt.IsZero()
	if sl.joined != t || sl.first < t.run {
		sl.joined, sl.first, sl.asked = t, index, 0
		if begun {
			sl.seq, sl.stamp = sl.lastSeq+1-uint16(index), sl.lastTS+max(sl.since(now)/frameTS, 1)*frameTS-stamp
		}
	}
	if index < sl.first {
		return 0, 0, false
	}
	seq, ts = uint16(index)+sl.seq, stamp+sl.stamp
	if !begun || int16(seq-sl.lastSeq) > 0 {
		sl.lastSeq, sl.lastTS, sl.lastAt = seq, ts, now
	}
	return seq, ts, true
}

// show makes the slot change to a track, or to none.
func (sl *slot) show(t *track) (changed bool) {
	from, next := sl.from, sl.next
	switch {
	case t == sl.from:
		sl.next = nil
	case t == nil || !sl.video:
		sl.from, sl.next, sl.joined = t, nil, nil
	default:
		sl.next = t
		if sl.from != nil && (sl.from.sender != t.sender || !sl.from.allowed()) {
			sl.from, sl.joined = nil, nil // between layers the old one goes on; another person's picture would only take the link
		}
	}
	return from != sl.from || next != sl.next
}

// target is what the slot shows or waits for.
func (sl *slot) target() *track {
	if sl.next != nil {
		return sl.next
	}
	return sl.from
}

// forward puts a packet into the room's round, if it is one of what the slot shows.
func (sl *slot) forward(t *track, index int64, pkt packet, key bool, now time.Time) {
	r := sl.to.room
	if key && sl.next == t {
		sl.from, sl.next, sl.joined, r.changed = t, nil, nil, true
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

// repeat sends a packet again that the receiver has missed, exactly as it was.
func (sl *slot) repeat(seq uint16) {
	t, r := sl.from, sl.to.room
	if t == nil || sl.joined != t || sl.first < t.run || !sl.video {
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
