package envelope

import (
	"fmt"
	"slices"

	"outrider/mesh/identity"
)

// DirectConversation is the conversation of two users, or of one with
// themselves; the order does not matter.
func DirectConversation(network identity.NetworkID, a, b identity.UserID) ConversationID {
	if a.Compare(b) > 0 {
		a, b = b, a
	}
	h := identity.Hash(identity.LabelConversation, network[:], a[:], b[:])
	return ConversationID(h[:16])
}

// An OpKind says what an operation does to a conversation.
type OpKind uint8

// The operations of rooms, and those whose epochs have no parents, each of which
// stands alone: of direct conversations and of groups.
const (
	OpCreate    OpKind = 1
	OpAdd       OpKind = 2
	OpRemove    OpKind = 3
	OpSetRole   OpKind = 4
	OpSetPolicy OpKind = 5
	OpRekey     OpKind = 6
	OpMerge     OpKind = 7
	OpLeave     OpKind = 8
	OpDirect    OpKind = 9
	OpGroup     OpKind = 10 // like OpDirect, of the group that the body names
	OpLarge     OpKind = 11 // like OpGroup, with any transport: see large.go
)

// A Transport says how the secret of an epoch reaches the roster.
type Transport uint8

// The transports. Operations that start no epoch have TransportNone.
const (
	TransportNone    Transport = 0
	TransportCold    Transport = 1 // a wrap for each device, under its prekey
	TransportWarm    Transport = 2 // sealed under pairwise chains
	TransportSubtree Transport = 3 // one broadcast under tree keys
	TransportParent  Transport = 4 // one message in an epoch of which nobody is left out
	TransportPairs   Transport = 5 // one message in the epoch before, under pairwise chains
)

type opHash [32]byte

func (h opHash) epoch() EpochID { return EpochID(h[:8]) }

// An Op is a signed step of a conversation's history. Encoded it is a CBOR map
// with the keys given; the hash is over the bytes as received, so keys of
// later versions survive and count.
type Op struct {
	Kind         OpKind
	Conversation ConversationID
	Issuer       identity.DeviceID
	Nonce        [16]byte   // makes equal operations differ
	Parents      [][32]byte // hashes of the operations it follows; the first one's carry is used
	Sent         uint64     // hlc, milliseconds since 1970
	RosterHash   [32]byte   // of the epoch it starts, zero if none
	Transport    Transport
	Body         []byte // what Kind needs, at most 2 KiB
	// Commit is the hash of the secret that every wrap of the epoch carries;
	// zero if an earlier version wrote the operation. See commit.go.
	Commit [32]byte
	// Aged is for how many seconds the keys have been in use that its secret goes under.
	Aged    uint32
	Holders []uint16 // slots that get the whole tree
	// Border is set if the conversation is with another network: see border.go.
	Border identity.NetworkID
	// Replaces is the epoch that was in use when this one was made ahead of need. That epoch serves
	// for Standby seconds more: see standby.go.
	Replaces EpochID
	Standby  uint32
}

type wireOp struct {
	Suite        uint64   `cbor:"1,keyasint"`
	Kind         uint64   `cbor:"2,keyasint"`
	Conversation []byte   `cbor:"3,keyasint"`
	Issuer       []byte   `cbor:"4,keyasint"`
	Nonce        []byte   `cbor:"5,keyasint"`
	Parents      [][]byte `cbor:"6,keyasint,omitempty"`
	Sent         uint64   `cbor:"7,keyasint"`
	RosterHash   []byte   `cbor:"8,keyasint,omitempty"`
	Transport    uint64   `cbor:"9,keyasint,omitempty"`
	Body         []byte   `cbor:"10,keyasint,omitempty"`
	Commit       []byte   `cbor:"11,keyasint,omitempty"`
	Aged         uint32   `cbor:"12,keyasint,omitempty"`
	Holders      []uint16 `cbor:"13,keyasint,omitempty"`
	Border       []byte   `cbor:"14,keyasint,omitempty"`
	Replaces     []byte   `cbor:"15,keyasint,omitempty"`
	Standby      uint32   `cbor:"16,keyasint,omitempty"`
}

const maxOpBody = 2048

func (o Op) encode() ([]byte, error) {
	if len(o.Body) > maxOpBody || len(o.Parents) > MaxOpParents {
		return nil, fmt.Errorf("envelope: encode operation: %w", ErrTooLarge)
	}
	w := wireOp{
		Suite: Suite, Kind: uint64(o.Kind), Conversation: o.Conversation[:], Issuer: o.Issuer[:], Nonce: o.Nonce[:],
		Sent: o.Sent, Transport: uint64(o.Transport), Body: o.Body, Aged: o.Aged, Holders: o.Holders, Standby: o.Standby,
	}
	for _, p := range o.Parents {
		w.Parents = append(w.Parents, p[:])
	}
	if o.RosterHash != [32]byte{} {
		w.RosterHash = o.RosterHash[:]
	}
	if o.committed() {
		w.Commit = o.Commit[:]
	}
	if !o.Border.IsZero() {
		w.Border = o.Border[:]
	}
	if o.madeAhead() {
		w.Replaces = o.Replaces[:]
	}
	return identity.Marshal(w)
}

// ParseOp decodes an operation. It is authentic only if what carried it was.
func ParseOp(raw []byte) (Op, error) {
	var w wireOp
	if len(raw) > maxOp || identity.UnmarshalOpen(raw, &w) != nil {
		return Op{}, malformed("operation")
	}
	if w.Suite != Suite {
		return Op{}, fmt.Errorf("envelope: operation of suite %d: %w", w.Suite, ErrUnsupported)
	}
	if !w.wellFormed() {
		return Op{}, malformed("operation: a field has the wrong length")
	}
	o := Op{
		Kind: OpKind(w.Kind), Conversation: ConversationID(w.Conversation), Issuer: identity.DeviceID(w.Issuer),
		Nonce: [16]byte(w.Nonce), Sent: w.Sent, Transport: Transport(w.Transport), Body: w.Body, Aged: w.Aged, Holders: w.Holders, Standby: w.Standby,
	}
	for _, p := range w.Parents {
		o.Parents = append(o.Parents, [32]byte(p))
	}
	if w.RosterHash != nil {
		o.RosterHash = [32]byte(w.RosterHash)
	}
	if w.Commit != nil {
		o.Commit = [32]byte(w.Commit)
	}
	copy(o.Border[:], w.Border)
	copy(o.Replaces[:], w.Replaces)
	return o, nil
}

func (w wireOp) wellFormed() bool {
	return w.Kind <= 255 && w.Transport <= 255 &&
		len(w.Conversation) == 16 && len(w.Issuer) == 16 && len(w.Nonce) == 16 &&
		(w.RosterHash == nil || len(w.RosterHash) == 32) &&
		(w.Commit == nil || len(w.Commit) == 32 && [32]byte(w.Commit) != [32]byte{}) &&
		(w.Border == nil || len(w.Border) == 32 && [32]byte(w.Border) != [32]byte{}) &&
		(w.Replaces == nil || len(w.Replaces) == len(EpochID{}) && EpochID(w.Replaces) != EpochID{}) &&
		len(w.Body) <= maxOpBody && len(w.Parents) <= MaxOpParents && len(w.Holders) <= MaxHolders &&
		!slices.ContainsFunc(w.Parents, func(p []byte) bool { return len(p) != 32 })
}

func hashOp(network identity.NetworkID, raw []byte) opHash {
	return opHash(identity.Hash(identity.LabelEpochID, network[:], raw))
}
