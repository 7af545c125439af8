package chat

import (
	"errors"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// An Archive reports the network's archive users ("readers"), whom the signed policy names to
// receive a compliance copy of every message. Every message is also encrypted for each reader,
// and the other users can see that. A reader sends nothing.
type Archive interface {
	// Readers returns the current archive users, sorted by ID.
	Readers() []ArchiveReader
	// Lost reports whether the policy was damaged on disk. The archive users known earlier then
	// stay in force.
	Lost() bool
	// Changed returns a channel that is closed at the next change.
	Changed() <-chan struct{}
}

// An ArchiveReader is an archive user and the time of its designation.
type ArchiveReader struct {
	User  identity.UserID
	Since time.Time
}

// Archived describes an archive user to a user whose messages it receives.
type Archived struct {
	By    Person
	Since time.Time
	Keys  bool // the archive user's keys are known; without them no message is sent
	Self  bool // the asking user is this archive user
	// Partner is the label of the archive user's network, if that is a federated network. Such
	// an archive user gets only the conversations with that network's users.
	Partner string

	Absence ArchiveAbsence
}

// A Refused summarises the messages that were refused, or are missing, for one reason.
type Refused struct {
	Code  string // one of the constants Refused…
	Count int    // bundles that wait here, or that were dropped
	From  []Person
	// Proofs are the senders' signed statements, for envelope.CheckWrongSecret (RefusedSecret only).
	Proofs [][]byte

	// The room of a RefusedRemoval.
	In    identity.Conversation
	Title string
}

// Values of Refused.Code for the archive rules.
const (
	// RefusedUnarchived means that a message was encrypted without the archive user that the
	// policy names. It is kept, and is shown once the sender resends it with the archive user.
	RefusedUnarchived = "unarchived"
	// RefusedReader means that a message was encrypted for an archive user that no policy known
	// here names. It is kept until such a policy arrives.
	RefusedReader = "unknown_reader"
)

// ErrReceiveOnly means that the user is an archive user, who may not send.
var ErrReceiveOnly = errors.New("chat: this user archives what others say, and sends nothing")

// RefusedSecret means that a device started an epoch with a different secret for this user than
// for the other members. Refused.Proofs has the evidence.
const RefusedSecret = "wrong_secret"

// RefusedOldKey means that a message arrived after this node learnt that its sender's key is
// revoked, replaced or expired. It is kept until it expires.
const RefusedOldKey = "old_key"

// RefusedUnknownKey means that no valid certificate of a message's sender has been known for
// ten minutes. From is empty.
const RefusedUnknownKey = "unknown_key"

// RefusedRemoval means that a removal of room members was signed with a revoked, replaced or
// expired key. Refused.From lists the users to be removed, and Refused.In is the room. The
// users stay members until a moderator repeats the removal.
const RefusedRemoval = "old_key_removal"

// RefusedUnsent counts the user's own messages that had not been sent to every recipient when
// the user's keys were replaced. From is empty.
const RefusedUnsent = "unsent"

// RefusedIncomplete means that the user has new keys or was restored, so earlier messages may
// be missing. It has neither Count nor From.
const RefusedIncomplete = "incomplete"

// RefusedRefetching means that messages could not be opened here, and their author was asked to
// encrypt them again.
const RefusedRefetching = "refetching"

// A Ref identifies a message in the archive by its epoch, sending device and chain index. It is
// the same on every device.
type Ref struct {
	Epoch  envelope.EpochID  `cbor:"1,keyasint"`
	Device identity.DeviceID `cbor:"2,keyasint"`
	Index  uint32            `cbor:"3,keyasint"`
}

// An ArchiveEntry is one message or event to be written to the archive.
type ArchiveEntry struct {
	ID           MessageID // names the entry on this node only
	Ref          Ref
	Conversation envelope.ConversationID
	Group        identity.Conversation // zero for a direct chat
	From, To     Person                // for a group, To has only a name
	Type         Type
	Text         string
	File         *File // if not Complete, the file never arrived
	Location     *Location
	Call         *Call
	Room         *RoomEntry
	Talk         ArchiveTalk
	Item         *Item // only Space, Key and Body are set
	About        *Ref  // the message that a recall, remark or mark refers to; for a live position, the first position of its share
	Sent         time.Time
	Received     time.Time
	Age          time.Duration // the bundle's age on arrival
	Clock        ClockSource   // the source of the clock that gave Received
	TTL, Burn    time.Duration
	Bundle       bundle.ID
	Hops         int
	Audience     []identity.UserID // in a group, the users it was encrypted for, if still known
	// OldKey is set if the sender's key was revoked or expired when the message was decrypted.
	// LateKey is set if the key was already revoked or expired when the message arrived.
	OldKey, LateKey bool
}

// An ArchiveHead identifies the last record written to the archive.
type ArchiveHead struct {
	N    uint64    `cbor:"1,keyasint"` // number of records
	Hash [32]byte  `cbor:"2,keyasint"`
	At   time.Time `cbor:"3,keyasint"`
}

// An ArchiveState is the status of an archive user's queue.
type ArchiveState struct {
	Reader  bool // the policy names this user as an archive user
	Waiting int  // queued entries; counting stops at 2000
	Files   int  // how many of them wait for their file
	Oldest  time.Time
	Head    ArchiveHead
}

// An ArchiveHealth is the archive's status at this node, for its operator. It names no user
// other than the archive user.
type ArchiveHealth struct {
	Reader  Person
	Keys    bool // the archive user's keys are known, or it is hosted here
	Here    bool // the archive user is hosted on this node
	Waiting int  // copies that wait here to be archived
	Oldest  time.Time
	Head    ArchiveHead // as last reported by the archiver; zero while the archive user is locked
	Folder  string      // the directory that the archiver last reported
	Seen    time.Time   // when the archiver last called
	Absence ArchiveAbsence

	// Deprecated: use Head.N.
	Records uint64
}

// MaxArchiveBatch is how many entries ArchiveNext returns at most.
const MaxArchiveBatch = 100

// Types of archive entries that are not messages. Users never see them.
const (
	TypeRecall Type = "recall" // a message was recalled; see ArchiveEntry.About
	TypeRoom   Type = "room"   // a change of a group or room
)
