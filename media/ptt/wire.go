package ptt

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"slices"

	"outrider/mesh/identity"
)

// The kinds of words between nodes.
const (
	kindHere  = 1 // the pages of a node
	kindClaim = 2 // a spurt runs
	kindEnd   = 3 // a spurt is over
	kindHeard = 4 // users have heard all of a spurt
	kindBoxes = 5 // from one page to others
)

// A word is what a node says to others, reliably.
type word struct {
	Kind       uint8             `cbor:"1,keyasint"`
	Spurt      ID                `cbor:"2,keyasint,omitzero"`
	Page       ID                `cbor:"3,keyasint,omitzero"`
	Tag        uint8             `cbor:"4,keyasint,omitempty"`
	Precedence uint8             `cbor:"5,keyasint,omitempty"`
	Count      uint16            `cbor:"6,keyasint,omitempty"` // of packets so far
	Whole      bool              `cbor:"7,keyasint,omitempty"` // no memo follows if all say that they have heard
	Ask        bool              `cbor:"8,keyasint,omitempty"` // for the other's pages and spurt
	Pages      []ID              `cbor:"9,keyasint,omitempty"`
	Vouchers   []voucher         `cbor:"10,keyasint,omitempty"`
	Users      []identity.UserID `cbor:"11,keyasint,omitempty"`
	Boxes      []Box             `cbor:"12,keyasint,omitempty"`
}

// A voucher is a device's word that a page at a node is its user's.
type voucher struct {
	Key   []byte `cbor:"1,keyasint"`
	Proof []byte `cbor:"2,keyasint"`
}

// So many of each fit into one word.
const (
	vouchersInWord = 32
	boxesInWord    = 64
)

func (w word) fits() bool {
	return w.Tag <= maxTag && w.Precedence <= maxPrecedence && int(w.Count) <= maxPackets && len(w.Pages) <= MaxPages && len(w.Users) <= MaxPages &&
		len(w.Vouchers) <= vouchersInWord && !slices.ContainsFunc(w.Vouchers, func(v voucher) bool { return len(v.Key) != KeyBytes }) &&
		len(w.Boxes) <= boxesInWord && boxesFit(w.Boxes)
}

func boxesFit(list []Box) bool {
	return !slices.ContainsFunc(list, func(b Box) bool { return len(b.Box) == 0 || len(b.Box) > MaxBox })
}

func parseWord(b []byte) (w word, ok bool) {
	err := identity.UnmarshalOpen(b, &w)
	return w, err == nil && w.fits()
}

func statement(in identity.Conversation, node identity.NodeID, key []byte) []byte {
	return slices.Concat([]byte("net-page\x00"), in.ID[:], node[:], key)
}

func pageID(user identity.UserID, key []byte) ID {
	h := identity.Hash(identity.LabelNetPageID, user[:], key)
	return ID(h[:8])
}

// A cover hides words from nodes that do not know the group, and proves who said them.
type cover struct {
	in   identity.Conversation
	aead cipher.AEAD
}

func newCover(in identity.Conversation) (cover, error) {
	key := identity.Hash(identity.LabelNetCover, in.ID[:])
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return cover{}, err
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	return cover{in, aead}, err
}

func (c cover) seal(node identity.PrivateKey, w word) ([]byte, error) {
	body, err := identity.Marshal(w)
	if err != nil {
		return nil, err
	}
	signature := node.Sign(identity.DomainNetWord, slices.Concat(c.in.ID[:], body))
	return c.aead.Seal(nil, nil, append(signature[:], body...), nil), nil
}

func (c cover) open(from identity.NodeID, sealed []byte) (word, bool) {
	b, err := c.aead.Open(nil, nil, sealed, nil)
	if err != nil || len(b) < identity.SignatureSize {
		return word{}, false
	}
	signature, body := b[:identity.SignatureSize], b[identity.SignatureSize:]
	if !from.PublicKey().Verify(identity.DomainNetWord, slices.Concat(c.in.ID[:], body), signature) {
		return word{}, false
	}
	return parseWord(body)
}

const (
	maxPrecedence = 3
	alerting      = 2 // the least precedence that goes before other voice

	wantBit   = 0x80
	maxTag    = wantBit - 1
	headBytes = 3
	wantBytes = 4 // of a want's bitmap at most
)

// A datagram has a packet of a spurt, or asks for some: bit i of body, counted from
// the lowest of its first byte, for packet seq + i.
type datagram struct {
	want bool
	tag  uint8 // of the spurt, among those of the speaker's node
	seq  int
	body []byte
}

func (d datagram) encode() []byte {
	first := d.tag
	if d.want {
		first |= wantBit
	}
	return append(binary.BigEndian.AppendUint16([]byte{first}, uint16(d.seq)), d.body...)
}

func parseDatagram(b []byte) (datagram, bool) {
	if len(b) <= headBytes {
		return datagram{}, false
	}
	d := datagram{b[0]&wantBit != 0, b[0] & maxTag, int(binary.BigEndian.Uint16(b[1:])), b[headBytes:]}
	return d, d.seq < maxPackets && len(d.body) <= maxPacket && (!d.want || len(d.body) <= wantBytes)
}
