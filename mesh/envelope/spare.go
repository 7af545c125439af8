package envelope

import (
	"encoding/binary"
	"fmt"
	"slices"

	"outrider/mesh/identity"
)

// A SpareKey opens one message without its epoch's secret. It is for an archive user who never
// got that secret, or has lost it. The message's signature is checked as usual, so anybody may
// supply the key. It holds the epoch's ID, its header key and the message's key.
type SpareKey [len(EpochID{}) + 2*len(key{})]byte

// Format implements fmt.Formatter, so that no verb prints the key.
func (SpareKey) Format(s fmt.State, _ rune) { fmt.Fprint(s, "redacted") }

// Epoch returns the epoch of the key's message.
func (s SpareKey) Epoch() EpochID { return EpochID(s[:]) }

func (s SpareKey) header() key  { return key(s[len(EpochID{}):]) }
func (s SpareKey) message() key { return key(s[len(s)-len(key{}):]) }

func (e *epoch) spareKey(message key) (s SpareKey) {
	n := copy(s[:], e.id[:])
	n += copy(s[n:], e.header[:])
	copy(s[n:], message[:])
	return s
}

// SpareKey returns the key of the draft's message. Call it before sealing, which erases the key.
func (d *Draft) SpareKey() SpareKey {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.epoch.spareKey(d.message)
}

// SpareKey returns the key of the epoch's joint messages.
func (s *Signer) SpareKey() (SpareKey, error) {
	s.keyring.lock()
	defer s.keyring.mu.Unlock()
	control, err := s.keyring.epochs.controlKey(s.epoch)
	return s.epoch.spareKey(control), err
}

// SpareKey returns the key of a message that is opened and not yet accepted.
func (k *Keyring) SpareKey(m *Opened) (SpareKey, bool) {
	k.lock()
	defer k.mu.Unlock()
	e, at := k.epochs.byID[m.Epoch], position{m.Slot, m.Index}
	if e == nil {
		return SpareKey{}, false
	}
	g := e.member(int(m.Slot)).ratchet(at).gaps[at.counter()]
	if g == nil || !g.opened {
		return SpareKey{}, false
	}
	return e.spareKey(g.key), true
}

// OpenSpare is Open with a spare key, in an epoch that is held or described; see
// [Keyring.AddDescription]. It changes nothing, so the caller must recognise repeated messages,
// and does not pass the result to Accept.
func (k *Keyring) OpenSpare(spare SpareKey, header, payload []byte) (*Opened, error) {
	k.lock()
	defer k.mu.Unlock()
	known := k.heldOrDescribed(spare.Epoch())
	switch {
	case known == nil:
		return nil, fmt.Errorf("envelope: open: %w", ErrUnknownEpoch)
	case known.roster[known.slot].Flags&MemberCompliance == 0:
		return nil, forged("open: a spare key for an ordinary member")
	case len(header) == 0 || len(header) > MaxHeader:
		return nil, malformed(fmt.Sprintf("open: header of %d bytes", len(header)))
	}
	e := &epoch{id: known.id, op: known.op, hash: known.hash, roster: known.roster, slot: known.slot, header: spare.header()}
	at, err := e.binding().locate(payload)
	if err != nil {
		return nil, err
	}
	if at == jointAt && e.op.Kind == OpLarge {
		return nil, openJointWith(k, e, spare.message(), header, payload)
	}
	a := &attempt{keyring: k, epoch: e, at: at, compact: at.compact(), header: header, payload: payload}
	if a.compact {
		a.at.slot &^= compactSlot
	}
	if int(a.at.slot) >= len(e.roster) || e.roster[a.at.slot].Flags&MemberCompliance != 0 {
		return nil, forged("open: not from a sending member")
	}
	return a.openWith(spare.message())
}

const prekeyNumberSize = 4

// PrekeyOverhead is the number of bytes that SealToPrekey adds.
const PrekeyOverhead = prekeyNumberSize + encSize + aeadExtra

// SealToPrekey encrypts spare keys for transit to a device, whose prekey the caller has verified.
// It does not authenticate the sender.
func SealToPrekey(network identity.NetworkID, to identity.PrekeyBundle, plain []byte) ([]byte, error) {
	enc, w, err := encapsulate(network, to.Device, to.Number, to.Public)
	if err != nil {
		return nil, err
	}
	head := slices.Concat(binary.BigEndian.AppendUint32(nil, to.Number), enc)
	return export(w.x, identity.LabelSpareTransit).seal(head, plain, nil), nil
}

// OpenWithPrekey reverses SealToPrekey. The error matches ErrNoPrekey if no secret here opens the data.
func (k *Keyring) OpenWithPrekey(sealed []byte) ([]byte, error) {
	k.lock()
	defer k.mu.Unlock()
	if len(sealed) < PrekeyOverhead {
		return nil, fmt.Errorf("envelope: open spare keys: too short: %w", ErrNoPrekey)
	}
	number, rest := binary.BigEndian.Uint32(sealed), sealed[prekeyNumberSize:]
	for seed, err := range k.prekeys.Seeds(number) {
		if err != nil {
			return nil, fmt.Errorf("envelope: open spare keys: %w", err)
		}
		w, err := decapsulate(k.self.Network, k.self.Device, number, seed, rest[:encSize])
		clear(seed[:])
		if err != nil {
			continue
		}
		if plain, err := export(w.x, identity.LabelSpareTransit).open(rest[encSize:], nil); err == nil {
			return plain, nil
		}
	}
	return nil, fmt.Errorf("envelope: open spare keys: %w", ErrNoPrekey)
}
