package frameauth

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/subtle"
	"slices"

	"outrider/mesh/identity"
)

// A packet radio's frame is a MAC of the plaintext, then name, kind and counter under a mask,
// then the encrypted body. The MAC is part of the IV (as in SIV, RFC 5297), so a name and counter
// that recur after a restart do not bring the same keystream.
const (
	packetMAC   = 5
	nameSize    = 3
	counterBits = 21

	// PacketOverhead is what SealUnsigned adds to a payload. Seal adds a signature too.
	PacketOverhead = packetMAC + nameSize + 3
)

func (k kind) signed() bool { return k != kindWho && k != kindUnsigned && k != kindChain }

// short is a session as a packet radio knows it: by a name of 24 bits.
func (id sessionID) short() sessionID { return sessionID{0, id[0], id[1], id[2]} }

// cryptPacket encrypts or decrypts all after the MAC. The body's IV has the masked head.
func (k *groupKey) cryptPacket(b []byte, sealing bool) {
	mask, iv := [aes.BlockSize]byte{0}, [aes.BlockSize]byte{1}
	copy(mask[1:], b[:packetMAC])
	k.block.Encrypt(mask[:], mask[:])
	copy(iv[1:], b[:PacketOverhead])
	head := b[packetMAC:PacketOverhead]
	subtle.XORBytes(head, head, mask[:])
	if sealing {
		copy(iv[1:], b[:PacketOverhead])
	}
	cipher.NewCTR(k.block, iv[:]).XORKeyStream(b[PacketOverhead:], b[PacketOverhead:])
}

func (f frame) sealPacket(by identity.PrivateKey) []byte {
	n := uint32(f.kind)<<counterBits | f.counter
	b := slices.Concat(f.session[1:1+nameSize], []byte{byte(n >> 16), byte(n >> 8), byte(n)}, f.body)
	if f.kind.signed() {
		signature := by.Sign(identity.DomainBroadcast, f.signed())
		b = append(b, signature[:]...)
	}
	b = slices.Concat(f.key.sum(b)[:packetMAC], b)
	f.key.cryptPacket(b, true)
	return b
}

func uint24(b []byte) uint32 { return uint32(b[0])<<16 | uint32(b[1])<<8 | uint32(b[2]) }

func decryptPacket(keys []*groupKey, raw []byte) (f frame, ok bool) {
	if len(raw) < PacketOverhead {
		return f, false
	}
	for _, k := range keys {
		b := slices.Clone(raw)
		k.cryptPacket(b, false)
		if !hmac.Equal(k.sum(b[packetMAC:])[:packetMAC], b[:packetMAC]) {
			continue
		}
		n := uint24(b[packetMAC+nameSize:])
		f = frame{key: k, mac: [packetMAC]byte(b), counter: n & (1<<counterBits - 1), kind: kind(n >> counterBits), body: b[PacketOverhead:]}
		copy(f.session[1:1+nameSize], b[packetMAC:])
		if !f.kind.signed() {
			return f, true
		}
		return f.cutSignature()
	}
	return f, false
}
