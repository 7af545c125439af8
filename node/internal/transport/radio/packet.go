package radio

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"net/netip"

	"outrider/mesh/identity"
)

// The first byte of a datagram. PROTOCOL.md has the format.
const (
	markFrame  = 0xB1 // the broadcast link's, opaque here
	markProbe  = 0xB2
	markRouted = 0xB3 // precedes either on a routed path. Earlier releases ignore it.
)

const (
	nonceSize = 12
	emptySize = 1 + nonceSize + 19 + 16 // mark, nonce, header, tag
)

type kind uint8

const (
	kindBeacon kind = 1 + iota
	kindTrainRequest
	kindTrain
	kindRootRequest
	kindRoot
	kindPathRequest
	kindPathAnswer
)

// Flags of a header.
const (
	flagAsks       = 1 << iota // the sender wants a beacon that echoes its session
	flagSubnet                 // sent to the subnet's broadcast address
	flagSubnetOnly             // the sender hears subnet broadcasts and no multicast
	flagHeard                  // in a train: the sender has heard a beacon of the receiver
	flagMeasured               // in a beacon: the sender has just measured
	flagRoot                   // the sender has the root record
	flagUnanswered             // the sender's verdict is fast, and its trains are late or missing
	flagPing                   // in a train request: one datagram without padding will do
)

// A ShortID is the first eight bytes of a node ID.
type ShortID uint64

// Short returns the ShortID of a node.
func Short(id identity.NodeID) ShortID { return ShortID(binary.BigEndian.Uint64(id[:])) }

type header struct {
	Kind    kind
	Flags   uint8
	Verdict verdict
	Node    ShortID
	Session uint32 // random for each start of an interface
	Seq     uint32
}

type beaconHead struct {
	Rate                   uint32
	MeshPort               uint16
	Echoes, Claims, Topics uint8
}

type beacon struct {
	rate     uint32
	meshPort uint16
	echoes   []uint32  // sessions whose beacons were heard
	claims   [][4]byte // addresses of unicast nodes that the sender serves
	topics   []advert
	pair     pairPart
}

// A pairPart ends a beacon that is sent twice, back to back.
type pairPart struct {
	Index  uint8  // 1 or 2; 0 in a single beacon
	Micros uint32 // since the first was sent
}

type trainRequest struct {
	ID   uint32
	Size uint16 // of each datagram
}

// A checkPing follows the trainRequest of a ping that belongs to a check.
type checkPing struct {
	by    method
	asked []askedNode // only these answer
}

type askedNode struct {
	Node    uint32 // the end of its ShortID
	Blocked method // what the sender has found not to reach it
	Mutual  bool   // it is to check the other direction
}

type trainPart struct {
	ID     uint32
	Index  uint8
	Micros uint32 // since the first was sent
}

type rootPart struct{ Index, Count uint8 }

// A statement is what one end of a routed path tells the other.
type statement struct {
	Offer    offer
	Verdict  verdict
	To       uint32  // the end of the ShortID that it is meant for; 0 if that is not known yet
	Site     ShortID // the same for nodes that share a subnet and are in contact
	MeshPort uint16
}

// A pathNote follows the trainRequest or trainPart of a path probe.
type pathNote struct {
	statement
	others []netip.Addr // hosts on the sender's thin paths, of the datagram's address family
}

const (
	noteHeadSize  = 17 // a statement and the number of addresses
	maxIntroduced = 12
)

// encode concatenates values of fixed size.
func encode(values ...any) (b []byte) {
	for _, v := range values {
		b, _ = binary.Append(b, binary.BigEndian, v) // fails only for types without a fixed size
	}
	return b
}

// decode is the reverse of encode. Later versions may append fields.
func decode(b []byte, values ...any) (rest []byte, ok bool) {
	for _, v := range values {
		n, err := binary.Decode(b, binary.BigEndian, v)
		if err != nil {
			return nil, false
		}
		b = b[n:]
	}
	return b, true
}

func (b beacon) encode() []byte {
	out := encode(beaconHead{b.rate, b.meshPort, uint8(len(b.echoes)), uint8(len(b.claims)), uint8(len(b.topics))}, b.echoes, b.claims, b.topics)
	if b.pair.Index != 0 {
		out = append(out, encode(b.pair)...)
	}
	return out
}

func parseBeacon(body []byte) (beacon, bool) {
	var h beaconHead
	body, ok := decode(body, &h)
	if !ok || h.Echoes > maxEchoes || h.Claims > maxClaims || h.Topics > maxTopics {
		return beacon{}, false
	}
	b := beacon{rate: h.Rate, meshPort: h.MeshPort, echoes: make([]uint32, h.Echoes), claims: make([][4]byte, h.Claims), topics: make([]advert, h.Topics)}
	body, ok = decode(body, b.echoes, b.claims, b.topics)
	decode(body, &b.pair) // it is optional
	return b, ok
}

func (p checkPing) encode() []byte { return encode(p.by, uint8(len(p.asked)), p.asked) }

func parseCheckPing(body []byte) (p checkPing, ok bool) {
	var count uint8
	body, ok = decode(body, &p.by, &count)
	if !ok || count > maxChecked {
		return checkPing{}, false
	}
	p.asked = make([]askedNode, count)
	_, ok = decode(body, p.asked)
	return p, ok
}

func (n pathNote) encode() []byte {
	b := encode(n.statement, uint8(len(n.others)))
	for _, ip := range n.others {
		b = append(b, ip.AsSlice()...)
	}
	return b
}

func parsePathNote(body []byte, from netip.Addr) (n pathNote, ok bool) {
	var count uint8
	body, ok = decode(body, &n.statement, &count)
	size := from.BitLen() / 8
	if !ok || n.Offer > offerLinks || n.Verdict > fast || count > maxIntroduced || len(body) < int(count)*size {
		return pathNote{}, false
	}
	for i := range int(count) {
		ip, _ := netip.AddrFromSlice(body[i*size : (i+1)*size])
		n.others = append(n.others, ip.Unmap())
	}
	return n, true
}

func newAEAD(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// associated binds a packet to its source, so that a recording cannot direct replies elsewhere.
func associated(from netip.Addr) []byte {
	return append([]byte("outrider/v1/probe\x00"), from.AsSlice()...)
}

func seal(key []byte, from netip.Addr, h header, body []byte) ([]byte, error) {
	aead, err := newAEAD(key)
	if err != nil {
		return nil, err
	}
	b := make([]byte, 1+nonceSize, emptySize+len(body))
	b[0] = markProbe
	if _, err := rand.Read(b[1:]); err != nil {
		return nil, err
	}
	return aead.Seal(b, b[1:], encode(h, body), associated(from)), nil
}

// open tries the keys in turn. key is nil if none fits or the packet is malformed.
func open(keys [][]byte, from netip.Addr, b []byte) (h header, body, key []byte) {
	if len(b) < emptySize || b[0] != markProbe {
		return h, nil, nil
	}
	for _, k := range keys {
		aead, err := newAEAD(k)
		if err != nil {
			continue
		}
		plain, err := aead.Open(nil, b[1:1+nonceSize], b[1+nonceSize:], associated(from))
		if err != nil {
			continue
		}
		if body, ok := decode(plain, &h); ok && h.Verdict <= fast {
			return h, body, k
		}
	}
	return h, nil, nil
}
