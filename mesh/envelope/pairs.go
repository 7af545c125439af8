package envelope

import (
	"bytes"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"outrider/mesh/identity"
)

// This file implements the pairs transport, which starts a large group's epoch (key period)
// with one group message. The message holds a pair for each of the issuer's direct
// conversations: the new secret, encrypted with the next key of the issuer's chain in that
// conversation. Both sides consume that key as for a normal message. This gives the same
// forward secrecy as a separate message in each conversation, at a sixth of the bytes.

// pairSize is the size of a pair: a check value (4 bytes) and a chain index (4 bytes), both
// masked with pairMask, then the masked secret.
const pairSize = 8 + len(key{})

// pairMask returns the mask for the first 8 bytes of the pair that e, a direct epoch, has for
// the new epoch.
func (e *epoch) pairMask(next EpochID) uint64 {
	m := identity.MAC(e.header, identity.LabelPairPlace, next[:])
	return binary.BigEndian.Uint64(m[:])
}

// masked encrypts or decrypts an epoch's secret by XOR with a mask derived from the message key
// k. The epoch ID keeps the mask unique even if a clone of the issuer reuses k.
func (k key) masked(next EpochID, secret []byte) key {
	out := k.derive(identity.LabelPairSecret, next[:])
	subtle.XORBytes(out[:], out[:], secret)
	return out
}

// sealPairs returns one pair for each direct epoch. The pairs are sorted, so that their order
// reveals nothing.
func (t *epochTable) sealPairs(direct []*epoch, next EpochID, wrapped key) ([]byte, error) {
	var pairs [][]byte
	for _, e := range direct {
		at, message, err := t.nextKey(e, false)
		if err != nil {
			return nil, err
		}
		secret := message.masked(next, wrapped[:])
		pairs = append(pairs, append(binary.BigEndian.AppendUint64(nil, e.pairMask(next)^uint64(at.index)), secret[:]...))
	}
	slices.SortFunc(pairs, bytes.Compare)
	return slices.Concat(pairs...), nil
}

// A pair is an entry of the message that this device has decrypted.
type pair struct {
	wrapped    key          // the new epoch's secret
	consumeKey func() error // consumes the message key
}

// openPairs decrypts the pairs that are addressed to this device. A device usually finds one.
// The issuer's other devices and the archive's device find many, because they are members of
// many of the issuer's direct conversations. openPairs changes nothing.
func openPairs(k *Keyring, issuer identity.DeviceID, body startBody) (found []pair, err error) {
	next, byCheck := EpochID(body.Epoch), map[uint32][]byte{}
	for p := range slices.Chunk(body.Pairs, pairSize) {
		byCheck[binary.BigEndian.Uint32(p)] = p
	}
	err = ErrUnknownEpoch // the direct conversation's epoch may still be in transit
	for _, e := range k.epochs.byID {
		if e.op.Kind != OpDirect {
			continue
		}
		slot, mask := e.roster.slot(issuer), e.pairMask(next)
		p := byCheck[uint32(mask>>32)]
		if p == nil || slot < 0 || slot == e.slot {
			continue
		}
		a := &attempt{keyring: k, epoch: e, at: position{uint16(slot), binary.BigEndian.Uint32(p[4:]) ^ uint32(mask)}}
		if message, useUp, failed := a.peekKey(); failed != nil {
			err = failed
		} else {
			found = append(found, pair{message.masked(next, p[8:]), useUp})
		}
	}
	if found == nil {
		return nil, fmt.Errorf("envelope: open start: %w", err)
	}
	return found, nil
}

// peekKey returns the message key at the chain position that the decryption attempt names, and
// a function that consumes the key.
func (a *attempt) peekKey() (message key, useUp func() error, err error) {
	if err := a.locateChain(); err != nil {
		return key{}, nil, err
	}
	k := a.keyring
	r := a.ratchet
	c := a.at.counter()
	store := func(err error) error {
		defer k.gaps.note(a.chains)
		return errors.Join(err, a.chains.store(k.box, k.rec))
	}
	if c < r.next {
		g, err := a.gap()
		if err != nil {
			return key{}, nil, err
		} else if g == nil || g.opened {
			return key{}, nil, ErrKeyGone
		}
		return g.key, func() error {
			if r.gaps == nil {
				r.gaps = map[uint32]*gap{}
			}
			r.gaps[c] = g
			return store(a.chains.close(k.box, a.at))
		}, nil
	}
	if c-r.next > MaxJump {
		return key{}, nil, ErrTooFarAhead
	}
	passed, message, next := r.seek(c)
	return message, func() error {
		r.advance(c, passed, next, k.age.Now)
		a.chains.dirty = true
		a.chains.version++
		return store(k.gaps.limit(a.chains, a.at.live(), len(passed), k.epochs.chains()))
	}, nil
}

// joinByPairs joins an epoch that was started with pairs. The message keys are erased in the
// same commit to disk that stores the epoch.
func joinByPairs(k *Keyring, from *epoch, issuer identity.DeviceID, body startBody) (info EpochInfo, err error) {
	for slot := range slices.Chunk(body.Gone, 2) {
		if int(binary.BigEndian.Uint16(slot)) == from.slot {
			return info, ErrNotForUs
		}
	}
	pairs, err := openPairs(k, issuer, body)
	if err != nil {
		return info, err
	}
	defer clear(pairs)
	for _, p := range pairs { // a check of 4 bytes occasionally matches another device's pair
		if info, err = joinByStep(k, p.wrapped, body, from); !errors.Is(err, ErrForged) {
			break
		}
	}
	if err != nil {
		return info, err
	}
	return info, usePairs(pairs)
}

func usePairs(pairs []pair) (err error) {
	for _, p := range pairs {
		err = errors.Join(err, p.consumeKey())
	}
	return err
}
