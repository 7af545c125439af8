package cascade

import (
	"encoding/binary"
	"time"

	"outrider/media/cascade/internal/hop"
	"outrider/mesh/cla/datagram"
	"outrider/mesh/identity"
)

// The kinds of messages. FORMAT.md has their layout.
const (
	kindAdvert = 1 + iota
	kindOpening
	kindAim
	kindControl
	kindUnknown
	kindDoubt
)

// Bits of advert.has, which say which fields are present.
const (
	hasNode = 1 << iota
	hasWay
	hasTopics
)

// Flags that share a byte with the class in an OPEN message.
const (
	flagDirected = 0x10
	flagWants    = 0x20
)

const (
	maxNodes = 1024 // nodes advertised per neighbour, and destinations per message
	maxCost  = 1 << 24
)

// An advert (ADVERT) announces the sender's route to a node. An advert with has == 0 withdraws the
// route.
type advert struct {
	index uint64 // the sender's number for the node on this link
	has   byte
	node  identity.NodeID
	way
	topics []Topic
	fresh  time.Duration // remaining time in which the node's last join justifies dialling
}

// A way holds the metrics and the path of a route.
type way struct {
	cost int
	rate int // bit/s of the slowest link
	rtt  time.Duration
	via  []uint32 // ID prefixes of the intermediate nodes, nearest first
}

// An opening (OPEN) announces a flow, which is a stream of frames, and its destinations. It
// binds the flow to a label, the number that identifies the flow on this link.
type opening struct {
	label  uint64
	origin identity.NodeID
	id     uint32
	kind
	to []short
}

// An aim (AIM) replaces the destinations of a label. An empty list releases the label.
type aim struct {
	label uint64
	to    []short
}

// A control (CONTROL) carries one control frame.
type control struct {
	label uint64
	seq   uint16
	data  []byte
}

// An unknown (UNKNOWN) reports that its sender received a frame with a label that it does not know.
type unknown struct{ label uint64 }

// A doubt (DOUBT) reports that one node gets no answer from another.
type doubt struct {
	by, of short // the node that asked, and the node that does not answer
	hops   byte  // how many more links the doubt may travel
}

var be = binary.BigEndian

// appendNum appends n as an unsigned varint.
func appendNum[N int | int64 | uint32 | uint64](p []byte, n N) []byte {
	return binary.AppendUvarint(p, uint64(n))
}

func (a advert) append(p []byte) []byte {
	p = append(appendNum(append(p, kindAdvert), a.index), a.has)
	if a.has&hasNode != 0 {
		p = append(p, a.node[:]...)
	}
	if a.has&hasWay != 0 {
		p = append(appendNum(appendNum(appendNum(p, a.cost), a.rate/100), a.rtt.Milliseconds()), byte(len(a.via)))
		for _, v := range a.via {
			p = be.AppendUint32(p, v)
		}
	}
	if a.has&hasTopics != 0 {
		p = append(p, byte(a.fresh/time.Second))
		for _, t := range a.topics {
			p = append(p, t[:]...)
		}
	}
	return p
}

func (o opening) append(p []byte) []byte {
	p = be.AppendUint32(append(appendNum(append(p, kindOpening), o.label), o.origin[:]...), o.id)
	flags := byte(o.class)
	if o.directed {
		flags |= flagDirected
	}
	if o.wants {
		flags |= flagWants
	}
	return appendShorts(appendNum(append(append(p, o.topic[:]...), flags), o.stream), o.to)
}

func (a aim) append(p []byte) []byte {
	return appendShorts(appendNum(append(p, kindAim), a.label), a.to)
}

func (c control) append(p []byte) []byte {
	return append(be.AppendUint16(appendNum(append(p, kindControl), c.label), c.seq), c.data...)
}

func (u unknown) append(p []byte) []byte { return appendNum(append(p, kindUnknown), u.label) }

func (d doubt) append(p []byte) []byte {
	return append(appendShorts(append(p, kindDoubt), []short{d.by, d.of}), d.hops)
}

func appendShorts(p []byte, all []short) []byte {
	for _, s := range all {
		p = be.AppendUint64(p, uint64(s))
	}
	return p
}

// A message is a reliable message between neighbours. Its append method encodes it.
type message interface{ append([]byte) []byte }

// parseMessage decodes a message. It returns nil if the message is malformed or of an unknown kind.
func parseMessage(raw []byte) (m message) {
	r := &datagram.Reader{Rest: raw}
	switch r.Fixed(1) {
	case kindAdvert:
		m = parseAdvert(r)
	case kindOpening:
		m = parseOpening(r)
	case kindAim:
		m = aim{r.Num(hop.MaxLabel), parseShorts(r)}
	case kindControl:
		c := control{label: r.Num(hop.MaxLabel), seq: uint16(r.Fixed(2))}
		c.data = r.Bytes(min(max(len(r.Rest), 1), MaxControl))
		m = c
	case kindUnknown:
		m = unknown{r.Num(hop.MaxLabel)}
	case kindDoubt:
		m = doubt{short(r.Fixed(8)), short(r.Fixed(8)), byte(r.Num(doubtHops))}
	}
	if r.Bad || r.More() {
		return nil
	}
	return m
}

func parseAdvert(r *datagram.Reader) advert {
	a := advert{index: r.Num(maxNodes - 1), has: byte(r.Num(hasNode | hasWay | hasTopics))}
	if a.has&hasNode != 0 {
		copy(a.node[:], r.Bytes(len(a.node)))
	}
	if a.has&hasWay != 0 {
		a.cost = int(r.Num(maxCost))
		a.rate = 100 * int(r.Num(maxRate/100))
		a.rtt = time.Duration(r.Num(uint64(maxRTT.Milliseconds()))) * time.Millisecond
		for range r.Num(MaxHops - 2) {
			a.via = append(a.via, uint32(r.Fixed(4)))
		}
	}
	if a.has&hasTopics != 0 {
		a.fresh = time.Duration(r.Num(uint64(freshFor/time.Second))) * time.Second
	}
	for a.has&hasTopics != 0 && len(r.Rest) >= len(Topic{}) && len(a.topics) <= MaxTopics {
		a.topics = append(a.topics, Topic(r.Bytes(len(Topic{}))))
	}
	return a
}

func parseOpening(r *datagram.Reader) opening {
	o := opening{label: r.Num(hop.MaxLabel)}
	copy(o.origin[:], r.Bytes(len(o.origin)))
	o.id = uint32(r.Fixed(4))
	copy(o.topic[:], r.Bytes(len(o.topic)))
	flags := byte(r.Fixed(1))
	o.class = Class(flags &^ (flagDirected | flagWants))
	o.directed = flags&flagDirected != 0
	o.wants = flags&flagWants != 0
	o.stream, o.to = uint32(r.Num(1<<32-1)), parseShorts(r)
	r.Bad = r.Bad || o.class > VideoHigh || o.wants && o.class != Control || o.label < hop.FirstLabel || len(o.to) == 0
	return o
}

func parseShorts(r *datagram.Reader) (all []short) {
	for r.More() && len(all) < maxNodes {
		all = append(all, short(r.Fixed(8)))
	}
	return all
}
