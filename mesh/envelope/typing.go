package envelope

import (
	"crypto/hmac"
	"crypto/rand"
	"encoding/binary"

	"outrider/mesh/identity"
)

// TypingSize is the length in bytes of a typing indicator: nonce (8), sender's slot (2), MAC
// (14). A slot is an index in the list of members.
const TypingSize = 24

// typingHead is the length of the nonce and slot.
const typingHead = 10

// Typing returns a typing indicator that only the members of an epoch (a conversation's key
// period) can recognise. It does not reveal the epoch and changes no state. It is not signed,
// so any member could forge it. ok is false if the epoch is unknown.
func (k *Keyring) Typing(id EpochID) (sign []byte, ok bool) {
	k.lock()
	defer k.mu.Unlock()
	e := k.epochs.byID[id]
	if e == nil {
		return nil, false
	}
	sign = make([]byte, 8, TypingSize)
	rand.Read(sign)
	sign = binary.BigEndian.AppendUint16(sign, uint16(e.slot))
	return append(sign, e.typingMAC(sign)...), true
}

// WhoTypes returns the epoch and the member of a typing indicator. It computes up to one MAC
// for each epoch held.
func (k *Keyring) WhoTypes(sign []byte) (in EpochID, who Member, ok bool) {
	if len(sign) != TypingSize {
		return in, who, false
	}
	k.lock()
	defer k.mu.Unlock()
	slot := int(binary.BigEndian.Uint16(sign[8:]))
	for id, e := range k.epochs.byID {
		if slot < len(e.roster) && hmac.Equal(e.typingMAC(sign[:typingHead]), sign[typingHead:]) {
			return id, e.roster[slot], true
		}
	}
	return in, who, false
}

func (e *epoch) typingMAC(head []byte) []byte {
	m := identity.MAC(e.tag, identity.LabelEpochTyping, head)
	return m[:TypingSize-typingHead]
}
