package chat

import (
	"errors"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// An Archive tells who archives what the network says: compliance readers,
// named by the signed configuration. A reader is a visible member of every epoch and
// sends nothing.
type Archive interface {
	// Readers returns the readers that are named now, by id.
	Readers() []ArchiveReader
	// Lost reports whether the configuration was damaged on the disk: whoever was
	// named before archives on.
	Lost() bool
	// Changed returns a channel that is closed at the next change.
	Changed() <-chan struct{}
}

// An ArchiveReader is a user who archives, from a moment on.
type ArchiveReader struct {
	User  identity.UserID
	Since time.Time
}

// Archived says to a user who archives.
type Archived struct {
	By    Person
	Since time.Time
	Keys  bool // a message could be sealed to the reader now; without, none is sent
	Self  bool // the asking user is the reader
	// Partner is the label of the reader's network, if that is another: it gets only what is said with its people.
	Partner string
}

// A Refused is a kind of thing that was not let in.
type Refused struct {
	Code  string // one of the constants Refused…
	Count int    // bundles that wait here, or that were dropped
	From  []Person
	// Proofs are what their devices signed, for envelope.CheckWrongSecret
	// (RefusedSecret only).
	Proofs [][]byte

	// The room of a RefusedRemoval.
	In    identity.Conversation
	Title string
}

// Why something is not let in because of the archive.
const (
	// RefusedUnarchived: sealed without the reader that the policy names. It
	// is kept, and opens when the sender has sent it again with the reader.
	RefusedUnarchived = "unarchived"
	// RefusedReader: sealed for a reader that no policy known here names. It
	// is kept until a configuration that does comes.
	RefusedReader = "unknown_reader"
)

// ErrReceiveOnly means that the user archives what others say.
var ErrReceiveOnly = errors.New("chat: this user archives what others say, and sends nothing")

// RefusedSecret: a device began a conversation with another secret for this user than
// for the others. Proofs has what it signed.
const RefusedSecret = "wrong_secret"

// RefusedOldKey: it came after this node had learnt that its sender's key is revoked,
// replaced or expired. It is kept until it expires.
const RefusedOldKey = "old_key"

// RefusedUnknownKey: for ten minutes no valid certificate of its sender has been known. From is empty.
const RefusedUnknownKey = "unknown_key"

// RefusedRemoval: such a key has removed the users From from the room In. They are members
// until a moderator repeats it.
const RefusedRemoval = "old_key_removal"

// RefusedUnsent: the user's own messages, which had not been sent to every recipient when the user took new keys. From is empty.
const RefusedUnsent = "unsent"

// RefusedIncomplete: the user has new keys or was restored, so earlier messages may be missing. It has neither Count nor From.
const RefusedIncomplete = "incomplete"

// A Ref names a message for the archive, the same at every device.
type Ref struct {
	Epoch  envelope.EpochID  `cbor:"1,keyasint"`
	Device identity.DeviceID `cbor:"2,keyasint"`
	Index  uint32            `cbor:"3,keyasint"`
}

// An ArchiveEntry is one thing to be archived.
type ArchiveEntry struct {
	ID           MessageID // names the entry on this node only
	Ref          Ref
	Conversation envelope.ConversationID
	Group        identity.Conversation // zero: a conversation of two
	From, To     Person                // of a group To has only the name
	Type         Type
	Text         string
	File         *File // not Complete: it never came
	Location     *Location
	Call         *Call
	Room         *RoomEntry
	Talk         ArchiveTalk
	Item         *Item // only its names and body
	About        *Ref  // recall, remark, mark: of what; live position: what opened the share
	Sent         time.Time
	Received     time.Time
	Age          time.Duration // the bundle's, carried
	Clock        ClockSource   // what vouched for it
	TTL, Burn    time.Duration
	Bundle       bundle.ID
	Hops         int
	Audience     []identity.UserID // in a group: whom it was sealed for, if that is still known
	// OldKey: the sender's key had ended when it was opened. LateKey: already when it arrived.
	OldKey, LateKey bool
}

// An ArchiveHead is where the archive ended.
type ArchiveHead struct {
	N    uint64    `cbor:"1,keyasint"`
	Hash [32]byte  `cbor:"2,keyasint"`
	At   time.Time `cbor:"3,keyasint"`
}

// An ArchiveState is how a reader's queue stands.
type ArchiveState struct {
	Reader  bool // the policy names this user
	Waiting int  // entries, at most maxArchiveScan counted
	Files   int  // of these wait for their file
	Oldest  time.Time
	Head    ArchiveHead
}

// An ArchiveHealth tells an operator how the archive of the network stands at
// this node. It names no member but the reader.
type ArchiveHealth struct {
	Reader  Person
	Keys    bool // a message could be sealed to the reader, or the reader lives here
	Here    bool // the reader's keys lie on this node
	Waiting int  // copies that wait here to be archived
	Oldest  time.Time
	Head    ArchiveHead // where the archive ends, as told last; zero while the reader is locked
	Folder  string      // where an archiver last said that it writes
	Seen    time.Time

	// Deprecated: use Head.N.
	Records uint64
}

// MaxArchiveBatch is how many entries ArchiveNext returns at most.
const MaxArchiveBatch = 100

// Entries of the archive that are no messages. Members never see one.
const (
	TypeRecall Type = "recall" // about another message
	TypeRoom   Type = "room"   // a change of a group or room
)
