package chat

import (
	"context"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
)

// Types of remarks, which are messages about another message. Users see only their effect; the
// archive gets each one.
const (
	TypeEdit     Type = "edit"
	TypeReaction Type = "reaction"
	TypeAck      Type = "acknowledgement"
)

// Types of archive entries for a user's private marks.
const (
	TypePin    Type = "pin"
	TypeStar   Type = "star"
	TypeDelete Type = "delete"
)

// Limits of quotes and marks.
const (
	MaxQuote = 200    // characters of a message that a reply shows
	MaxMarks = 10_000 // of one user: stars, deleted messages, and marks of conversations
)

// Talk offers a user's actions on existing messages and conversations. Each change is durable
// when its method returns, and repeating it has no effect.
type Talk interface {
	// Items returns the replicated values that conversations share.
	Items() Items
	// Edit replaces the text of the user's own message, for all its recipients.
	Edit(ctx context.Context, id MessageID, text string) (Message, error)
	// React sets the user's reaction to a message; "" takes it back.
	React(ctx context.Context, id MessageID, sign string) (Message, error)
	// Acknowledge answers a message that asks for it.
	Acknowledge(ctx context.Context, id MessageID) (Message, error)
	// AskAgain resends the user's own message, as a direct message with at least precedence p,
	// to each recipient who has not acknowledged it. A call counts as a repeat only if it has
	// the same idempotency key once.
	AskAgain(ctx context.Context, id MessageID, p bundle.Precedence, once string) ([]Message, error)
	Star(ctx context.Context, id MessageID, on bool) (Message, error)
	// Starred lists the messages with a star, the newest first.
	Starred(ctx context.Context) ([]Message, error)
	// Delete erases a message on the user's own devices.
	Delete(ctx context.Context, id MessageID) error
	Mark(ctx context.Context, c identity.Conversation, change MarkChange) (Marked, error)
	// Marked lists the conversations that have a mark.
	Marked(ctx context.Context) ([]Marked, error)
	Find() Finder
	Transfers() Transfers
}

// Said holds a message's annotations: its quote, mentions, edits, reactions, acknowledgements
// and marks.
type Said struct {
	Quote       *Quote // of a reply
	Mentions    []Person
	Edited      time.Time // zero: never
	EditPending bool      // of an own edit: not all readers have it yet
	Reactions   []Reaction
	Ask         bool     // readers are asked to acknowledge it
	Again       bool     // it repeats one that was not acknowledged
	Answers     []Answer // with Ask: each recipient's for a sent message, otherwise the user's own
	Starred     bool
	Muted       bool   // it should not call for the user's attention
	ClientID    string // see Draft
	Public      bool   // its author's node knew that outsiders can read the room
	Verify      content.VerifyStep
}

// A Quote is the message that a reply answers, as it is here now.
type Quote struct {
	ID      MessageID // zero if it is not here
	From    Person
	Type    Type
	Text    string // the start of its text, or the name of its file
	Gone    bool   // it was erased, or never arrived
	Expires time.Time
}

// A Reaction is an emoji or word with the users who reacted with it.
type Reaction struct {
	Sign string
	By   []Person
}

// An Answer says whether somebody has acknowledged a message.
type Answer struct {
	Person
	At  time.Time // by their clock; zero: not yet
	Old bool      // their node needs an update for it
}

// Marks are a user's private flags on a conversation.
type Marks struct {
	Muted, Pinned bool
	Blocked       bool // of a direct one
	Declined      bool // of a group or room
	MarkedUnread  bool // on this device
}

// Marked is a conversation with its marks.
type Marked struct {
	In   identity.Conversation
	With Person // of a group only the name
	Marks
}

// A MarkChange sets the marks that are not nil.
type MarkChange struct{ Muted, Pinned, Blocked, Declined, Unread *bool }

// ArchiveTalk holds an archive entry's references to other messages and users.
type ArchiveTalk struct {
	Reply    *Ref
	Mentions []Person
	Ask      bool
	On       bool // of a pin or a star
	Verify   content.Verification
	// Missing is set if the archive lacks the message that the entry refers to. About is then
	// built from the sender's own reference.
	Missing bool
}
