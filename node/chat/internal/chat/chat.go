// Package chat declares the types and errors that the packages below node/chat share.
// Everybody else imports node/chat, which exports them under the same names. They are
// declared here so that node/chat can also export the service that is built on them.
package chat

import (
	"encoding/base32"
	"errors"
	"fmt"
	"strings"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/chat/say"
)

// Limits of what a user can send. Those marked wire are limits of the reader
// too: a peer that exceeds them is refused.
const (
	MaxText        = 32 << 10        // bytes of UTF-8 in a text; wire
	MaxFileName    = 255             // bytes of a file name; wire
	MaxMediaType   = 127             // bytes of a media type; wire
	MaxNote        = content.MaxNote // bytes of a location's note; wire
	MaxFileDefault = 5 << 30         // bytes of a file, where the policy says nothing else
	MaxOutstanding = 20_000          // messages of one user that are not delivered yet
	MaxPage        = 200             // messages in one answer
	MinTTL         = time.Minute
	MaxPending     = 10_000 // bundles of one user that arrived and wait here
)

// A MessageID names one message of one user on this node. It is random.
type MessageID [16]byte

// A ConversationID names one conversation of one user on this node: a keyed
// hash, so that the store cannot tell who talks to whom.
type ConversationID [16]byte

var idText = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

func (id MessageID) String() string                    { return idText.EncodeToString(id[:]) }
func (id ConversationID) String() string               { return idText.EncodeToString(id[:]) }
func (id MessageID) MarshalText() ([]byte, error)      { return []byte(id.String()), nil }
func (id ConversationID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }
func (id MessageID) IsZero() bool                      { return id == MessageID{} }
func (id ConversationID) IsZero() bool                 { return id == ConversationID{} }

// UnmarshalText reads 26 base32 characters.
func (id *MessageID) UnmarshalText(b []byte) error { return parse16(id[:], "message id", string(b)) }

// UnmarshalText reads 26 base32 characters.
func (id *ConversationID) UnmarshalText(b []byte) error {
	return parse16(id[:], "conversation id", string(b))
}

// ParseMessageID reads a message id's text form.
func ParseMessageID(s string) (id MessageID, err error) { return id, id.UnmarshalText([]byte(s)) }

// ParseConversationID reads a conversation id's text form.
func ParseConversationID(s string) (id ConversationID, err error) {
	return id, id.UnmarshalText([]byte(s))
}

func parse16(dst []byte, what, s string) error {
	b, err := idText.DecodeString(strings.ToLower(s))
	if err != nil || len(b) != len(dst) {
		return fmt.Errorf("chat: parse %s: want %d base32 characters: %w", what, idText.EncodedLen(len(dst)), ErrInvalid)
	}
	copy(dst, b)
	return nil
}

// State is where a message is, in the API's words.
type State string

// The states. A message this user received is StateDelivered or StateRead.
const (
	StateWaiting   State = "waiting-for-keys" // the recipient's keys have not arrived here
	StateQueued    State = "queued"           // durable on this node, nobody else has it
	StateCarried   State = "carried"          // another node has taken a copy
	StateAtCore    State = "at-core"          // the core holds a copy
	StateAtNode    State = "at-node"          // a node that serves the recipient holds it
	StateDelivered State = "delivered"        // opened and durable on a device of the recipient; in a group, of every one
	StateRead      State = "read"             // the recipient has looked at it; in a group, every one
	StateExpired   State = "expired"          // its time ran out before it was delivered
	StateRecalled  State = "recalled"         // the sender took it back
	StateFailed    State = "failed"           // it cannot go on; Reason says why
)

// Type is the kind of content a message has.
type Type string

// The types of content.
const (
	TypeText     Type = "text"
	TypeFile     Type = "file"
	TypeLocation Type = "location"
	TypeCall     Type = "call" // the record of a call
)

// A Person is a user as the roster knows them.
type Person struct {
	ID      identity.UserID
	Name    string // display name, from the sealed profile; the short id when none has arrived
	Self    bool   // the asking user
	Here    bool   // hosted on this node
	HasKeys bool   // a message could be sealed to this person now
	Devices int
	Revoked time.Time // only of Self: when this user's certificates were revoked

	// Only from People and Trust.
	Fingerprint string // of the key, to be compared by voice
	Verified    bool   // the user compared it
	KeyChanged  bool   // it is not the one the user knew
	Frozen      bool   // is sent nothing, and what it sends is not accepted
	Archive     bool   // a reader of the archive: gets a copy of everything, and is written to by nobody
	Guest, Bot  bool
	Tag         string // of the security group: see policy.ReadTag

	LastSeen time.Time // when a client of theirs was last known to be active; zero: unknown or forbidden
}

// A File describes an attachment.
type File struct {
	Name      string // as the sender gave it: never a path to open
	Size      uint64 // bytes of the file itself
	MediaType string
	Have      uint64 // sealed bytes that are here and verified
	Total     uint64 // sealed bytes in all
	Complete  bool   // all of it is here and was checked to the last byte
	Preview   string // a small JPEG, as the sender says; it is here before the file
	Changes   uint64 // sealed bytes that travel if only changes do, else 0
	NoInline  bool   // a policy has it downloaded, never shown in place

	Screenshot bool // by the sender's flag, or by its name
	Filed      bool // it belongs to a list, from which TAK clients download on demand

	Reduced     bool      // it is a small copy of a picture, which follows as another message
	OnRequest   bool      // it was sent to wait for a request or a fast path
	ReducedCopy MessageID // of a picture that this device has sent: the message with its small copy, if any
	FullPicture MessageID // of a small copy that this device has sent: the message with the picture
	NotReduced  bool      // this device has sent it over a slow path without a small copy, because none could be made
}

// A Location is a shared position.
type Location struct {
	Lat, Lon  float64 // degrees, WGS 84
	AccuracyM uint32  // metres, 0 when unknown
	Note      string
	Live      bool // replaces the sender's earlier live location
	Fix       *Fix // what is known beyond the place; received ones always have it

	// Only of live ones.
	Unit   content.Unit
	Device string // tells apart the tracks of one person; not for sending
}

// A Reason says why a message does not go on, and what can be done.
type Reason struct {
	Code string // stable, for programs
	Text string // what is the matter
	Hint string // what to do about it

	// Of a file that does not move:
	Name  string // of the user on whose node it is held
	Bytes uint64 // of space that is lacking there
}

// A Message is one entry of a conversation, as it is at the moment of asking.
type Message struct {
	ID           MessageID
	Conversation ConversationID
	In           identity.Conversation
	From, To     Person // in a group To is the group, of which only the name is set
	Out          bool   // this user sent it
	Synced       bool   // from another of their devices
	Type         Type
	Text         string
	File         *File
	Location     *Location
	Call         *Call
	Precedence   bundle.Precedence
	Sent         time.Time
	Received     time.Time // zero for messages this user sent
	Expires      time.Time
	BurnAfter    time.Duration // shredded so long after it was read, 0 = not
	State        State
	Delivered    int      // devices of the recipients that have it
	Devices      int      // devices of the recipients it was sealed for
	Readers      []Reader // of a message that this user sent to a group
	Reason       Reason
	Hops         int // links it crossed to come here, for received messages
	Unread       bool
	Place        uint64 // its conversation is in ascending order of places
	Dismissed    bool   // of the list of failures, in this state
	// Withheld is the group whose policy keeps the content from this user;
	// File and Location are then nil.
	Withheld string
	// Unmapped: the policy of this user or of the author forbids map objects, so no symbol may
	// be derived from Text.
	Unmapped bool
	// Fetched: every recipient has it on a phone or another client, not only on a node.
	Fetched bool
	// AwaitsFetch: the client that gets this received message should confirm that.
	AwaitsFetch bool
	// Form is the one in which it was encrypted last.
	Form envelope.Form
	// MayBeOld: a received message may have been written before Sent. Dated is its sender's
	// date, if that is the reason.
	MayBeOld bool
	Dated    time.Time
	// Overdue: by Dated, a text's lifetime was over when it arrived.
	Overdue bool
	Said
}

// A Conversation is a list of messages with one other person, or in a group.
type Conversation struct {
	ID     ConversationID
	To     identity.Conversation // what a draft to it names
	With   Person                // of a group only the name; of a person also LastSeen
	Last   *Message
	Unread int
	Loud   int // of the unread ones: FLASH, IMMEDIATE, and mentions of the user, which are never muted
	Marks
}

// A Draft is what a user wants to say. The zero Precedence is Routine; a zero
// TTL means the network's ceiling.
type Draft struct {
	To         identity.Conversation
	Text       string
	Precedence bundle.Precedence
	TTL        time.Duration
	Burn       time.Duration // shred so long after reading, 0 = keep until TTL
	Once       string        // names the act of sending: repeated, it makes no second message
	ReplyTo    MessageID     // of the same conversation; zero: none
	Ask        bool          // readers are asked to acknowledge it
	ClientID   string        // at most 32 opaque bytes: the id that a TAK client gave the text
	Relayed    bool          // an outsider wrote it: it mentions nobody, and is not Public
	Request    string        // if the node generated Text: its input, which a repetition of Once must match instead
	Age        time.Duration // how long ago it was written
}

// A FileDraft is a file to be sent; its bytes come from a reader.
type FileDraft struct {
	To         identity.Conversation
	Name       string
	MediaType  string
	Preview    string // a JPEG of at most content.MaxPreview bytes
	Precedence bundle.Precedence
	TTL        time.Duration
	Burn       time.Duration // as in Draft
	Once       string        // as in Draft
	Age        time.Duration // as in Draft
	Whole      bool          // never only its changes
	Screenshot bool
	Rule       steer.Rule
	Suite      identity.Suite // chosen by the session, whatever the caller sets

	// ContentID, if not empty, identifies the file's bytes, for instance by a hash. The user's
	// messages with one ContentID share one encrypted blob, so only the first is read.
	ContentID string

	// ReducedCopy, if not empty, is a small JPEG of the file, which is a picture. It is sent first,
	// as a message of its own with the draft's precedence. The picture follows as Routine.
	ReducedCopy string
	// OnRequest, with ReducedCopy, keeps the picture off radios until a reader requests it.
	OnRequest bool
	// ReduceFromBytes, if not 0, is the size from which this picture needs a ReducedCopy on its path.
	// If it has that size and no copy, its sender sees File.NotReduced.
	ReduceFromBytes uint64
	// Reduced marks the file itself as a small copy of a picture.
	Reduced bool
}

// A LocationDraft is a position to be sent.
type LocationDraft struct {
	To         identity.Conversation
	Location   Location
	Here       bool // the act is "where the node is": its repetition is the same act wherever that is by then
	Precedence bundle.Precedence
	TTL        time.Duration
	Once       string // as in Draft
}

// A Sentence is something the node tells a person.
type Sentence = say.Sentence

// A Why tells in plain words where a message is and what it waits for.
type Why struct {
	Message Message
	Summary say.Sentence
	Facts   []say.Sentence // what this node knows, in order
	Next    say.Sentence   // what happens next by itself
	Todo    say.Sentence   // what a person can do, zero when nothing is needed
}

// BannerState is the node's own situation in one word.
type BannerState string

// The banner's states.
const (
	BannerAlone   BannerState = "alone"   // no neighbour in contact
	BannerContact BannerState = "contact" // neighbours, but no way to the core
	BannerCore    BannerState = "core"    // the core is reachable
)

// A Banner tells a user at a glance what the network looks like from here.
type Banner struct {
	State    BannerState
	Contacts int
	CoreLast time.Time // when the core was last reachable, zero = never
	Gateway  Gateway
	Silence  Silence
}

// A Hosted user has their keys on this node.
type Hosted struct {
	User     identity.UserID
	Name     string
	Unlocked bool
	Waiting  int // bundles that wait at this node for the user to unlock
}

// UpdateKind says what an Update is about.
type UpdateKind string

// The kinds of updates; they are the names of the API's events.
const (
	UpdateMessage UpdateKind = "message" // a message is new, sent or received
	UpdateState   UpdateKind = "state"   // a message's state, delivery count or reason changed
	UpdateFile    UpdateKind = "file"    // more of a file is here
	UpdateContact UpdateKind = "contact" // somebody's name, devices or keys changed
	UpdateBanner  UpdateKind = "banner"  // the banner changed
	UpdateArchive UpdateKind = "archive" // who archives has changed, or something waits to be archived
	UpdatePolicy  UpdateKind = "policy"  // what the user may do changed, and what is withheld
	UpdateRoom    UpdateKind = "room"    // a group or room is new, gone, or has other members or settings
	UpdateItem    UpdateKind = "object"  // a shared item is new, replaced, deleted or over
	UpdateMarks   UpdateKind = "marks"   // a conversation has other marks, or the user has deleted a message of it
	UpdateRead    UpdateKind = "read"    // see Finder.Skip
)

// An Update tells a user's screens what changed. Message is set for message,
// state and file updates, Banner for banner updates, Room for room and marks updates.
type Update struct {
	Kind    UpdateKind
	Message *Message
	Banner  *Banner
	Room    identity.Conversation
	Deleted MessageID
	Item    *ItemChange // of object and state updates
	Emptied bool
	UpTo    MessageID     // of a read update
	Row     *Conversation // as it is now, where the update may have changed it
}

// Errors that callers tell apart.
var (
	// ErrInvalid is wrapped by errors about a request that can never work.
	ErrInvalid = errors.New("invalid")
	// ErrPassword means that the password or the name is wrong; it does not say which.
	ErrPassword = errors.New("chat: wrong name or password")
	// ErrAmbiguous means that a name stands for more than one person: use an id.
	ErrAmbiguous = errors.New("chat: the name is ambiguous")
	// ErrBusy means that too many people unlock at once; try again.
	ErrBusy = errors.New("chat: too many logins at once")
	// ErrLocked means that the user's keys are not open.
	ErrLocked = errors.New("chat: user is locked")
	// ErrNotFound means that there is no such message, conversation or person.
	ErrNotFound = errors.New("chat: not found")
	// ErrFull means that the node has no room for more mail.
	ErrFull = errors.New("chat: the node is full")
	// ErrNotComplete means that parts of the file have not arrived.
	ErrNotComplete = errors.New("chat: file is not complete")
	// ErrFileDamaged means that the disk has lost parts of the file. It wraps ErrNotComplete, as they may come again.
	ErrFileDamaged error = &Plain{Text: "part of the file is damaged on this node's disk", Is: ErrNotComplete}
	// ErrFileLost means that the sender's disk has lost parts of the file, and no other copy was found.
	ErrFileLost = errors.New("chat: the file cannot be completed: part of it is damaged on its sender's node, which found no other copy")
	// ErrState means that the message's state does not allow the action.
	ErrState = errors.New("chat: not possible in this state")
	// ErrGone means that the content was shredded.
	ErrGone = errors.New("chat: content is gone")
	// ErrTooMany means that too many messages are waiting to be delivered.
	ErrTooMany = errors.New("chat: too many messages are waiting")
)

// ErrOtherKey means that the key that was compared is not the person's any
// more.
var ErrOtherKey = errors.New("chat: the person has another key now")

// MaxOnce is the longest name of an act of sending, in bytes.
const MaxOnce = 128

// ErrRepeat means that an act's name stands for another message already.
var ErrRepeat = errors.New("chat: that name was given to another message")

// DelayedAt reports whether a received message that reaches its reader at the given time must be
// shown with its age: after a minute if it is urgent or asks for an acknowledgement, else after five.
func (m Message) DelayedAt(at time.Time) bool {
	limit := 5 * time.Minute
	if m.Ask || m.Precedence >= bundle.Immediate {
		limit = time.Minute
	}
	return !m.Out && at.Sub(m.Sent) > limit
}
