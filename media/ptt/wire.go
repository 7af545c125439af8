package ptt

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"slices"

	"outrider/mesh/identity"
)

// The kinds of control messages.
const (
	kindHere  = 1 // lists a node's browsers
	kindClaim = 2 // a spurt (the speech of one button press) is running
	kindEnd   = 3 // a spurt has ended
	kindHeard = 4 // users have played all of a spurt
	kindBoxes = 5 // boxes (encrypted keys) from one browser to others
)

// A controlMessage is a message between nodes. FORMAT.md lists the fields of each kind.
type controlMessage struct {
	Kind       uint8             `cbor:"1,keyasint"`
	Spurt      ID                `cbor:"2,keyasint,omitzero"`
	Page       ID                `cbor:"3,keyasint,omitzero"`
	Tag        uint8             `cbor:"4,keyasint,omitempty"`
	Precedence uint8             `cbor:"5,keyasint,omitempty"`
	Count      uint16            `cbor:"6,keyasint,omitempty"` // packets so far
	Whole      bool              `cbor:"7,keyasint,omitempty"` // the spurt is complete; the speaker also sends it as a voice note unless all listeners confirm playback
	Ask        bool              `cbor:"8,keyasint,omitempty"` // requests the recipient's browsers and running spurt
	Pages      []ID              `cbor:"9,keyasint,omitempty"`
	Vouchers   []voucher         `cbor:"10,keyasint,omitempty"`
	Users      []identity.UserID `cbor:"11,keyasint,omitempty"`
	Boxes      []Box             `cbor:"12,keyasint,omitempty"`
}

// A voucher is a device's signed statement that a browser key, at a given node, belongs to the
// device's user.
type voucher struct {
	Key   []byte `cbor:"1,keyasint"`
	Proof []byte `cbor:"2,keyasint"`
}

// Limits for one control message.
const (
	vouchersPerMessage = 32
	boxesPerMessage    = 64
)

// fits reports whether all fields are within their limits.
func (w controlMessage) fits() bool {
	return w.Tag <= maxTag && w.Precedence <= maxPrecedence && int(w.Count) <= maxPackets && len(w.Pages) <= MaxPages && len(w.Users) <= MaxPages &&
		len(w.Vouchers) <= vouchersPerMessage && !slices.ContainsFunc(w.Vouchers, func(v voucher) bool { return len(v.Key) != KeyBytes }) &&
		len(w.Boxes) <= boxesPerMessage && boxesFit(w.Boxes)
}

func boxesFit(list []Box) bool {
	return !slices.ContainsFunc(list, func(b Box) bool { return len(b.Box) == 0 || len(b.Box) > MaxBox })
}

func parseMessage(b []byte) (w controlMessage, ok bool) {
	err := identity.UnmarshalOpen(b, &w)
	return w, err == nil && w.fits()
}

// statement returns the bytes that a device signs for a voucher.
func statement(in identity.Conversation, node identity.NodeID, key []byte) []byte {
	return slices.Concat([]byte("net-page\x00"), in.ID[:], node[:], key)
}

func pageID(user identity.UserID, key []byte) ID {
	h := identity.Hash(identity.LabelNetPageID, user[:], key)
	return ID(h[:8])
}

// A cover encrypts and signs control messages. Encryption hides them from nodes that do not know
// the group's ID, and the signature identifies the sending node.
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

func (c cover) seal(node identity.PrivateKey, w controlMessage) ([]byte, error) {
	body, err := identity.Marshal(w)
	if err != nil {
		return nil, err
	}
	signature := node.Sign(identity.DomainNetWord, slices.Concat(c.in.ID[:], body))
	return c.aead.Seal(nil, nil, append(signature[:], body...), nil), nil
}

func (c cover) open(from identity.NodeID, sealed []byte) (controlMessage, bool) {
	b, err := c.aead.Open(nil, nil, sealed, nil)
	if err != nil || len(b) < identity.SignatureSize {
		return controlMessage{}, false
	}
	signature, body := b[:identity.SignatureSize], b[identity.SignatureSize:]
	if !from.PublicKey().Verify(identity.DomainNetWord, slices.Concat(c.in.ID[:], body), signature) {
		return controlMessage{}, false
	}
	return parseMessage(body)
}

const (
	maxPrecedence = 3
	alerting      = 2 // lowest precedence that has priority over other voice

	wantBit   = 0x80 // marks a datagram as a retransmission request
	maxTag    = wantBit - 1
	headBytes = 3
	wantBytes = 4 // maximum size of a retransmission request's bitmap
)

// A datagram carries one packet of a spurt or, if isRequest is set, a retransmission request.
// In a request, bit i of body asks for packet seq + i, counting from the lowest bit of the
// first byte.
type datagram struct {
	isRequest bool
	tag       uint8 // identifies the spurt among those of the speaker's node
	seq       int
	body      []byte
}

func (d datagram) encode() []byte {
	first := d.tag
	if d.isRequest {
		first |= wantBit
	}
	return append(binary.BigEndian.AppendUint16([]byte{first}, uint16(d.seq)), d.body...)
}

func parseDatagram(b []byte) (datagram, bool) {
	if len(b) <= headBytes {
		return datagram{}, false
	}
	d := datagram{b[0]&wantBit != 0, b[0] & maxTag, int(binary.BigEndian.Uint16(b[1:])), b[headBytes:]}
	return d, d.seq < maxPackets && len(d.body) <= maxPacket && (!d.isRequest || len(d.body) <= wantBytes)
}
