package tree

import (
	"bytes"
	"net/netip"
	"slices"

	"outrider/mesh/identity"
)

// An ID names a node in beacons. It is drawn at each start, and is never 0.
type ID uint32

// A Beacon is what a node adds, encrypted, to the beacons and probe responses of its hotspot.
type Beacon struct {
	Password string `cbor:"1,keyasint"`           // of the hotspot
	Subnet   []byte `cbor:"2,keyasint"`           // the first three bytes of the hotspot's address
	Path     []ID   `cbor:"3,keyasint"`           // from the root of its tree to the node itself
	Slot     uint8  `cbor:"4,keyasint,omitempty"` // its index in its parent's Children
	Children []ID   `cbor:"5,keyasint,omitempty"` // by slot; 0 or absent for a free one
}

func (b Beacon) self() ID { return b.Path[len(b.Path)-1] }

func (b Beacon) isChildOf(id ID) bool { return len(b.Path) > 1 && b.Path[len(b.Path)-2] == id }

// holder returns the child that has a slot, or 0.
func (b Beacon) holder(slot uint8) ID {
	if int(slot) >= len(b.Children) {
		return 0
	}
	return b.Children[slot]
}

// address returns the address on this node's hotspot that belongs to a slot.
func (b Beacon) address(slot uint8) netip.Prefix {
	return netip.PrefixFrom(netip.AddrFrom4([4]byte{b.Subnet[0], b.Subnet[1], b.Subnet[2], firstHost + slot}), 24)
}

func (b Beacon) valid() bool {
	return len(b.Subnet) == 3 && b.address(0).Addr().IsPrivate() && b.Slot < MaxChildren && len(b.Children) <= MaxChildren &&
		len(b.Path) > 0 && len(b.Path) <= maxPath && !slices.Contains(b.Path, 0)
}

// Equal reports whether two beacons say the same.
func (b Beacon) Equal(o Beacon) bool {
	return b.Password == o.Password && bytes.Equal(b.Subnet, o.Subnet) && b.Slot == o.Slot && slices.Equal(b.Path, o.Path) && slices.Equal(b.Children, o.Children)
}

const vendorElement = 221 // the ID of a vendor-specific element in IEEE 802.11

// elementPrefix is a locally administered identifier in place of a vendor's, and the format's version.
var elementPrefix = []byte{0x6e, 0x75, 0x74, 1}

// aad binds an element to its hotspot, so that a copy under another name does not open.
func aad(ssid string) []byte { return slices.Concat(elementPrefix, []byte(ssid)) }

// Element returns the beacon as a vendor-specific element for the hotspot ssid.
func (b Beacon) Element(key [32]byte, ssid string) ([]byte, error) {
	plain, err := identity.Marshal(b)
	if err != nil {
		return nil, err
	}
	body := slices.Concat(elementPrefix, identity.Seal(key, plain, aad(ssid)))
	return append([]byte{vendorElement, byte(len(body))}, body...), nil
}

// A Kind says what a hotspot's elements have revealed.
type Kind uint8

// The kinds of hotspot.
const (
	Plain      Kind = iota // it has no element of a node, or has withdrawn it
	Unreadable             // of another network, or with a newer network secret than this node has
	Outdated               // with an earlier network secret: it has been away, or is revoked
	Current
)

// Read looks for a node's element among those of the hotspot ssid. keys has the newest first.
func Read(elements []byte, ssid string, keys [][32]byte) (Beacon, Kind) {
	kind := Plain
	for len(elements) >= 2 && len(elements) >= 2+int(elements[1]) {
		id, body := elements[0], elements[2:2+int(elements[1])]
		elements = elements[2+len(body):]
		encrypted, ours := bytes.CutPrefix(body, elementPrefix)
		if id != vendorElement || !ours {
			continue
		}
		kind = Unreadable
		for age, key := range keys {
			var b Beacon
			plain, err := identity.Open(key, encrypted, aad(ssid))
			switch {
			case err != nil || identity.UnmarshalOpen(plain, &b) != nil || !b.valid():
			case age > 0:
				return b, Outdated
			default:
				return b, Current
			}
		}
	}
	return Beacon{}, kind
}
