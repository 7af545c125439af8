package envelope

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// TypeStart is the type of a message that starts an epoch (key period) of a large group. See
// OpenStart.
const TypeStart = format.TypeStart

// A startBody is the body of TypeStart. It carries the new epoch's secret in exactly one of the
// fields Secret, Seals and Pairs.
type startBody struct {
	Epoch   []byte `cbor:"1,keyasint"`
	Secret  []byte `cbor:"2,keyasint,omitempty"`
	Seals   []byte `cbor:"3,keyasint,omitempty"` // the secret under keys of the group's key tree; see sealUnder
	Opening []byte `cbor:"4,keyasint,omitempty"` // the encrypted opening (see that type); absent if it is sent as a separate bundle
	Pairs   []byte `cbor:"5,keyasint,omitempty"` // the secret under keys of direct conversations; see sealPairs
	Gone    []byte `cbor:"6,keyasint,omitempty"` // with Pairs: the slots (roster indexes) of removed members, so that they do not wait for a key to decrypt Pairs
}

func parseStartBody(body []byte) (b startBody, err error) {
	if identity.UnmarshalOpen(body, &b) != nil || len(b.Epoch) != len(EpochID{}) || len(b.Seals)%branchSealSize != 0 ||
		len(b.Secret) != 0 && len(b.Secret) != len(key{}) || min(len(b.Secret), 1)+min(len(b.Seals), 1)+min(len(b.Pairs), 1) != 1 ||
		len(b.Pairs)%pairSize != 0 || len(b.Gone)%2 != 0 || len(b.Pairs) > 0 && b.Opening == nil {
		return b, malformed("start of an epoch")
	}
	return b, nil
}

// An opening holds a large epoch's signed operation and its roster (member list). It is
// encrypted with a key derived from the epoch's secret.
type opening struct {
	Op        []byte `cbor:"1,keyasint"`
	Signature []byte `cbor:"2,keyasint"`           // the issuer's signature; zeros stand for the Merkle root that other epochs sign
	Gone      []byte `cbor:"3,keyasint,omitempty"` // removed members, as slots in the earlier epoch that carries this message
	Come      []byte `cbor:"4,keyasint,omitempty"` // an encoded roster of the added members
}

func (k key) openingKey() key { return k.derive(identity.LabelOpening) }

func (k key) openingTag() identity.Tag {
	m := identity.MAC(k, identity.LabelOpeningTag)
	return identity.Tag(m[:8])
}

func openingAAD(header []byte) []byte { return append(identity.LabelOpening.Prefix(), header...) }

// An expected is an epoch secret whose opening has not arrived yet. It is kept only in memory.
// That is safe because the message that brought the secret has not been accepted yet, so it can
// be decrypted again after a restart.
type expected struct {
	wrapped  key               // the secret
	by       identity.DeviceID // its sender
	openedAt int64             // the keyring's age when the secret's message was last decrypted
}

const (
	// maxExpected limits the secrets that wait, and maxExpectedOfOne those from one sender.
	maxExpected, maxExpectedOfOne = 256, 16
	// expectFor is how long a secret waits after its message was last decrypted.
	expectFor = time.Hour
)

// expect makes the keyring watch for the tag (bundle address) of a secret's opening. It returns
// ErrOpening, or ErrBusy if the sender has too many secrets waiting.
func (k *Keyring) expect(wrapped key, by identity.DeviceID) error {
	maps.DeleteFunc(k.expected, func(_ identity.Tag, x expected) bool { return k.age.Since(x.openedAt) > expectFor })
	tag := wrapped.openingTag()
	_, have := k.expected[tag]
	others := 0
	for _, x := range k.expected {
		if x.by == by {
			others++
		}
	}
	if !have && others >= maxExpectedOfOne {
		return fmt.Errorf("envelope: open epoch: %w", ErrBusy)
	}
	if !have && len(k.expected) >= maxExpected {
		for other := range k.expected { // evict an arbitrary entry, so that nobody can occupy all of them
			delete(k.expected, other)
			break
		}
	}
	k.expected[tag] = expected{wrapped, by, k.age.Now}
	return fmt.Errorf("envelope: open epoch: %w", ErrOpening)
}

// OpenStart processes a decrypted TypeStart message. It is the counterpart of OpenEpoch, which
// processes a secret that was encrypted to a prekey. Accept the message only if the error is
// nil or permanent.
//   - ErrOpening, ErrUnknownEpoch, ErrBusy: refuse the message, and open it again later.
//   - ErrNotForUs: this device is not in the epoch, or receives it by another transport.
//   - ErrKeyGone, ErrTooFarAhead: only a new epoch helps.
func (k *Keyring) OpenStart(m *Opened) (EpochInfo, error) {
	body, err := parseStartBody(m.Inner.Body)
	if err != nil {
		return EpochInfo{}, err
	}
	k.lock()
	defer k.mu.Unlock()
	if e := k.epochs.byID[EpochID(body.Epoch)]; e != nil {
		info := k.epochs.info(e)
		info.Known = true
		if len(body.Pairs) == 0 {
			return info, nil
		}
		pairs, _ := openPairs(k, m.Device, body) // consume the message keys, or a thief of this device could decrypt the pairs
		defer clear(pairs)
		return info, usePairs(pairs)
	}
	from := k.epochs.byID[m.Epoch]
	var wrapped key
	defer clear(wrapped[:])
	switch {
	case from == nil:
		err = ErrUnknownEpoch
	case len(body.Pairs) > 0:
		return joinByPairs(k, from, m.Device, body)
	case len(body.Secret) > 0:
		wrapped = key(body.Secret)
	case !from.op.dealt():
		err = forged("open start: no tree")
	default:
		wrapped, err = k.epochs.openUnder(from, body.Seals, EpochID(body.Epoch))
	}
	if err != nil {
		return EpochInfo{}, err
	}
	if body.Opening == nil {
		if k.epochs.startedBy(wrapped) {
			return EpochInfo{}, forged("open start: the secret of another epoch")
		}
		return EpochInfo{}, k.expect(wrapped, m.Device)
	}
	return joinByStep(k, wrapped, body, from)
}

// joinByStep joins an epoch whose opening is inside the TypeStart message. The last parameter
// is the earlier epoch in which that message arrived.
func joinByStep(k *Keyring, wrapped key, body startBody, from *epoch) (EpochInfo, error) {
	fields, err := wrapped.openingKey().open(body.Opening, identity.LabelOpening.Prefix())
	if err != nil {
		return EpochInfo{}, forged("open start: seal")
	}
	return k.joinBy(wrapped, fields, from.roster)
}

// startedBy reports whether a held epoch has this secret.
func (t *epochTable) startedBy(wrapped key) bool {
	commit := commitment(wrapped)
	return slices.ContainsFunc(slices.Collect(maps.Values(t.byID)), func(e *epoch) bool { return e.op.Commit == commit })
}

// openOpening decrypts the bundle for which a secret was waiting, and joins its epoch.
func (k *Keyring) openOpening(tag identity.Tag, header, payload []byte) (EpochInfo, error) {
	wrapped := k.expected[tag].wrapped
	defer clear(wrapped[:])
	plain, err := wrapped.openingKey().open(payload, openingAAD(header))
	if err != nil {
		return EpochInfo{}, forged("open epoch: seal of the opening")
	}
	fields, _, err := unpad(plain, 0)
	if err != nil {
		return EpochInfo{}, err
	}
	info, err := k.joinBy(wrapped, fields, nil)
	info.Opening = err == nil
	if err == nil {
		delete(k.expected, tag)
	}
	return info, err
}

// joinBy verifies a decrypted opening and adds its epoch to the keyring. The parameter "before"
// is the roster to which the opening's changes apply, or nil if the opening lists all members.
func (k *Keyring) joinBy(wrapped key, fields []byte, before roster) (EpochInfo, error) {
	e, err := k.self.readOpening(wrapped, fields, before)
	if err != nil {
		return EpochInfo{}, err
	}
	in := &incoming{epoch: e, wrapped: wrapped}
	defer in.clear()
	return k.adopt(in)
}

// readOpening returns the epoch of an opening, after checking its signature, its issuer's
// authorisation and its commitment to the secret. It changes nothing.
func (s *Self) readOpening(wrapped key, fields []byte, before roster) (*epoch, error) {
	var o opening
	if identity.UnmarshalOpen(fields, &o) != nil || len(o.Signature) != sigSize {
		return nil, malformed("opening")
	}
	ros, err := before.changed(o.Gone, o.Come)
	if err != nil {
		return nil, err
	}
	e, err := s.readStart(frame{Op: o.Op, Roster: ros.encode()})
	if err != nil {
		return nil, err
	}
	signer, err := s.issuer(e)
	if err != nil {
		return nil, err
	}
	if e.op.Kind != OpLarge || e.op.Commit != commitment(wrapped) || !signer.Verify(identity.DomainEpoch, epochSigned(e.hash, treeHash{}), o.Signature) {
		return nil, forged("open epoch: not the opening of its secret")
	}
	e.proof = append(make([]byte, len(treeHash{})), o.Signature...)
	return e, nil
}
