// Package format declares what envelope shares with content and fileseal, so that
// envelope can import those two. Everybody else uses these names through envelope.
package format

import (
	"encoding/hex"
	"errors"
	"fmt"
	"time"
)

// Error classes, documented in package envelope.
var (
	ErrMalformed   = errors.New("malformed")
	ErrForged      = errors.New("forged")
	ErrUnsupported = errors.New("unsupported version")
	ErrTooLarge    = errors.New("too large")
)

// Limits, documented in package envelope.
const (
	MaxBody    = 60_000
	MaxMembers = 1024
	MaxJump    = 5000
	MaxSigners = 32
)

// LiveBit marks indexes of the chain for live positions.
const LiveBit = 1 << 31

// TypeStart is the type of a message that starts an epoch of a large group.
const TypeStart Type = 20

// An EpochID is the first 8 bytes of the hash of the operation that started
// the epoch. The operation names its issuer, so nobody can make another
// device's epoch.
type EpochID [8]byte

func (id EpochID) String() string { return hex.EncodeToString(id[:]) }

// IsZero reports whether id is unset.
func (id EpochID) IsZero() bool { return id == EpochID{} }

// MarshalText returns the text form.
func (id EpochID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText reads the text form.
func (id *EpochID) UnmarshalText(b []byte) error {
	if len(b) != 2*len(id) {
		return fmt.Errorf("envelope: parse epoch id: %w", ErrMalformed)
	}
	if _, err := hex.Decode(id[:], b); err != nil {
		return fmt.Errorf("envelope: parse epoch id: %w", ErrMalformed)
	}
	return nil
}

// A ConversationID names a direct conversation or a room. It never leaves the seal.
type ConversationID [16]byte

func (c ConversationID) String() string { return hex.EncodeToString(c[:]) }

// IsZero reports whether c is unset.
func (c ConversationID) IsZero() bool { return c == ConversationID{} }

// A Ref names one message.
type Ref struct {
	Epoch EpochID
	Slot  uint16
	Index uint32
}

// A Range is a stretch of indexes, both ends included.
type Range struct{ From, To uint32 }

// A ChainRanges names messages of one member of an epoch by their indexes.
type ChainRanges struct {
	Epoch  EpochID
	Slot   uint16
	Ranges []Range // ascending
}

// Holes counts the indexes of mail that are not in the ranges and lie before one that is. Live
// positions do not count: each takes the place of the one before.
func (c ChainRanges) Holes() (n int) {
	next := uint32(0)
	for _, r := range c.Ranges {
		if r.From&LiveBit == 0 {
			n, next = n+int(r.From-next), r.To+1
		}
	}
	return n
}

// A Type says what the body of an Inner is; package content has the types and
// their bodies. Unknown types are handed on as they are.
type Type uint64

// A MessageHash is the first 8 bytes of the hash of what a message's sender
// signed. Messages name the ones they follow by it.
type MessageHash [8]byte

// A RevocationHead says up to where a sender knows the revocations: sequence
// number and the first bytes of the newest hash. Zero means none.
type RevocationHead struct {
	Sequence uint32
	Hash     [4]byte
}

// An Inner is what is inside a seal.
type Inner struct {
	Type    Type
	Sent    uint64        // hlc, milliseconds since 1970: with the device it names the content, and orders what the device sends
	Ahead   uint64        `json:",omitempty"` // milliseconds by which Sent is ahead of the sender's clock, because that stood ahead before
	Unsure  bool          `json:",omitempty"` // nothing but a battery vouched for the sender's clock
	TTL     time.Duration // from Sent; whole seconds, 0 for none
	Burn    time.Duration // from the first display; whole seconds, 0 for none
	Parents []MessageHash // newest messages of the conversation the sender knows
	Head    RevocationHead
	Body    []byte // see package content
	// FirstHops is the hop count with which the bundle left its author.
	FirstHops uint8 `json:",omitempty"`
	// Moment is where it stands in its conversation, in milliseconds: Written or later. 0 says nothing.
	Moment uint64 `json:",omitempty"`
	// Beside is what belongs to the body, and readers from before could not skip there.
	Beside []byte `json:",omitempty"`
}

// Written is when it was written by the sender's clock, milliseconds since 1970.
func (in Inner) Written() uint64 { return in.Sent - min(in.Ahead, in.Sent) }

// Padding is a network's policy for hiding lengths.
type Padding uint8

// The policies. A reader accepts all of them.
const (
	PadBucket Padding = 0 // 64-byte steps up to 512 bytes, then steps of an eighth
	Pad64     Padding = 1 // 64-byte steps
	PadOff    Padding = 2
)
