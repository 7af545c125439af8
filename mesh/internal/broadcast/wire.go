package broadcast

import (
	"encoding/binary"
	"errors"
	"math/bits"

	"outrider/mesh/reconcile"
)

const (
	// MinFrame is the smallest frame size that an engine works with.
	MinFrame = 112

	headerSize = 10
	maxNote    = 64
	clockMask  = 1<<24 - 1

	flagPaired     = 1 << 0 // handed to the radio together with the frame before
	flagArchive    = 1 << 1 // the sender serves a compliance archive
	flagEchoWanted = 1 << 2 // much is in flight: one hearer is to say how far it has come
	flagRedundant  = 1 << 3 // sent by every method of the medium, as the answers should be
	flagTalks      = 1 << 4 // the sender knows the records of talk
	flagGrades     = 1 << 5 // the sender grades its links: a list without GRADES has only good ones
	flagPatient    = 1 << 6 // the answers about positions and receipts may wait for a frame that is sent anyway
)

var errMalformed = errors.New("broadcast: malformed frame")

// A header begins every frame.
type header struct {
	flags    uint8
	seq      uint16
	clock    uint32 // the sender's, in ms
	rate     uint8  // see packRate
	busy     uint8  // a bit for each class of which more waits to be sent
	fetching uint8  // the same of what is being requested
	interval uint8  // longest silence of the sender, in units of 2 s
}

func (h header) put(b []byte) {
	copy(b, []byte{h.flags, byte(h.seq >> 8), byte(h.seq), byte(h.clock >> 16), byte(h.clock >> 8), byte(h.clock), h.rate, h.busy, h.fetching, h.interval})
}

// packRate codes bytes per second as a 4-bit exponent and a 4-bit mantissa.
func packRate(rate int64) uint8 {
	rate = min(max(rate, minRate), maxRate)
	e := bits.Len64(uint64(rate)) - 5
	return uint8(e<<4) | uint8(rate>>e&15)
}

func unpackRate(b uint8) int64 { return int64(16+b&15) << (b >> 4) }

type kind uint8

const (
	kindPadding kind = iota
	kindWhole
	kindSymbols
	kindHave
	kindWant
	kindPurge
	kindDigest
	kindSums
	kindList
	kindNeighbours
	kindEcho
	kindKnown
	kindBundle
	kindState
	kindOffer
	kindConfirm
	kindTalk
	kindHead
	kindMissing
	kindDirect
	kindGot
	kindCalls
	kindGrades
	kinds
)

// known reports whether a kind is read on a packet radio, or on an IP channel.
func (k kind) known(packet bool) bool {
	switch k {
	case kindBundle, kindState, kindOffer:
		return packet
	case kindConfirm, kindTalk, kindHead, kindMissing, kindDirect, kindGot, kindCalls, kindGrades:
		return !packet
	}
	return k != kindPadding && k < kinds
}

// A record is one statement in a frame. The kind says which fields count.
type record struct {
	kind  kind
	class Class
	to    Name // want (0 for anybody), sums, list, echo, missing, direct, got
	key   Key  // whole, symbols, purge, confirm

	note, data   []byte // whole, symbols; data also purge, padding, grades
	size         int    // symbols: of the body; sums: of the set; echo: delay in ms
	block, index uint8  // symbols

	keys     []Key     // have, known, list; sums: the power sums
	span     span      // sums, list
	requests []request // want
	seq      uint16    // want: the last frame heard from the holder; echo: the frame measured
	rate     uint8     // echo, 0 for none

	words   []uint32 // digest; neighbours, confirm: their names
	unsure  uint8    // neighbours: so many at the start have not confirmed the sender
	partial bool     // neighbours: there are more

	packet  bool  // it has the form of a packet radio
	classes uint8 // state: a bit for each digest in words; size is the interval in minutes
	archive bool  // state

	// The records of talk also use seq and data. Size is the pieces that can be repaired in a
	// head, and the per cent in calls.
	marks   uint8  // talk, missing
	version uint16 // head
}

// A request names an item and how many symbols of each block are missing; no counts
// stand for all of it.
type request struct {
	key     Key
	missing []byte
}

func (r *record) appendBody(b []byte) []byte {
	be := binary.BigEndian
	switch r.kind {
	case kindWhole:
		b = appendShort(be.AppendUint64(b, uint64(r.key)), r.note)
	case kindSymbols:
		b = appendShort(be.AppendUint64(b, uint64(r.key)), r.note)
		b = append(binary.AppendUvarint(b, uint64(r.size)), r.block, r.index)
	case kindBundle:
		b = appendShort(b, r.note)
	case kindState:
		b = append(binary.AppendUvarint(b, uint64(r.size)), r.classes)
		if r.archive {
			b[len(b)-1] |= 0x80
		}
	case kindPurge, kindOffer, kindConfirm:
		b = be.AppendUint64(b, uint64(r.key))
	case kindWant:
		b = r.appendName(b, uint32(r.to))
		if !r.packet {
			b = be.AppendUint16(b, r.seq)
		}
		for _, q := range r.requests {
			b = appendShort(be.AppendUint64(b, uint64(q.key)), q.missing)
		}
	case kindSums, kindList:
		b = binary.AppendUvarint(r.appendName(b, uint32(r.to)), uint64(r.span))
		if r.kind == kindSums {
			b = binary.AppendUvarint(b, uint64(r.size))
		}
	case kindNeighbours:
		b = append(b, r.unsure)
		if r.partial {
			b[len(b)-1] |= 0x80
		}
		for _, name := range r.words {
			b = r.appendName(b, name)
		}
		return b
	case kindEcho:
		b = append(be.AppendUint16(be.AppendUint16(be.AppendUint32(b, uint32(r.to)), r.seq), uint16(r.size)), r.rate)
	case kindTalk:
		b = append(be.AppendUint16(b, r.seq), r.marks)
	case kindHead:
		b = be.AppendUint16(append(be.AppendUint16(b, r.seq), byte(r.size)), r.version)
	case kindMissing:
		b = append(be.AppendUint16(be.AppendUint32(b, uint32(r.to)), r.seq), r.marks)
	case kindDirect, kindGot:
		b = be.AppendUint16(be.AppendUint32(b, uint32(r.to)), r.seq)
	case kindCalls:
		b = append(b, byte(r.size))
	}
	for _, k := range r.keys {
		b = be.AppendUint64(b, uint64(k))
	}
	for _, w := range r.words {
		b = be.AppendUint32(b, w)
	}
	return append(b, r.data...)
}

func (r *record) nameSize() int {
	if r.packet {
		return packetNameSize
	}
	return 4
}

func (r *record) appendName(b []byte, name uint32) []byte {
	for i := r.nameSize() - 1; i >= 0; i-- {
		b = append(b, byte(name>>(8*i)))
	}
	return b
}

func appendShort(b, part []byte) []byte { return append(append(b, byte(len(part))), part...) }

// A builder fills one frame.
type builder struct {
	buf     []byte
	limit   int
	payload usage

	packet, signed bool
	acknowledges   bool // it says that a message is held
	asks           bool // it holds a request or a comparison
	talk           bool // it holds records of talk only
}

// usage is how many bytes of a frame are content, by class.
type usage [Classes]int

func (u *usage) count(r *record) {
	if r.kind == kindWhole || r.kind == kindSymbols || r.kind == kindBundle {
		u[r.class] += len(r.data)
	}
}

func newBuilder(limit int) *builder {
	return &builder{buf: make([]byte, headerSize, limit), limit: limit}
}

// recordOverhead is the most that a record's type and length take.
const recordOverhead = 3

// room is how large the body of one more record may be.
func (b *builder) room() int { return b.limit - len(b.buf) - recordOverhead }

func (b *builder) head() int {
	if b.packet {
		return packetHeaderSize
	}
	return headerSize
}

func (b *builder) empty() bool { return len(b.buf) == b.head() }

// add appends a record if it fits.
func (b *builder) add(r record) bool {
	r.packet = b.packet
	body := r.appendBody(nil)
	if len(body) > b.room() {
		return false
	}
	b.buf = append(b.buf, byte(r.kind)<<3|byte(r.class))
	b.buf = append(binary.AppendUvarint(b.buf, uint64(len(body))), body...)
	b.payload.count(&r)
	b.asks = b.asks || r.kind == kindWant || r.kind == kindSums || r.kind == kindList
	b.acknowledges = b.acknowledges || r.kind == kindHave && r.class <= Mail
	return true
}

// A reader yields zeros after the first error.
type reader struct {
	data []byte
	bad  bool
}

func (r *reader) require(ok bool) {
	if !ok {
		r.data, r.bad = nil, true
	}
}

func (r *reader) take(n int) (b []byte) {
	r.require(n <= len(r.data))
	if !r.bad {
		b, r.data = r.data[:n:n], r.data[n:]
	}
	return b
}

func (r *reader) fixed(n int) (v uint64) {
	for _, b := range r.take(n) {
		v = v<<8 | uint64(b)
	}
	return v
}

func (r *reader) number(most int) int {
	v, n := binary.Uvarint(r.data)
	r.require(n > 0 && v <= uint64(most))
	if r.bad {
		return 0
	}
	r.take(n)
	return int(v)
}

func (r *reader) rest() []byte { return r.take(len(r.data)) }

func readAll[T Key | uint32](r *reader, width int) (list []T) {
	for len(r.data) > 0 {
		list = append(list, T(r.fixed(width)))
	}
	return list
}

// parse reads a frame and skips records of unknown kinds. The result aliases frame.
func parse(frame []byte) (h header, records []record, err error) {
	r := reader{data: frame}
	h = header{uint8(r.fixed(1)), uint16(r.fixed(2)), uint32(r.fixed(3)), uint8(r.fixed(1)), uint8(r.fixed(1)), uint8(r.fixed(1)), uint8(r.fixed(1))}
	records, err = r.records(false)
	return h, records, err
}

func (r *reader) records(packet bool) (records []record, err error) {
	for len(r.data) > 0 {
		t := r.fixed(1)
		body := reader{data: r.take(r.number(len(r.data)))}
		if rec := (record{kind: kind(t >> 3), class: Class(t & 7), packet: packet}); rec.kind.known(packet) {
			rec.read(&body)
			r.require(!body.bad && len(body.data) == 0)
			records = append(records, rec)
		}
	}
	if r.bad {
		return nil, errMalformed
	}
	return records, nil
}

func (r *record) read(in *reader) {
	switch r.kind {
	case kindWhole:
		r.key = Key(in.fixed(8))
		r.note = in.take(in.number(maxNote))
		r.data = in.rest()
	case kindSymbols:
		r.key = Key(in.fixed(8))
		r.note = in.take(in.number(maxNote))
		r.size = in.number(maxBody)
		r.block = uint8(in.fixed(1))
		r.index = uint8(in.fixed(1))
		r.data = in.rest()
		in.require(int(r.block) < blocksOf(r.size) && len(r.data) > 0 && len(r.data)%symbolSize == 0)
	case kindPurge:
		r.key, r.data = Key(in.fixed(8)), in.take(len(Secret{}))
	case kindBundle:
		r.note, r.data = in.take(in.number(maxNote)), in.rest()
		in.require(r.class != File)
	case kindState:
		r.size = in.number(maxInterval)
		r.classes = uint8(in.fixed(1))
		r.words = readAll[uint32](in, 4)
		r.archive, r.classes = r.classes&0x80 != 0, r.classes&0x7f
		in.require(len(r.words) == bits.OnesCount8(r.classes))
	case kindOffer:
		r.key, r.words = Key(in.fixed(8)), []uint32{uint32(in.fixed(4))}
		in.require(r.class == Large || r.class == File)
	case kindConfirm:
		r.key, r.words = Key(in.fixed(8)), readAll[uint32](in, 4)
		in.require(len(r.words) <= maxNeighbours)
	case kindHave, kindKnown:
		r.keys = readAll[Key](in, 8)
	case kindWant:
		r.to = Name(in.fixed(r.nameSize()))
		if !r.packet {
			r.seq = uint16(in.fixed(2))
		}
		for len(in.data) > 0 {
			r.requests = append(r.requests, request{Key(in.fixed(8)), in.take(in.number(maxBlocks))})
		}
	case kindSums, kindList:
		r.to, r.span = Name(in.fixed(r.nameSize())), span(in.number(int(maxSpan)))
		if r.kind == kindSums {
			r.size = in.number(1 << 24)
		}
		r.keys = readAll[Key](in, 8)
		in.require(r.class < setCount && r.span != 0 && (r.kind == kindList || len(r.keys) >= 2 && len(r.keys) <= reconcile.MaxSums))
	case kindDigest:
		r.words = readAll[uint32](in, 4)
		in.require(len(r.words) == int(setCount))
	case kindNeighbours:
		first := uint8(in.fixed(1))
		r.unsure = first & 0x7f
		r.partial = first&0x80 != 0
		r.words = readAll[uint32](in, r.nameSize())
		in.require(len(r.words) <= maxNeighbours)
	case kindEcho:
		r.to = Name(in.fixed(4))
		r.seq = uint16(in.fixed(2))
		r.size = int(in.fixed(2))
		r.rate = uint8(in.fixed(1))
	case kindTalk:
		r.seq = uint16(in.fixed(2))
		r.marks = uint8(in.fixed(1))
		r.data = in.rest()
		in.require(len(r.data) > 0 && len(r.data) <= smallestFullFrame)
	case kindHead:
		r.seq = uint16(in.fixed(2))
		r.size = int(in.fixed(1))
		r.version = uint16(in.fixed(2))
	case kindMissing:
		r.to = Name(in.fixed(4))
		r.seq = uint16(in.fixed(2))
		r.marks = uint8(in.fixed(1))
		r.data = in.rest()
	case kindDirect:
		r.to = Name(in.fixed(4))
		r.seq = uint16(in.fixed(2))
		r.data = in.rest()
	case kindGot:
		r.to = Name(in.fixed(4))
		r.seq = uint16(in.fixed(2))
	case kindCalls:
		r.size = int(in.fixed(1))
		in.require(r.size <= 100)
	case kindGrades:
		r.data = in.rest()
	}
}
