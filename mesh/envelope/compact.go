package envelope

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/subtle"
	"encoding/binary"
	"slices"

	"outrider/mesh/identity"
)

// A Form is how a message is laid out and encrypted. See COMPACT.md. Its values are stored.
type Form uint8

// The forms, from the largest to the smallest.
const (
	FormStandard Form = iota
	FormCompact       // for packet radios
	FormUnsigned      // compact, and authenticated only by a key that two devices share
)

const (
	compactPrefix = 4 // masked slot and index, bytes
	sivSize       = 16
	minCompact    = compactPrefix + minCompactFields + sivSize

	compactSlot = 0x8000 // marks the slot of a compact message
	compactLive = 0x8000 // liveBit in its index
)

// compact tells whether a position that locate has returned is of a compact message.
func (p position) compact() bool { return p.slot&^(MaxMembers-1) == compactSlot }

// allowsUnsigned tells whether the key of a message proves its sender. Every member can
// derive every chain, so it does only if the reader is the one other member.
func (e *epoch) allowsUnsigned() bool {
	return e.op.Kind == OpDirect && len(e.roster) == 2 && e.roster[0].Flags == 0 && e.roster[1].Flags == 0
}

// formFor returns the smallest form up to want that can carry a message.
func (e *epoch) formFor(want Form, at position, header []byte, in Inner) Form {
	switch {
	case at.counter() >= compactLive || len(header) == 0 || len(header) > MaxHeader || !fitsCompact(in):
		return FormStandard
	case e.allowsUnsigned():
		return min(want, FormUnsigned)
	}
	return min(want, FormCompact)
}

// siv is both the authentication tag and the first counter block. It depends on the whole
// message, so a restored device that uses a key twice repeats no key stream.
func (e *epoch) siv(message key, at position, header, plain []byte) []byte {
	where := at.bytes()
	m := identity.MAC(message.derive(identity.LabelCompactMAC), identity.LabelCompactMAC,
		e.hash[:], where[:], binary.BigEndian.AppendUint16(nil, uint16(len(header))), header, plain)
	return m[:sivSize]
}

func (k key) ctr(siv, in []byte) []byte {
	k = k.derive(identity.LabelCompactCipher)
	block, err := aes.NewCipher(k[:])
	if err != nil {
		panic("envelope: " + err.Error()) // the key has 32 bytes
	}
	out := make([]byte, len(in))
	cipher.NewCTR(block, siv).XORKeyStream(out, in)
	return out
}

// sealCompact makes a payload. The fields say whether it is signed.
func (e *epoch) sealCompact(message key, at position, signer identity.PrivateKey, header, fields []byte) ([]byte, MessageHash) {
	signed, plain := messageSigned(e.hash, signer.Public().DeviceID(), at.index, header, fields), fields
	if fields[0]&flagSigned != 0 {
		sig := signer.Sign(identity.DomainCompact, signed)
		plain = slices.Concat(fields, sig[:])
	}
	index := uint16(at.counter())
	if at.live() {
		index |= compactLive
	}
	siv := e.siv(message, at, header, plain)
	prefix, m := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(nil, at.slot|compactSlot), index), mask(e.header, siv)
	subtle.XORBytes(prefix, prefix, m[:])
	return slices.Concat(prefix, message.ctr(siv, plain), siv), hashMessage(signed)
}

// openCompact is openSeal for a compact payload.
func (e *epoch) openCompact(message key, at position, header, payload []byte) (unsealed, error) {
	end := len(payload) - sivSize
	plain := message.ctr(payload[end:], payload[compactPrefix:end])
	switch n := len(plain) - sigSize; {
	case !hmac.Equal(payload[end:], e.siv(message, at, header, plain)):
		return unsealed{}, forged("open: seal")
	case plain[0]&flagSigned == 0 && !e.allowsUnsigned():
		return unsealed{}, forged("open: no signature, and not between two devices")
	case plain[0]&flagSigned == 0:
		return unsealed{form: FormUnsigned, fields: plain}, nil
	case n < minCompactFields:
		return unsealed{}, malformed("plaintext too short for its signature")
	default:
		return unsealed{form: FormCompact, fields: plain[:n], sig: plain[n:]}, nil
	}
}
