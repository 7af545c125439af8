package hop

import (
	"encoding/binary"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"outrider/mesh/cla/datagram"
)

const (
	// MaxMessage is the maximum size of a message in bytes.
	MaxMessage = 16 << 10

	window    = 32      // unacknowledged chunks
	maxChunk  = 1100    // bytes
	maxQueued = 1 << 20 // bytes of messages not yet cut into chunks

	// A neighbour may send messageRate bytes of messages per second, with each message counting for
	// messageCost extra bytes. Chunks over the limit are not acknowledged, so the neighbour
	// retransmits them.
	messageRate = 2 << 20
	messageCost = 256
)

// An outbox cuts the message stream into chunks, and keeps each chunk until it is acknowledged.
type outbox struct {
	queue   []byte  // length-prefixed messages not yet cut into chunks
	flying  []chunk // chunks in flight
	first   uint16  // sequence number of flying[0]
	busy    Time    // when the chunks sent will have left, at half the link's rate
	refused bool    // the queue overflowed and a message was dropped
}

// A chunk is a piece of the message stream that is retransmitted as a unit.
type chunk struct {
	data    []byte
	due     Time // when to retransmit; 0 if not sent yet
	tries   int
	arrived bool // acknowledged ahead of an earlier chunk
}

// Post queues a message for reliable, ordered delivery. If the queue overflows, the hop becomes
// Broken permanently, because the neighbour has missed a message.
func (h *Hop) Post(m []byte) {
	h.Wake()
	o := &h.out
	o.refused = o.refused || len(o.queue) > maxQueued
	if !o.refused {
		o.queue = append(binary.AppendUvarint(o.queue, uint64(len(m))), m...)
	}
}

// Broken reports whether messages were lost in either direction.
func (h *Hop) Broken() bool { return h.out.refused || h.in.broken }

// Backlog returns the time needed to send the queued messages, and their size in bytes.
func (h *Hop) Backlog() (Time, int) {
	return takes(len(h.out.queue), h.budget.rate/2), len(h.out.queue)
}

// got processes a GOT item, which acknowledges chunks. All chunks before firstMissing have
// arrived, and so has chunk firstMissing+1+n for each bit n that is set in laterBits.
func (o *outbox) got(firstMissing uint16, laterBits uint64) {
	done := int(firstMissing - o.first)
	if done > len(o.flying) {
		return
	}
	o.flying, o.first = slices.Delete(o.flying, 0, done), firstMissing
	for i := 1; i < len(o.flying); i++ {
		o.flying[i].arrived = o.flying[i].arrived || laterBits>>(i-1)&1 != 0
	}
}

// sendChunks sends new and lost chunks, using at most half of the link so that the rest remains
// for voice. It returns the time of its next call.
func (h *Hop) sendChunks(now Time) Time {
	const burst = 100 * time.Millisecond
	o, next := &h.out, Never
	if h.watch.overdue != 0 && now >= h.silentAt() {
		return Never // the neighbour is silent; pings detect when it is back
	}
	for i := 0; i < len(o.flying) || i < window && len(o.queue) > 0; i++ {
		if i < len(o.flying) && (o.flying[i].arrived || now < o.flying[i].due) {
			if !o.flying[i].arrived {
				next = min(next, o.flying[i].due)
			}
			continue
		}
		if o.busy > now+burst {
			return min(next, o.busy-burst)
		}
		if i == len(o.flying) {
			n := min(len(o.queue), max(h.budget.rate/80, 200), maxChunk)
			o.flying = append(o.flying, chunk{data: slices.Clone(o.queue[:n])})
			o.queue = o.queue[n:]
			if len(o.queue) == 0 {
				o.queue = nil
			}
		}
		h.sendChunk(now, o.first+uint16(i), &o.flying[i])
		next = min(next, o.flying[i].due)
	}
	return next
}

func (h *Hop) sendChunk(now Time, seq uint16, c *chunk) {
	if h.probe.measured {
		h.tryLane(now)
	}
	if h.budget.rate < fat {
		h.probe.repeatAfter(now, time.Minute) // a radio's rate changes, and a call may be about to begin
	}
	p := binary.BigEndian.AppendUint16(append(h.startPacket(now, h.path), itemChunk), seq)
	p = append(binary.AppendUvarint(p, uint64(len(c.data))), c.data...)
	wait := h.watch.timeout() << min(c.tries/3, 4)
	if h.send(now, h.path, p, true) && h.path == byLink {
		wait = 4*wait + time.Second // the link does its own retransmission
	}
	h.out.busy = max(h.out.busy, now) + takes(len(p)+overhead[h.path], h.budget.rate/2)
	c.due, c.tries = max(h.budget.busy, now)+wait, c.tries+1
}

// An inbox reorders received chunks and splits the resulting stream into messages.
type inbox struct {
	next    uint16         // sequence number of the first missing chunk
	early   [window][]byte // chunks received out of order, by sequence number modulo window
	partial []byte         // start of an incomplete message
	work    *rate.Limiter  // limits bytes, plus messageCost for each message
	broken  bool           // the stream had an invalid message length
}

// take accepts a chunk and delivers the messages that it completes.
func (in *inbox) take(now Time, seq uint16, data []byte, above Above) {
	if seq-in.next >= window || len(data) == 0 || in.broken || !in.work.AllowN(instant(now), len(data)) {
		return
	}
	in.early[seq%window] = data
	for ; in.early[in.next%window] != nil; in.next++ {
		in.partial = append(in.partial, in.early[in.next%window]...)
		in.early[in.next%window] = nil
	}
	for len(in.partial) > 0 {
		r := datagram.Reader{Rest: in.partial}
		n := r.Num(MaxMessage)
		if r.Bad {
			in.broken = len(in.partial) >= 3
			return
		}
		m := r.Bytes(int(n))
		if r.Bad {
			return
		}
		in.partial = r.Rest
		in.work.ReserveN(instant(now), messageCost)
		above.Message(now, slices.Clone(m))
	}
	in.partial = nil
}

// appendGot appends the GOT item that acknowledges the chunks received so far.
func (in *inbox) appendGot(p []byte) []byte {
	var later uint64
	for i := range uint16(window - 1) {
		if in.early[(in.next+1+i)%window] != nil {
			later |= 1 << i
		}
	}
	return binary.AppendUvarint(binary.BigEndian.AppendUint16(append(p, itemGot), in.next), later)
}
