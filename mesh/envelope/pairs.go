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

// A step by pairs has the secret once for each direct conversation of its issuer, under the next
// key of the issuer's chain there. That key is used up on both sides as a message's is, so the
// step keeps what a message in each conversation would, at a sixth of the bytes.

// A pair is a check (4 B) and an index (4 B) under a mask, and the secret under another.
const pairSize = 8 + len(key{})

func (e *epoch) pairMask(next EpochID) uint64 {
	m := identity.MAC(e.header, identity.LabelPairPlace, next[:])
	return binary.BigEndian.Uint64(m[:])
}

// masked hides the secret of an epoch, or shows it. The id makes the mask a new one even if a
// copy of the issuer uses the message key again.
func (k key) masked(next EpochID, secret []byte) key {
	out := k.derive(identity.LabelPairSecret, next[:])
	subtle.XORBytes(out[:], out[:], secret)
	return out
}

// sealPairs sorts them, so that their order says nothing.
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

// A pair is one that this device can open.
type pair struct {
	wrapped key
	useUp   func() error
}

// openPairs returns the pairs of a step that are for this device: one, or for the issuer's other
// devices and the archive many. It changes nothing.
func openPairs(k *Keyring, issuer identity.DeviceID, body startBody) (found []pair, err error) {
	next, byCheck := EpochID(body.Epoch), map[uint32][]byte{}
	for p := range slices.Chunk(body.Pairs, pairSize) {
		byCheck[binary.BigEndian.Uint32(p)] = p
	}
	err = ErrUnknownEpoch // the start of the direct conversation may be under way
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
		if message, useUp, failed := a.lend(); failed != nil {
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

// lend returns the message key of a place, and what uses it up.
func (a *attempt) lend() (message key, useUp func() error, err error) {
	if err := a.locateChain(); err != nil {
		return key{}, nil, err
	}
	k, r, c := a.keyring, a.ratchet, a.at.counter()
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

// joinByPairs opens a step by pairs. The keys go with the commit that keeps the epoch.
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
	for _, p := range pairs { // a check of 4 B fits another's pair now and then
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
		err = errors.Join(err, p.useUp())
	}
	return err
}
