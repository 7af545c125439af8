package stranger

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fxamacker/cbor/v2"
)

// This file parses and validates one signed operation, a change to a room's members or
// settings, without regard to the room's history (ROOMS.md, "Format", and ENVELOPE.md, section
// 4).

// The failure classes of ENVELOPE.md, section 10. Their texts match the test vectors.
var (
	errMalformed     = errors.New("malformed")
	errForged        = errors.New("forged")
	errUnsupported   = errors.New("unsupported")
	errUnknownSender = errors.New("unknown-sender")
)

const (
	kindCreate = 1 + iota
	kindAdd
	kindRemove
	kindSetRole
	kindSetPolicy
	kindRekey
	kindMerge
	kindLeave
)

const (
	roleMember = 1 + iota
	roleModerator
	roleOwner
)

// An ID identifies a user, a device or a room.
type ID = [16]byte

// A Hash identifies an operation.
type Hash = [32]byte

type opFields struct {
	Suite        uint64   `cbor:"1,keyasint"`
	Kind         uint64   `cbor:"2,keyasint"`
	Conversation []byte   `cbor:"3,keyasint"`
	Issuer       []byte   `cbor:"4,keyasint"`
	Nonce        []byte   `cbor:"5,keyasint"`
	Parents      [][]byte `cbor:"6,keyasint"`
	Sent         uint64   `cbor:"7,keyasint"`
	Body         []byte   `cbor:"10,keyasint"`
}

type opBody struct {
	Grant          []byte          `cbor:"1,keyasint"`
	Users          []byte          `cbor:"2,keyasint"`
	Role           int             `cbor:"3,keyasint"`
	Title          *string         `cbor:"4,keyasint"`
	Description    *string         `cbor:"5,keyasint"`
	Lifetime       *uint32         `cbor:"6,keyasint"`
	Burn           *uint32         `cbor:"7,keyasint"`
	ModeratorsOnly *bool           `cbor:"8,keyasint"`
	Group          bool            `cbor:"9,keyasint"`
	Delete         cbor.RawMessage `cbor:"10,keyasint"`
}

// An operation is one signed change in a room's history.
type operation struct {
	opFields
	opBody
	hash            Hash
	root, signature []byte
	named           []ID // Users, split into IDs

	// Set when the RoomLog accepts the operation.
	by      Signer
	parents []*operation
	grant   *operation          // gave the issuer its role; nil for a create and for an admin's operation
	past    map[*operation]bool // all ancestors
	depth   int
	needs   int // the role that the issuer needs
}

// strict decodes CBOR as ENVELOPE.md section 2 requires, so that no operation can be read in
// two ways.
var strict = func() cbor.DecMode {
	m, err := cbor.DecOptions{
		DupMapKey: cbor.DupMapKeyEnforcedAPF, IndefLength: cbor.IndefLengthForbidden, TagsMd: cbor.TagsForbidden,
		MaxNestedLevels: 8, MaxArrayElements: 4096,
	}.DecMode()
	if err != nil {
		panic(err)
	}
	return m
}()

func parseOperation(network, raw []byte) (*operation, error) {
	n := len(raw) - 32 - 64
	if n < 1 || n > 4096 {
		return nil, fmt.Errorf("%w: %d bytes", errMalformed, len(raw))
	}
	raw = bytes.Clone(raw)
	o := &operation{hash: hash("epoch-id", network, raw[:n]), root: raw[n : n+32], signature: raw[n+32:]}
	if err := strict.Unmarshal(raw[:n], &o.opFields); err != nil {
		return nil, fmt.Errorf("%w: %v", errMalformed, err)
	}
	if o.Suite != 1 || o.Kind > kindLeave {
		return nil, fmt.Errorf("%w: suite %d, kind %d", errUnsupported, o.Suite, o.Kind)
	}
	if !o.fieldsFit() {
		return nil, fmt.Errorf("%w: fields of the operation", errMalformed)
	}
	if err := strict.Unmarshal(o.Body, &o.opBody); err != nil {
		return nil, fmt.Errorf("%w: body: %v", errMalformed, err)
	}
	if o.Role > roleOwner {
		return nil, fmt.Errorf("%w: role %d", errUnsupported, o.Role)
	}
	for u := o.Users; len(u) >= 16; u = u[16:] {
		o.named = append(o.named, ID(u))
	}
	if !o.valuesFit() || !o.keysFit() {
		return nil, fmt.Errorf("%w: body of kind %d", errMalformed, o.Kind)
	}
	return o, nil
}

func (o *operation) fieldsFit() bool {
	if len(o.Conversation) != 16 || len(o.Issuer) != 16 || len(o.Nonce) != 16 || len(o.Body) > 2048 || len(o.Parents) > 16 ||
		slices.ContainsFunc(o.Parents, func(p []byte) bool { return len(p) != 32 }) {
		return false
	}
	if o.Kind == kindCreate {
		return len(o.Parents) == 0 && ID(o.Conversation) == ID{}
	}
	return len(o.Parents) > 0
}

// valuesFit checks the body's values against the limits in the specification's table of keys.
func (o *operation) valuesFit() bool {
	for i := 1; i < len(o.named); i++ {
		if compareIDs(o.named[i-1], o.named[i]) >= 0 {
			return false
		}
	}
	return (o.Grant == nil || len(o.Grant) == 32) && len(o.Users)%16 == 0 && len(o.named) <= 120 &&
		(o.Title == nil || *o.Title != "" && plainText(*o.Title, 128)) &&
		(o.Description == nil || plainText(strings.ReplaceAll(*o.Description, "\n", " "), 1024))
}

// keysFit checks that the body has the fields that its kind requires, and no others.
func (o *operation) keysFit() bool {
	users := len(o.named) > 0
	role := o.Role != 0
	sets := o.Title != nil || o.Description != nil || o.setsRoomOnly()
	if o.Kind == kindCreate {
		return o.Grant == nil && !users && !role && o.Title != nil && !(o.Group && o.setsRoomOnly())
	}
	if o.Group {
		return false
	}
	switch o.Kind {
	case kindAdd:
		return users && (o.Role == roleMember || o.Role == roleModerator) && !sets
	case kindRemove:
		return users && !role && !sets
	case kindSetRole:
		return users && o.Role >= roleMember && !sets && (o.Role != roleOwner || len(o.named) == 1)
	case kindSetPolicy:
		return !users && !role
	case kindRekey, kindMerge, kindLeave:
		return !users && !role && !sets
	}
	return false
}

// setsRoomOnly reports whether o has a setting that rooms have and groups lack.
func (o *operation) setsRoomOnly() bool {
	return o.Lifetime != nil || o.Burn != nil || o.ModeratorsOnly != nil
}

func plainText(s string, limit int) bool {
	return len(s) <= limit && !strings.ContainsFunc(s, func(r rune) bool {
		return r <= 0x1f || r >= 0x7f && r <= 0x9f || r >= 0x2028 && r <= 0x202e || r >= 0x2066 && r <= 0x2069
	})
}

func compareIDs(a, b ID) int { return bytes.Compare(a[:], b[:]) }
