package content

import (
	"fmt"
	"net/netip"
	"slices"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// Sizes of the fields of call signals, in bytes.
const (
	callIDSize     = 16
	callCommitSize = 32 // SHA-256
	callKeySize    = 65 // uncompressed point of P-256
	callRandomSize = 32
)

// A CallKind is the kind of a CallSignal.
type CallKind uint8

// The kinds of call signals.
const (
	CallInvite CallKind = 1 // from the caller: asks the callee's device to ring
	CallRing   CallKind = 2 // from the callee: the device is ringing
	CallAnswer CallKind = 3 // from the callee, with its key
	CallReveal CallKind = 4 // from the caller, with the key to which it committed
	CallEnd    CallKind = 5 // from either side
	maxCall             = CallEnd
)

// A CallSignal is the body of TypeCall: one step in setting up or ending a call between two
// devices. Signals are not stored in the history.
type CallSignal struct {
	Call   [callIDSize]byte
	Kind   CallKind
	Node   identity.NodeID // invite: the node that forwards the call's media
	Commit []byte          // invite: commitment to the caller's key, 32 B
	Key    []byte          // answer and reveal: public key for this call, 65 B
	Random []byte          `json:",omitempty"` // invite and answer: 32 random bytes for the call's keys; older clients send none
	Reason uint8           // end: a media.Reason; unknown values are preserved
}

type wireCall struct {
	Call   []byte `cbor:"1,keyasint"`
	Kind   uint64 `cbor:"2,keyasint"`
	Node   []byte `cbor:"3,keyasint,omitempty"`
	Commit []byte `cbor:"4,keyasint,omitempty"`
	Key    []byte `cbor:"5,keyasint,omitempty"`
	Reason uint64 `cbor:"6,keyasint,omitempty"`
	Random []byte `cbor:"7,keyasint,omitempty"`
}

// valid reports whether a signal has the fields of its kind and no others.
func (w wireCall) valid() bool {
	want := struct{ node, commit, key int }{}
	random := len(w.Random) == 0
	switch CallKind(w.Kind) {
	case CallInvite:
		want.node, want.commit = len(identity.NodeID{}), callCommitSize
		random = random || len(w.Random) == callRandomSize
	case CallAnswer:
		want.key = callKeySize
		random = random || len(w.Random) == callRandomSize
	case CallReveal:
		want.key = callKeySize
	}
	return len(w.Call) == callIDSize && w.Kind >= 1 && w.Kind <= uint64(maxCall) && len(w.Node) == want.node && len(w.Commit) == want.commit &&
		len(w.Key) == want.key && random && w.Reason <= 255 && (w.Reason == 0 || CallKind(w.Kind) == CallEnd)
}

// Encode makes the body.
func (c CallSignal) Encode() ([]byte, error) {
	w := wireCall{Call: c.Call[:], Kind: uint64(c.Kind), Commit: c.Commit, Key: c.Key, Random: c.Random, Reason: uint64(c.Reason)}
	if !c.Node.IsZero() {
		w.Node = slices.Clone(c.Node[:])
	}
	if !w.valid() {
		return nil, fmt.Errorf("envelope: encode call signal of kind %d: its fields do not fit: %w", c.Kind, format.ErrTooLarge)
	}
	return identity.Marshal(w)
}

// ParseCall reads the body of TypeCall.
func ParseCall(body []byte) (CallSignal, error) {
	var w wireCall
	if identity.UnmarshalOpen(body, &w) != nil || !w.valid() {
		return CallSignal{}, malformed("call signal")
	}
	c := CallSignal{Call: [callIDSize]byte(w.Call), Kind: CallKind(w.Kind), Commit: w.Commit, Key: w.Key, Random: w.Random, Reason: uint8(w.Reason)}
	if w.Node != nil {
		c.Node = identity.NodeID(w.Node)
		if c.Node.IsZero() {
			return CallSignal{}, malformed("call signal: node")
		}
	}
	return c, nil
}

// A CallStatus is the outcome of a call.
type CallStatus uint8

// The statuses.
const (
	CallStarting  CallStatus = 0 // the call is still running
	CallCompleted CallStatus = 1
	CallMissed    CallStatus = 2
	CallCancelled CallStatus = 3
	CallDeclined  CallStatus = 4
	maxCallStatus            = CallDeclined
)

// A CallRecord is the body of TypeCallRecord: a call's entry in the history. The caller sends
// it when the call is over.
type CallRecord struct {
	Call     [callIDSize]byte
	Status   CallStatus
	Began    uint64 // hybrid logical clock, milliseconds since 1970
	Duration uint32 // seconds from the answer to the end

	Conference *Conference `json:",omitempty"` // nil for a two-party call

	// Address is where the author's node receives media. It is sent only while the policy names
	// an archive.
	Address netip.AddrPort `json:",omitzero"`
}

type wireCallRecord struct {
	Call     []byte `cbor:"1,keyasint"`
	Status   uint64 `cbor:"2,keyasint"`
	Began    uint64 `cbor:"3,keyasint"`
	Duration uint64 `cbor:"4,keyasint,omitempty"`

	Conference *Conference `cbor:"5,keyasint,omitempty"`
	Address    string      `cbor:"6,keyasint,omitempty"`
}

// Encode makes the body.
func (c CallRecord) Encode() ([]byte, error) {
	if c.Status > maxCallStatus || c.Began > maxFix || !c.Conference.valid(c.Status) {
		return nil, fmt.Errorf("envelope: encode call record: %w", format.ErrTooLarge)
	}
	return identity.Marshal(wireCallRecord{c.Call[:], uint64(c.Status), c.Began, uint64(c.Duration), c.Conference, string(c.Address.AppendTo(nil))})
}

// ParseCallRecord reads the body of TypeCallRecord.
func ParseCallRecord(body []byte) (CallRecord, error) {
	var w wireCallRecord
	if identity.UnmarshalOpen(body, &w) != nil || len(w.Call) != callIDSize || w.Status > uint64(maxCallStatus) || w.Began > maxFix || w.Duration > maxSeconds ||
		!w.Conference.valid(CallStatus(w.Status)) {
		return CallRecord{}, malformed("call record")
	}
	address, err := netip.ParseAddrPort(w.Address)
	if err != nil || address.Addr().Zone() != "" { // a zone is free text; the record is valid without an address
		address = netip.AddrPort{}
	}
	return CallRecord{[callIDSize]byte(w.Call), CallStatus(w.Status), w.Began, uint32(w.Duration), w.Conference, address}, nil
}
