package envelope

import "outrider/mesh/envelope/internal/format"

// An EpochID is the first 8 bytes of the hash of the operation that started
// the epoch. The operation names its issuer, so nobody can make another
// device's epoch.
type EpochID = format.EpochID

// ConversationID identifies a direct conversation or a room. It is sent only in encrypted form.
type ConversationID = format.ConversationID

// Ref identifies one message by its epoch, its sender's slot and its index.
type Ref = format.Ref

// Range is an inclusive range of message indexes.
type Range = format.Range

// ChainRanges lists messages of one member of an epoch by their indexes.
type ChainRanges = format.ChainRanges

// Type identifies the kind of an Inner's body. Package content defines the types and their bodies.
// Unknown types are passed to the caller unchanged.
type Type = format.Type

// MessageHash is the first 8 bytes of the hash of a message's signed contents. A message refers to
// its predecessors by it.
type MessageHash = format.MessageHash

// RevocationHead identifies the newest revocation that a sender knows, by its sequence number and
// the start of its hash. Zero means none.
type RevocationHead = format.RevocationHead

// Inner is the plaintext of a message: its type, timestamps and body.
type Inner = format.Inner

// Padding is a network's policy for hiding lengths.
type Padding = format.Padding

// The padding policies. A reader accepts all of them.
const (
	PadBucket = format.PadBucket // 64-byte steps up to 512 bytes, then steps of an eighth
	Pad64     = format.Pad64     // 64-byte steps
	PadOff    = format.PadOff    // no padding
)
