// Package hop carries live frames between two neighbours, as encrypted datagrams or
// over their link. It adds retransmission of control messages, a bandwidth budget and
// liveness detection.
//
// A Hop has no clock and no lock. Its owner gives it the time, and calls Tick
// after anything else and when Tick said so.
package hop

import (
	"encoding/binary"
	"math"
	"time"

	"golang.org/x/time/rate"

	"outrider/mesh/cla"
	"outrider/mesh/cla/datagram"
)

// Time counts from some moment before the first call, and is above 0.
type Time = time.Duration

// Never is when nothing is due.
const Never Time = math.MaxInt64

// The items of a packet. From FirstLabel on the number is the label of a frame.
const (
	itemProbe = iota
	itemPing
	itemAck
	itemGot
	itemChunk
	itemGap
	itemHello
	itemHold

	FirstLabel = 8
	MaxLabel   = 1 << 48
)

const (
	maxPacket  = 1400   // bytes of items
	packetRate = 20_000 // packets a second that are read of one neighbour
)

// A path is one of the two ways a packet takes.
type path uint8

const (
	byLink path = iota
	byLane
)

// overhead is what a packet costs on the air beside its items, about.
var overhead = [2]int{byLink: 90, byLane: 28 + 2 + datagram.SealOverhead}

// Above is who uses a hop. It may call Post and Frame of any hop meanwhile.
type Above interface {
	// OpenLane is called once, before the first packet. Nil: there is none.
	OpenLane() datagram.Lane
	// Message and Frame hand over what came. The bytes may be kept.
	Message(now Time, m []byte)
	Frame(now Time, label uint64, seq uint16, data []byte)
}

// A Hop is our end.
type Hop struct {
	side  cla.Side
	above Above
	lane  datagram.Lane
	seal  datagram.Seal

	awake     bool // HELLO is sent, or waits to be
	helloOwed bool
	greeted   bool // the neighbour's HELLO has come
	path      path // that packets take now

	number  uint64 // of the last packet sent
	highest uint64 // of those heard
	replay  datagram.Window
	reading *rate.Limiter // of packets
	owed    [2]owed
	linked  Time // when a packet last crossed the link itself
	holding bool

	watch  watch
	budget budget
	probe  probe
	out    outbox
	in     inbox

	buf, sealed []byte
}

// New makes our end of a link. It is silent until there is something to say.
func New(now Time, side cla.Side, above Above) *Hop {
	h := &Hop{side: side, above: above, linked: now, reading: rate.NewLimiter(packetRate, packetRate)}
	h.in.work = rate.NewLimiter(messageRate, messageRate)
	h.budget.init(side.Info())
	return h
}

// Wake begins to measure the link, if that has not happened.
func (h *Hop) Wake() {
	if !h.awake {
		h.awake, h.helloOwed = true, true
		h.lane = h.above.OpenLane()
	}
}

// Hold says whether the link is to be kept from closing while it is idle.
func (h *Hop) Hold(on bool) { h.holding = on }

// holdEvery is a little less than links of a class stay open without a frame.
var holdEvery = map[cla.Class]Time{cla.Radio: 45 * time.Second, cla.WiFi: 150 * time.Second}

// Tick sends what is due, and returns when more will be.
func (h *Hop) Tick(now Time) Time {
	if !h.awake {
		return Never
	}
	if h.helloOwed && !h.hello(now) {
		return now + time.Second
	}
	return min(h.sendChunks(now), h.sendProbe(now), h.look(now), h.answer(now, byLink), h.answer(now, byLane), h.hold(now))
}

func (h *Hop) hello(now Time) bool {
	var port, index uint16
	if h.lane != nil {
		port, index = h.lane.Here()
	}
	p := append(h.begin(now, byLink), itemHello)
	p = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(p, port), index)
	h.helloOwed = !h.send(now, byLink, append(p, h.seal.Offer()...), true)
	return !h.helloOwed
}

func (h *Hop) hold(now Time) Time {
	if !h.holding {
		return Never
	}
	info := h.side.Info()
	every, closes := holdEvery[info.Class]
	if !closes {
		return Never
	}
	if !info.Dialled {
		every += 5 * time.Second // one end is enough
	}
	if now >= h.linked+every {
		h.send(now, byLink, append(h.begin(now, byLink), itemHold), false)
		h.linked = now
	}
	return h.linked + every
}

// begin starts a packet, with the answers that are owed soon anyway.
func (h *Hop) begin(now Time, by path) []byte { return h.appendAnswers(h.buf[:0], now, by) }

// send numbers a packet and sends it. One that is awaited must be answered.
func (h *Hop) send(now Time, by path, items []byte, awaited bool) bool {
	h.buf = items
	h.number++
	if by == byLane {
		h.sealed = h.seal.Seal(h.sealed[:0], h.number, items)
		h.lane.Send(h.sealed)
	} else {
		h.sealed = append(binary.AppendUvarint(h.sealed[:0], h.number), items...)
		if !h.side.Send(h.sealed) {
			return false
		}
		h.linked = now
	}
	h.budget.charge(now, len(items)+overhead[by])
	h.watch.sent(sentPacket{number: h.number, at: now, leaves: h.budget.busy, bytes: h.budget.sent, awaited: awaited})
	return true
}

// laneReady says whether datagrams can be sent, not whether they arrive.
func (h *Hop) laneReady() bool { return h.seal.Ready() }

// Packet takes what came over the link.
func (h *Hop) Packet(now Time, packet []byte) {
	r := datagram.Reader{Rest: packet}
	if number := r.Num(1 << 62); !r.Bad && len(r.Rest) <= maxPacket {
		h.linked = now
		h.read(now, byLink, number, r.Rest)
	}
}

// Datagram takes what came by the lane, and says whether it is the neighbour's
// newest.
func (h *Hop) Datagram(now Time, sealed []byte) bool {
	number, items, ok := h.seal.Open(h.highest, sealed)
	if !ok || len(items) > maxPacket || !h.replay.First(number) {
		return false
	}
	h.read(now, byLane, number, items)
	return number == h.highest
}

func (h *Hop) read(now Time, by path, number uint64, items []byte) {
	h.highest = max(h.highest, number)
	o := &h.owed[by]
	since := now - o.at
	if number != o.number+1 {
		since = -1
	}
	o.number, o.at = number, now
	h.budget.heard += uint64(len(items) + overhead[by])
	// What is over the rate is skipped, but for a HELLO, which comes only once.
	if !h.reading.AllowN(instant(now), 1) && h.greeted {
		return
	}
	for r := (datagram.Reader{Rest: items}); r.More(); {
		kind := r.Num(MaxLabel)
		if r.Bad || !h.greeted && by == byLink && kind != itemHello && kind != itemAck {
			return
		}
		h.readItem(now, by, kind, &r, since)
	}
}

func (h *Hop) readItem(now Time, by path, kind uint64, r *datagram.Reader, since Time) {
	o := &h.owed[by]
	switch kind {
	case itemProbe:
		o.probe, o.gap, o.probed = byte(r.Fixed(1)), since, true
		r.Rest = nil
		o.by(now)
	case itemPing:
		o.by(now)
	case itemAck:
		number, held, units := uint16(r.Fixed(2)), r.Num(60_000), uint16(r.Fixed(2))
		if !r.Bad {
			h.acknowledged(now, by, datagram.Nearest(h.number, number), Time(held)*time.Millisecond, units)
		}
	case itemGot:
		if next, later := uint16(r.Fixed(2)), r.Num(1<<window-1); !r.Bad {
			h.out.got(next, later)
		}
	case itemChunk:
		if seq, data := uint16(r.Fixed(2)), r.Bytes(int(r.Num(maxChunk))); !r.Bad {
			h.in.take(now, seq, data, h.above)
			o.got = true
			o.by(now)
		}
	case itemGap:
		if id, gap := byte(r.Fixed(1)), r.Num(60e6); !r.Bad {
			h.probed(now, by, id, Time(gap)*time.Microsecond)
		}
	case itemHello:
		port, index, key := uint16(r.Fixed(2)), uint16(r.Fixed(2)), r.Bytes(datagram.KeySize)
		if !r.Bad && by == byLink && !h.greeted {
			h.greet(now, port, index, key)
		}
	case itemHold:
	default:
		seq := uint16(r.Fixed(2))
		if data := r.Bytes(len(r.Rest)); len(data) > 0 {
			if o.frames++; o.frames >= ackFrames {
				o.by(now)
			}
			o.by(now + ackDelay)
			h.watch.quiet = now + quietAfter
			if b := &h.budget; b.rate >= thin && b.rate < b.assumed { // a viewer asks for no more than this rate, and may never send
				h.probe.again(now, probeEvery)
			}
			h.flowing(now)
			h.above.Frame(now, kind, seq, data)
		}
	}
}

func (h *Hop) greet(now Time, port, index uint16, key []byte) {
	h.Wake()
	h.greeted = true
	h.owed[byLink].by(now)
	if h.lane != nil && port != 0 {
		h.lane.There(port, index)
		h.seal.Accept(key)
	}
	h.probe.begin(now, h.side.Info().Class)
}

// instant converts a Time for package rate, which uses only differences.
func instant(now Time) time.Time { return time.Unix(0, int64(now)) }
