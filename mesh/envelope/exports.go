package envelope

import "outrider/mesh/envelope/internal/format"

// An EpochID is the first 8 bytes of the hash of the operation that started
// the epoch. The operation names its issuer, so nobody can make another
// device's epoch.
type EpochID = format.EpochID

// A ConversationID names a direct conversation or a room. It never leaves the seal.
type ConversationID = format.ConversationID

// A Ref names one message.
type Ref = format.Ref

// A Range is a stretch of indexes, both ends included.
type Range = format.Range

// A ChainRanges names messages of one member of an epoch by their indexes.
type ChainRanges = format.ChainRanges

// A Type says what the body of an Inner is; package content has the types and
// their bodies. Unknown types are handed on as they are.
type Type = format.Type

// A MessageHash is the first 8 bytes of the hash of what a message's sender
// signed. Messages name the ones they follow by it.
type MessageHash = format.MessageHash

// A RevocationHead says up to where a sender knows the revocations: sequence
// number and the first bytes of the newest hash. Zero means none.
type RevocationHead = format.RevocationHead

// An Inner is what is inside a seal.
type Inner = format.Inner

// Padding is a network's policy for hiding lengths.
type Padding = format.Padding

// The padding policies. A reader accepts all of them.
const (
	PadBucket = format.PadBucket // 64-byte steps up to 512 bytes, then steps of an eighth
	Pad64     = format.Pad64     // 64-byte steps
	PadOff    = format.PadOff
)
