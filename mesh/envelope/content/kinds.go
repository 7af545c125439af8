// Package content defines the message bodies that package envelope encrypts, one file for
// each kind.
//
// Most bodies are CBOR maps with integer keys, and readers skip keys that they do not know. A
// location has a fixed layout. Each body type has an Encode method and a Parse function; start
// with Text and ParseText. Parse functions check every bound, so their results are safe to
// display if strings are escaped as plain text.
//
// To add a kind, give it a number in kinds.go, an entry in Understood and a file of its own.
package content

import (
	"fmt"

	"outrider/mesh/envelope/internal/format"
)

// The kinds of content. A Type constant is a message type, and its comment names the Go type of
// its body. A Kind constant has no body: it is a capability flag that a device advertises.
const (
	TypeText       format.Type = 1  // Text, the only kind that is compressed
	TypeFile       format.Type = 2  // File
	TypeLocation   format.Type = 3  // Location
	TypeReceipt    format.Type = 4  // Receipt: decrypted and stored; or ReplyKeys
	TypeRecall     format.Type = 5  // Recall
	TypeRead       format.Type = 6  // Receipt: displayed to the user
	TypeNeedRekey  format.Type = 7  // NeedRekey
	TypeProfile    format.Type = 8  // Profile
	TypeComplete   format.Type = 9  // Receipt: these files have arrived completely
	TypeCall       format.Type = 10 // CallSignal: a step of a call
	TypeCallRecord format.Type = 11 // CallRecord: the outcome of a call
	TypeRoom       format.Type = 12 // RoomNews: operations of a room
	TypeEdit       format.Type = 13 // Edit
	TypeReaction   format.Type = 14 // Reaction
	TypeAck        format.Type = 15 // Ack: a person acknowledges a message
	TypeMark       format.Type = 16 // Mark: synchronises one user's devices
	TypeItem       format.Type = 17 // Item: a version of a shared entry

	TypeStart             = format.TypeStart // see envelope.Keyring.OpenStart
	TypeTally format.Type = 21               // Tally: receipts of a large room

	TypeWhole format.Type = 26 // Whole; support implies support for File.Changes

	// KindNotes means that the device accepts messages in an epoch of one user's own devices.
	KindNotes format.Type = 22
	// KindBorder means that the device supports epochs shared with a federated network.
	KindBorder format.Type = 60
	// KindArchiveFeed means that the device's node lists its messages for the archive, and
	// accepts such lists.
	KindArchiveFeed format.Type = 61
	// KindReports means that the device reads the reports of trackers (envelope.Report).
	KindReports format.Type = 62
	// KindAbsentArchive means that the device accepts an epoch whose archive user is absent and, as
	// an archive user's, takes spare keys (envelope.SpareKey).
	KindAbsentArchive format.Type = 63

	// KindFetched is the kind of receipt (Tick.Kind) for messages that a client has fetched.
	// See ClientReport.
	KindFetched format.Type = 28

	// KindChangeAlerts means that the device alerts its user when an urgent message is edited
	// or recalled, and sends read receipts for edits.
	KindChangeAlerts format.Type = 37

	// KindCalls means that the device accepts conferences, and calls from other nodes.
	KindCalls format.Type = 40

	// KindCompact means that the device reads messages in the compact encoding.
	KindCompact format.Type = 29
	// KindPacketRadio means that the device's node has a packet radio. It is not in Understood.
	KindPacketRadio format.Type = 30

	// KindRepair means that the device exchanges repair notes, by which an author learns which
	// messages a reader lacks.
	KindRepair format.Type = 31

	// KindKeysAhead means that the device makes a room's keys in the background when it is its
	// turn, and opens a live position up to envelope.MaxLiveJump ahead.
	KindKeysAhead format.Type = 32

	TypeShortFix format.Type = 23 // a live Location in fewer bytes: see Shorten
	TypeSaved    format.Type = 27 // Saved: a version of a saved file or text
)

// Understood is the set of kinds that this release supports. A device publishes it with its
// prekeys, so that senders do not use a feature that a recipient's devices lack.
var Understood = withFileKinds(
	uint64(TypeText), uint64(TypeFile), uint64(TypeLocation), uint64(TypeReceipt), uint64(TypeRecall), uint64(TypeRead),
	uint64(TypeNeedRekey), uint64(TypeProfile), uint64(TypeComplete), uint64(TypeCall), uint64(TypeCallRecord), uint64(TypeRoom),
	uint64(KindCalls), uint64(KindChangeAlerts),
	uint64(TypeEdit), uint64(TypeReaction), uint64(TypeAck), uint64(TypeMark), uint64(TypeItem), uint64(TypeSaved),
	uint64(KindBorder), uint64(KindArchiveFeed), uint64(KindReports), uint64(KindAbsentArchive),
	uint64(TypeStart), uint64(TypeTally), uint64(KindNotes), uint64(TypeShortFix),
	uint64(TypeWhole), uint64(KindFetched), uint64(KindCompact), uint64(KindRepair), uint64(KindKeysAhead),
)

// maxSeconds is the longest duration that a body can hold, in seconds.
const maxSeconds = 1<<32 - 1

func malformed(what string) error { return fmt.Errorf("envelope: %s: %w", what, format.ErrMalformed) }
