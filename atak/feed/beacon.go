package feed

import "encoding/binary"

// A beacon is the datagram with which nodes coordinate when several of them bridge one group to
// one LAN. A node sends a claim, the digest (64-bit hash) of an event, to tell the others that
// it has forwarded that event. A beacon consists of 8-byte big-endian numbers, which reveal
// nothing without the group's id:
//
//	group, node, flags<<32 | number of claims, the claims, then pairs of device and user
type beacon struct {
	group   digest
	node    digest // random at each start; the node with the lowest number forwards events
	out     bool   // the node also exports to the LAN
	claims  []digest
	devices [][2]digest // devices that are both on the LAN and clients of the node, with their users
}

// Limits of a beacon.
const (
	maxClaims  = 64
	maxDevices = 256
)

func (b beacon) bytes() (out []byte) {
	head := digest(len(b.claims))
	if b.out {
		head |= 1 << 32
	}
	numbers := append([]digest{b.group, b.node, head}, b.claims...)
	for _, pair := range b.devices {
		numbers = append(numbers, pair[:]...)
	}
	for _, n := range numbers {
		out = binary.BigEndian.AppendUint64(out, uint64(n))
	}
	return out
}

func parseBeacon(raw []byte) (b beacon, ok bool) {
	if len(raw) < 24 || len(raw)%8 != 0 || len(raw) > 8*(3+maxClaims+2*maxDevices) {
		return b, false
	}
	numbers := make([]digest, len(raw)/8)
	for i := range numbers {
		numbers[i] = digest(binary.BigEndian.Uint64(raw[8*i:]))
	}
	claims, rest := uint32(numbers[2]), numbers[3:]
	if claims > maxClaims || int(claims) > len(rest) || (len(rest)-int(claims))%2 != 0 {
		return b, false
	}
	b = beacon{group: numbers[0], node: numbers[1], out: numbers[2]>>32&1 == 1, claims: rest[:claims]}
	for rest = rest[claims:]; len(rest) > 0; rest = rest[2:] {
		b.devices = append(b.devices, [2]digest(rest))
	}
	return b, true
}
