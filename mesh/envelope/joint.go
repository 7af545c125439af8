package envelope

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// A joint message is one bundle that carries statements of several devices in a large group's
// epoch (key period), each with its own signature. It has no single sender and uses no key
// chain, so it has no replay protection. Use it only for idempotent statements such as
// receipts. See LARGE.md.

// MaxSigners is the most devices that sign one joint message.
const MaxSigners = format.MaxSigners

// jointAt is the position (sender's slot and message index) that is reserved to mark a joint message.
var jointAt = position{slot: 0xffff}

// A Signature is a member's slot (its index in the epoch's member list, 2 bytes), followed by
// the member's signature of its statement in a joint message.
type Signature [2 + sigSize]byte

func (s Signature) slot() uint16 { return binary.BigEndian.Uint16(s[:]) }

type jointFields struct {
	Type       Type   `cbor:"1,keyasint"`
	Body       []byte `cbor:"2,keyasint"`
	Signatures []byte `cbor:"3,keyasint"`
}

// jointSigned returns the bytes that a device signs for its statement.
func (e *epoch) jointSigned(by identity.DeviceID, t Type, said []byte) []byte {
	return slices.Concat(e.hash[:], by[:], binary.BigEndian.AppendUint64(nil, uint64(t)), said)
}

// controlKey derives the key that encrypts an epoch's joint messages.
func (t *epochTable) controlKey(e *epoch) (key, error) {
	secret, err := t.box.Get(t.box.epochID(e.id), epochSecretSize)
	if err != nil {
		return key{}, err
	}
	defer clear(secret)
	return key(secret[64:]).derive(identity.LabelJointSeal), nil
}

// A Signer creates joint messages of one type in one epoch.
type Signer struct {
	Tag identity.Tag // the address of the bundle

	keyring *Keyring
	epoch   *epoch
	kind    Type
}

// Signer returns a Signer for messages of type t. It returns ErrUnsupported unless the epoch is
// a large group's.
func (k *Keyring) Signer(id EpochID, t Type) (*Signer, error) {
	k.lock()
	defer k.mu.Unlock()
	switch e := k.epochs.byID[id]; {
	case e == nil:
		return nil, fmt.Errorf("envelope: sign: %w", ErrUnknownEpoch)
	case e.op.Kind != OpLarge:
		return nil, fmt.Errorf("envelope: sign: %w", ErrUnsupported)
	case e.roster[e.slot].Flags&MemberCompliance != 0:
		return nil, fmt.Errorf("envelope: sign: %w", ErrReceiveOnly)
	default:
		return &Signer{dayTag(e.tag, k.epochs.day(e)), k, e, t}, k.epochs.use(e)
	}
}

// Sign signs this device's statement: the message body that it would otherwise send alone.
func (s *Signer) Sign(said []byte) (out Signature) {
	self := &s.keyring.self
	sig := self.Key.Sign(identity.DomainJoint, s.epoch.jointSigned(self.Device, s.kind, said))
	binary.BigEndian.PutUint16(out[:], uint16(s.epoch.slot))
	copy(out[2:], sig[:])
	return out
}

// Seal returns the encrypted payload for the bundle with this header. Readers must be able to
// derive each signer's statement from the given body.
func (s *Signer) Seal(header, body []byte, signatures []Signature) ([]byte, error) {
	if len(signatures) == 0 || len(signatures) > MaxSigners || len(header) == 0 || len(header) > MaxHeader {
		return nil, fmt.Errorf("envelope: seal: %d signers, header of %d bytes: %w", len(signatures), len(header), ErrTooLarge)
	}
	f := jointFields{Type: s.kind, Body: body}
	for _, sig := range signatures {
		f.Signatures = append(f.Signatures, sig[:]...)
	}
	fields, err := identity.Marshal(f)
	if err != nil {
		return nil, err
	}
	k := s.keyring
	plain, err := pad(k.self.Padding, fields, nil)
	if err != nil {
		return nil, err
	}
	k.lock()
	defer k.mu.Unlock()
	control, err := k.epochs.controlKey(s.epoch)
	if err != nil {
		return nil, err
	}
	return s.epoch.binding().seal(control, jointAt, header, plain), nil
}

// ErrJoint matches the error that Open returns for a joint message that it has decrypted. See Joint.
var ErrJoint = errors.New("a joint message")

// A Joint is a decrypted joint message, which Open returns as an error that matches ErrJoint.
// Its contents are unverified until [Joint.Said] has checked them.
type Joint struct {
	Epoch      EpochID
	Type       Type
	Body       []byte
	Signatures []Signature

	epoch  *epoch
	lookup Lookup
}

func (j *Joint) Error() string { return "envelope: open: a joint message" }

// Is makes the error an ErrJoint.
func (j *Joint) Is(target error) bool { return target == ErrJoint }

func openJoint(k *Keyring, e *epoch, header, payload []byte) error {
	control, err := k.epochs.controlKey(e)
	if err != nil {
		return err
	}
	return openJointWith(k, e, control, header, payload)
}

func openJointWith(k *Keyring, e *epoch, control key, header, payload []byte) error {
	plain, err := control.open(payload[prefixSize:], messageAAD(e.hash, jointAt, header))
	if err != nil {
		return forged("open: seal")
	}
	fields, _, err := unpad(plain, 0)
	if err != nil {
		return err
	}
	j, err := e.parseJoint(fields)
	if err != nil {
		return err
	}
	j.lookup = k.self.Lookup
	return j
}

func (e *epoch) parseJoint(fields []byte) (*Joint, error) {
	const size = len(Signature{})
	var f jointFields
	if identity.UnmarshalOpen(fields, &f) != nil || len(f.Signatures) == 0 || len(f.Signatures)%size != 0 || len(f.Signatures) > MaxSigners*size {
		return nil, malformed("joint message")
	}
	j := &Joint{Epoch: e.id, Type: f.Type, Body: f.Body, epoch: e}
	for raw := range slices.Chunk(f.Signatures, size) {
		s := Signature(raw)
		if int(s.slot()) >= len(e.roster) || slices.ContainsFunc(j.Signatures, func(o Signature) bool { return o.slot() == s.slot() }) {
			return nil, malformed("joint message: slots")
		}
		j.Signatures = append(j.Signatures, s)
	}
	return j, nil
}

// Said verifies that the i-th signer signed the given body, and returns that body as a message
// from the signer's device. Do not pass the result to Accept. Errors match ErrOwn,
// ErrUnknownSender or ErrForged.
func (j *Joint) Said(i int, body []byte) (*Opened, error) {
	e, s := j.epoch, j.Signatures[i]
	m := e.roster[s.slot()]
	switch signer, known := j.lookup.Device(m.Device); {
	case int(s.slot()) == e.slot:
		return nil, fmt.Errorf("envelope: open: %w", ErrOwn)
	case m.Flags&MemberCompliance != 0:
		return nil, forged("open: signer may only receive")
	case !known:
		return nil, &UnknownDevice{m.Device}
	case signer.User != m.User || signer.Key.DeviceID() != m.Device || !signer.Key.Verify(identity.DomainJoint, e.jointSigned(m.Device, j.Type, body), s[2:]):
		return nil, forged("open: signature")
	}
	return &Opened{Epoch: e.id, Conversation: e.op.Conversation, Device: m.Device, User: m.User, Slot: s.slot(), Inner: Inner{Type: j.Type, Body: body}}, nil
}
