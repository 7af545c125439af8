// Package hop carries live frames between two neighbours, as encrypted datagrams (the "lane") or
// over their mesh link. It adds reliable messages, a bandwidth budget and liveness detection. Start
// with [New]. Package cascade's FORMAT.md specifies the packets.
//
// A [Hop] has no clock and no lock. Its owner passes in the time, and calls [Hop.Tick] after any
// other call and at the time that Tick last returned.
package hop

import (
	"encoding/binary"
	"math"
	"time"

	"golang.org/x/time/rate"

	"outrider/mesh/cla"
	"outrider/mesh/cla/datagram"
)

// Time is the time elapsed since an arbitrary moment before the first call. It must be positive,
// because 0 means "not set".
type Time = time.Duration

// Never is the due time returned when nothing is scheduled.
const Never Time = math.MaxInt64

// The kinds of items in a packet. A value of FirstLabel or above marks a frame instead. That
// value is the frame's label, the number of its stream on this link.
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
	packetRate = 20_000 // packets per second that are processed from one neighbour
)

// A path says how a packet travels: over the mesh link or over the datagram lane.
type path uint8

const (
	byLink path = iota
	byLane
)

// overhead is the approximate number of bytes that each path adds to a packet's items.
var overhead = [2]int{byLink: 90, byLane: 28 + 2 + datagram.SealOverhead}

// Above is the layer that uses a Hop. Its methods may call Post and Frame on any Hop.
type Above interface {
	// OpenLane opens the datagram lane, or returns nil if there is none. It is called once, before
	// the first packet is sent.
	OpenLane() datagram.Lane
	// Message and Frame deliver received data, which the callee may keep.
	Message(now Time, m []byte)
	Frame(now Time, label uint64, seq uint16, data []byte)
}

// A Hop is this node's end of the live protocol on one link.
type Hop struct {
	side  cla.Side
	above Above
	lane  datagram.Lane
	seal  datagram.Seal

	awake     bool // HELLO has been sent or is pending
	helloOwed bool // HELLO is pending
	greeted   bool // the neighbour's HELLO has arrived
	path      path // the path that packets currently take

	number     uint64 // number of the last packet sent
	highest    uint64 // highest packet number received
	replay     datagram.Window
	reading    *rate.Limiter // limits the packets processed
	owed       [2]pendingAck // pending acknowledgements, by path
	linkUsedAt Time          // when a packet last crossed the mesh link
	holding    bool          // send keepalives; see Hold

	watch  watch  // round-trip time and liveness
	budget budget // model of the transmit queue
	probe  probe  // rate measurement
	out    outbox // reliable messages to send
	in     inbox  // reliable messages being received

	buf, sealed []byte // reused buffers for a packet's items and its encoded form
}

// New returns a Hop for the given link. It sends nothing until Wake or Post is called or the
// neighbour's HELLO arrives.
func New(now Time, side cla.Side, above Above) *Hop {
	h := &Hop{side: side, above: above, linkUsedAt: now, reading: rate.NewLimiter(packetRate, packetRate)}
	h.in.work = rate.NewLimiter(messageRate, messageRate)
	h.budget.init(side.Info())
	return h
}

// Wake opens the lane and starts the handshake, after which the link is measured. Later calls do
// nothing.
func (h *Hop) Wake() {
	if !h.awake {
		h.awake, h.helloOwed = true, true
		h.lane = h.above.OpenLane()
	}
}

// Hold turns keepalives on or off. They stop the link from being closed as idle.
func (h *Hop) Hold(on bool) { h.holding = on }

// holdEvery is the keepalive interval for each link class, a little shorter than its idle timeout.
var holdEvery = map[cla.Class]Time{cla.Radio: 45 * time.Second, cla.WiFi: 150 * time.Second}

// Tick sends the packets that are due, and returns when it must be called again.
func (h *Hop) Tick(now Time) Time {
	if !h.awake {
		return Never
	}
	if h.helloOwed && !h.sendHello(now) {
		return now + time.Second
	}
	return min(h.sendChunks(now), h.sendProbe(now), h.checkLiveness(now), h.sendAck(now, byLink), h.sendAck(now, byLane), h.sendKeepalive(now))
}

// sendHello offers the lane's address and key over the link, and reports whether the link accepted
// the packet.
func (h *Hop) sendHello(now Time) bool {
	var port, index uint16
	if h.lane != nil {
		port, index = h.lane.Here()
	}
	p := append(h.startPacket(now, byLink), itemHello)
	p = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(p, port), index)
	h.helloOwed = !h.send(now, byLink, append(p, h.seal.Offer()...), true)
	return !h.helloOwed
}

// sendKeepalive sends a HOLD item if keepalives are on and the link has been idle for too long.
// It returns the time of its next call.
func (h *Hop) sendKeepalive(now Time) Time {
	if !h.holding {
		return Never
	}
	info := h.side.Info()
	every, closes := holdEvery[info.Class]
	if !closes {
		return Never
	}
	if !info.Dialled {
		every += 5 * time.Second // let the dialling end go first: one keepalive is enough
	}
	if now >= h.linkUsedAt+every {
		h.send(now, byLink, append(h.startPacket(now, byLink), itemHold), false)
		h.linkUsedAt = now
	}
	return h.linkUsedAt + every
}

// startPacket begins a packet with any acknowledgements that would soon be due anyway.
func (h *Hop) startPacket(now Time, by path) []byte { return h.appendAnswers(h.buf[:0], now, by) }

// send numbers a packet, sends it and charges it to the budget. If awaited is set, a missing
// acknowledgement counts against the neighbour's liveness. The result is false if the link refused
// the packet.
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
		h.linkUsedAt = now
	}
	h.budget.charge(now, len(items)+overhead[by])
	h.meter(now, len(items)+overhead[by])
	h.watch.sent(sentPacket{number: h.number, at: now, leaves: h.budget.busy, bytes: h.budget.sent, awaited: awaited})
	return true
}

// laneReady reports whether datagrams can be sent. They may still fail to arrive.
func (h *Hop) laneReady() bool { return h.seal.Ready() }

// Packet processes a packet that arrived over the mesh link.
func (h *Hop) Packet(now Time, packet []byte) {
	r := datagram.Reader{Rest: packet}
	if number := r.Num(1 << 62); !r.Bad && len(r.Rest) <= maxPacket {
		h.linkUsedAt = now
		h.read(now, byLink, number, r.Rest)
	}
}

// Datagram processes a packet that arrived over the lane. It reports whether the packet is
// authentic and the newest from the neighbour.
func (h *Hop) Datagram(now Time, sealed []byte) bool {
	number, items, ok := h.seal.Open(h.highest, sealed)
	if !ok || len(items) > maxPacket || !h.replay.First(number) {
		return false
	}
	h.read(now, byLane, number, items)
	return number == h.highest
}

// read counts a received packet and processes its items.
func (h *Hop) read(now Time, by path, number uint64, items []byte) {
	h.highest = max(h.highest, number)
	o := &h.owed[by]
	since := now - o.at
	if number != o.number+1 {
		since = -1
	}
	o.number, o.at = number, now
	h.budget.heard += uint64(len(items) + overhead[by])
	h.meter(now, len(items)+overhead[by])
	// Packets over the rate limit are skipped, except before HELLO, which is sent only once.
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

// readItem processes one item. sincePrevious is the time since the previous packet on this
// path, or negative if that packet is missing.
func (h *Hop) readItem(now Time, by path, kind uint64, r *datagram.Reader, sincePrevious Time) {
	o := &h.owed[by]
	switch kind {
	case itemProbe:
		o.probe = byte(r.Fixed(1))
		o.gap = sincePrevious
		o.probed = true
		r.Rest = nil
		o.dueBy(now)
	case itemPing:
		o.dueBy(now)
	case itemAck:
		number := uint16(r.Fixed(2))
		held := r.Num(60_000)
		units := uint16(r.Fixed(2))
		if !r.Bad {
			h.handleAck(now, by, datagram.Nearest(h.number, number), Time(held)*time.Millisecond, units)
		}
	case itemGot:
		if next, later := uint16(r.Fixed(2)), r.Num(1<<window-1); !r.Bad {
			h.out.got(next, later)
		}
	case itemChunk:
		if seq, data := uint16(r.Fixed(2)), r.Bytes(int(r.Num(maxChunk))); !r.Bad {
			h.in.take(now, seq, data, h.above)
			o.got = true
			o.dueBy(now)
		}
	case itemGap:
		if id, gap := byte(r.Fixed(1)), r.Num(60e6); !r.Bad {
			h.handleProbeAnswer(now, by, id, Time(gap)*time.Microsecond)
		}
	case itemHello:
		port := uint16(r.Fixed(2))
		index := uint16(r.Fixed(2))
		key := r.Bytes(datagram.KeySize)
		if !r.Bad && by == byLink && !h.greeted {
			h.handleHello(now, port, index, key)
		}
	case itemHold:
	default:
		seq := uint16(r.Fixed(2))
		if data := r.Bytes(len(r.Rest)); len(data) > 0 {
			o.frames++
			if o.frames >= ackFrames {
				o.dueBy(now)
			}
			o.dueBy(now + ackDelay)
			h.watch.quiet = now + quietAfter
			// A viewer requests no more video than the measured rate allows, and may never send
			// frames itself. So the receiving end measures too. Otherwise a measurement that
			// was too low would never be corrected.
			if b := &h.budget; b.rate >= thin && b.rate < b.assumed {
				h.probe.repeatAfter(now, probeEvery)
			}
			h.yieldToFrames(now)
			h.above.Frame(now, kind, seq, data)
		}
	}
}

func (h *Hop) handleHello(now Time, port, index uint16, key []byte) {
	h.Wake()
	h.greeted = true
	h.owed[byLink].dueBy(now)
	if h.lane != nil && port != 0 {
		h.lane.There(port, index)
		h.seal.Accept(key)
	}
	h.probe.begin(now, h.side.Info().Class)
}

// instant converts a Time for package rate, which uses only differences.
func instant(now Time) time.Time { return time.Unix(0, int64(now)) }
