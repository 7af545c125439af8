// Package content defines the message bodies that package envelope encrypts, one file for
// each kind.
//
// Most bodies are CBOR maps with integer keys, and readers skip keys they do
// not know. A location has a fixed layout. Each Parse function checks every
// bound; what it returns can be shown once text is treated as text.
//
// A new kind gets a number here, a place in Understood and a file of its own.
package content

import (
	"fmt"

	"outrider/mesh/envelope/internal/format"
)

// The kinds of content, each with the type that reads and writes its body.
const (
	TypeText       format.Type = 1  // Text, the only one that is packed
	TypeFile       format.Type = 2  // File
	TypeLocation   format.Type = 3  // Location
	TypeReceipt    format.Type = 4  // Receipt: opened and durable; or ReplyKeys
	TypeRecall     format.Type = 5  // Recall
	TypeRead       format.Type = 6  // Receipt: shown
	TypeNeedRekey  format.Type = 7  // NeedRekey
	TypeProfile    format.Type = 8  // Profile
	TypeComplete   format.Type = 9  // Receipt: all leaves of these files are here
	TypeCall       format.Type = 10 // CallSignal: a step of a call
	TypeCallRecord format.Type = 11 // CallRecord: how a call went
	TypeRoom       format.Type = 12 // RoomNews: operations of a room
	TypeEdit       format.Type = 13 // Edit
	TypeReaction   format.Type = 14 // Reaction
	TypeAck        format.Type = 15 // Ack: a person acknowledges a message
	TypeMark       format.Type = 16 // Mark: among the devices of one user
	TypeItem       format.Type = 17 // Item: a version of something shared

	TypeStart             = format.TypeStart // see envelope.Keyring.OpenStart
	TypeTally format.Type = 21               // Tally: receipts of a large room

	TypeWhole format.Type = 26 // Whole; who understands it understands a File with Changes

	// KindNotes has no body. It says that messages are taken in an epoch of one user's devices alone.
	KindNotes format.Type = 22
	// KindBorder has no body. It says that epochs with another network are understood.
	KindBorder format.Type = 60
	// KindArchiveFeed has no body. It says that the device's node lists its messages for the archive, and takes such lists.
	KindArchiveFeed format.Type = 61

	// KindFetched has no body. It is the Tick of messages that a client has fetched: see ClientReport.
	KindFetched format.Type = 28

	// KindCalls has no body. It says that calls are taken from other nodes, and conferences.
	KindCalls format.Type = 40

	// KindCompact has no body. It says that messages are read in the compact form.
	KindCompact format.Type = 29
	// KindPacketRadio has no body, and is not among Understood. It says that the device's node has a packet radio.
	KindPacketRadio format.Type = 30

	TypeShortFix format.Type = 23 // a live Location in fewer bytes: see Shorten
	TypeSaved    format.Type = 27 // Saved: a version of something in a drawer
)

// Understood are the kinds that this version understands. A device tells
// everybody with its prekeys, so that nothing is begun with a person whose
// devices could not follow.
var Understood = withFileKinds(
	uint64(TypeText), uint64(TypeFile), uint64(TypeLocation), uint64(TypeReceipt), uint64(TypeRecall), uint64(TypeRead),
	uint64(TypeNeedRekey), uint64(TypeProfile), uint64(TypeComplete), uint64(TypeCall), uint64(TypeCallRecord), uint64(TypeRoom),
	uint64(KindCalls),
	uint64(TypeEdit), uint64(TypeReaction), uint64(TypeAck), uint64(TypeMark), uint64(TypeItem), uint64(TypeSaved),
	uint64(KindBorder), uint64(KindArchiveFeed),
	uint64(TypeStart), uint64(TypeTally), uint64(KindNotes), uint64(TypeShortFix),
	uint64(TypeWhole), uint64(KindFetched), uint64(KindCompact),
)

// maxSeconds is the longest span that a body can name, in seconds.
const maxSeconds = 1<<32 - 1

func malformed(what string) error { return fmt.Errorf("envelope: %s: %w", what, format.ErrMalformed) }
