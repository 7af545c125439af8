package hop

import (
	"encoding/binary"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"outrider/mesh/cla/datagram"
)

const (
	// MaxMessage is the most bytes in a message.
	MaxMessage = 16 << 10

	window    = 32   // chunks on their way
	maxChunk  = 1100 // bytes
	maxQueued = 1 << 20

	// What a neighbour's messages may cost: bytes a second, each message counting
	// for some more. Chunks beyond it are not taken, and so come again.
	messageRate = 2 << 20
	messageCost = 256
)

// An outbox cuts messages into chunks and keeps those until they have arrived.
type outbox struct {
	queue   []byte
	flying  []chunk
	first   uint16 // number of flying[0]
	busy    Time   // when those sent have left, at half the link's rate
	refused bool
}

type chunk struct {
	data    []byte
	due     Time // to be sent again; 0: not sent yet
	tries   int
	arrived bool
}

// Post queues a message. A neighbour that takes none for long is Gone for good,
// since what it knows has a hole.
func (h *Hop) Post(m []byte) {
	h.Wake()
	o := &h.out
	if o.refused = o.refused || len(o.queue) > maxQueued; !o.refused {
		o.queue = append(binary.AppendUvarint(o.queue, uint64(len(m))), m...)
	}
}

// Broken says whether messages were lost in either direction.
func (h *Hop) Broken() bool { return h.out.refused || h.in.broken }

// Backlog is how long the messages that are queued will take, and how many bytes they are.
func (h *Hop) Backlog() (Time, int) {
	return takes(len(h.out.queue), h.budget.rate/2), len(h.out.queue)
}

func (o *outbox) got(next uint16, later uint64) {
	done := int(next - o.first)
	if done > len(o.flying) {
		return
	}
	o.flying, o.first = slices.Delete(o.flying, 0, done), next
	for i := 1; i < len(o.flying); i++ {
		o.flying[i].arrived = o.flying[i].arrived || later>>(i-1)&1 != 0
	}
}

// sendChunks sends what is new or lost, within half of the link: the rest is
// for voices.
func (h *Hop) sendChunks(now Time) Time {
	const burst = 100 * time.Millisecond
	o, next := &h.out, Never
	if h.watch.overdue != 0 && now >= h.silentAt() {
		return Never // pings find out when there is a point in it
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
			if o.queue = o.queue[n:]; len(o.queue) == 0 {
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
		h.probe.again(now, time.Minute) // a radio's rate changes, and a call may be about to begin
	}
	p := binary.BigEndian.AppendUint16(append(h.begin(now, h.path), itemChunk), seq)
	p = append(binary.AppendUvarint(p, uint64(len(c.data))), c.data...)
	wait := h.watch.timeout() << min(c.tries/3, 4)
	if h.send(now, h.path, p, true) && h.path == byLink {
		wait = 4*wait + time.Second // the link repeats by itself
	}
	h.out.busy = max(h.out.busy, now) + takes(len(p)+overhead[h.path], h.budget.rate/2)
	c.due, c.tries = max(h.budget.busy, now)+wait, c.tries+1
}

// An inbox puts chunks in order and cuts them into messages.
type inbox struct {
	next    uint16
	early   [window][]byte // by number
	partial []byte
	work    *rate.Limiter // of bytes, plus messageCost for each message
	broken  bool
}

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

func (in *inbox) appendGot(p []byte) []byte {
	var later uint64
	for i := range uint16(window - 1) {
		if in.early[(in.next+1+i)%window] != nil {
			later |= 1 << i
		}
	}
	return binary.AppendUvarint(binary.BigEndian.AppendUint16(append(p, itemGot), in.next), later)
}
