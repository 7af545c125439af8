package envelope

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// TypeStart is the type of a message that starts an epoch of a large group: see OpenStart.
const TypeStart = format.TypeStart

// A startBody is the body of TypeStart. It has Secret, Seals or Pairs.
type startBody struct {
	Epoch   []byte `cbor:"1,keyasint"`
	Secret  []byte `cbor:"2,keyasint,omitempty"`
	Seals   []byte `cbor:"3,keyasint,omitempty"` // see sealUnder
	Opening []byte `cbor:"4,keyasint,omitempty"` // sealed; absent: it is a bundle of its own
	Pairs   []byte `cbor:"5,keyasint,omitempty"` // see sealPairs
	Gone    []byte `cbor:"6,keyasint,omitempty"` // with Pairs: the slots that need not wait for theirs
}

func parseStartBody(body []byte) (b startBody, err error) {
	if identity.UnmarshalOpen(body, &b) != nil || len(b.Epoch) != len(EpochID{}) || len(b.Seals)%branchSealSize != 0 ||
		len(b.Secret) != 0 && len(b.Secret) != len(key{}) || min(len(b.Secret), 1)+min(len(b.Seals), 1)+min(len(b.Pairs), 1) != 1 ||
		len(b.Pairs)%pairSize != 0 || len(b.Gone)%2 != 0 || len(b.Pairs) > 0 && b.Opening == nil {
		return b, malformed("start of an epoch")
	}
	return b, nil
}

// An opening is what the secret of a large epoch opens: its operation and its roster.
type opening struct {
	Op        []byte `cbor:"1,keyasint"`
	Signature []byte `cbor:"2,keyasint"`           // the issuer's, with a root of zeros
	Gone      []byte `cbor:"3,keyasint,omitempty"` // slots of the epoch that the step is sealed in
	Come      []byte `cbor:"4,keyasint,omitempty"` // a roster of those who are not in that
}

func (k key) openingKey() key { return k.derive(identity.LabelOpening) }

func (k key) openingTag() identity.Tag {
	m := identity.MAC(k, identity.LabelOpeningTag)
	return identity.Tag(m[:8])
}

func openingAAD(header []byte) []byte { return append(identity.LabelOpening.Prefix(), header...) }

// An expected secret waits for its opening, in memory: what brought it is not used up.
type expected struct {
	wrapped key
	by      identity.DeviceID
	asked   int64 // by the keyring's age
}

const (
	// maxExpected is how many are watched for, and maxExpectedOfOne how many of one sender.
	maxExpected, maxExpectedOfOne = 256, 16
	// expectFor is how long an opening is watched for after its secret was opened last.
	expectFor = time.Hour
)

// expect has the tag of a secret's opening watched.
func (k *Keyring) expect(wrapped key, by identity.DeviceID) error {
	maps.DeleteFunc(k.expected, func(_ identity.Tag, x expected) bool { return k.age.Since(x.asked) > expectFor })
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
		for other := range k.expected { // any: so nobody can keep all places
			delete(k.expected, other)
			break
		}
	}
	k.expected[tag] = expected{wrapped, by, k.age.Now}
	return fmt.Errorf("envelope: open epoch: %w", ErrOpening)
}

// OpenStart takes an opened message of TypeStart, as OpenEpoch takes a wrap. The message is
// to be accepted only if the error is nil or one that drops it.
//
// ErrOpening, ErrUnknownEpoch, ErrBusy: refuse it, and open it again later.
// ErrNotForUs: this device is not in the epoch, or gets it another way.
// ErrKeyGone, ErrTooFarAhead: only a new epoch helps.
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
		pairs, _ := openPairs(k, m.Device, body) // their keys would open the step for whoever takes this device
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

func joinByStep(k *Keyring, wrapped key, body startBody, from *epoch) (EpochInfo, error) {
	fields, err := wrapped.openingKey().open(body.Opening, identity.LabelOpening.Prefix())
	if err != nil {
		return EpochInfo{}, forged("open start: seal")
	}
	return k.joinBy(wrapped, fields, from.roster)
}

func (t *epochTable) startedBy(wrapped key) bool {
	commit := commitment(wrapped)
	return slices.ContainsFunc(slices.Collect(maps.Values(t.byID)), func(e *epoch) bool { return e.op.Commit == commit })
}

// openOpening opens the bundle that an expected secret has waited for.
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
	if info.Opening = err == nil; err == nil {
		delete(k.expected, tag)
	}
	return info, err
}

// joinBy keeps the epoch of an opening.
func (k *Keyring) joinBy(wrapped key, fields []byte, before roster) (EpochInfo, error) {
	e, err := k.self.readOpening(wrapped, fields, before)
	if err != nil {
		return EpochInfo{}, err
	}
	in := &incoming{epoch: e, wrapped: wrapped}
	defer in.clear()
	return k.adopt(in)
}

// readOpening believes an opening when signature and authorisation hold, and the secret
// is the one that it names. It changes nothing.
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
