package chat

import (
	"context"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
)

// Remarks are about a message. Users see what they do to it, the archive each of them.
const (
	TypeEdit     Type = "edit"
	TypeReaction Type = "reaction"
	TypeAck      Type = "acknowledgement"
)

// Marks that the archive has entries of.
const (
	TypePin    Type = "pin"
	TypeStar   Type = "star"
	TypeDelete Type = "delete"
)

// Limits of what a user does with messages.
const (
	MaxQuote = 200    // characters of a message that a reply shows
	MaxMarks = 10_000 // of one user: stars, deleted messages, and marks of conversations
)

// Talk is what a user does with messages and conversations that exist. Each call is
// durable when it returns, and does nothing when it is repeated.
type Talk interface {
	// Items are what conversations keep beside their messages.
	Items() Items
	// Edit gives an own text other words, for all who got it.
	Edit(ctx context.Context, id MessageID, text string) (Message, error)
	// React sets the user's reaction to a message; "" takes it back.
	React(ctx context.Context, id MessageID, sign string) (Message, error)
	// Acknowledge answers a message that asks for it.
	Acknowledge(ctx context.Context, id MessageID) (Message, error)
	// AskAgain sends an own message to each who has not acknowledged it, as a direct
	// one, with at least the precedence p. Only under the same once it is a repetition.
	AskAgain(ctx context.Context, id MessageID, p bundle.Precedence, once string) ([]Message, error)
	Star(ctx context.Context, id MessageID, on bool) (Message, error)
	// Starred lists the messages with a star, the newest first.
	Starred(ctx context.Context) ([]Message, error)
	// Delete shreds a message on the user's own devices.
	Delete(ctx context.Context, id MessageID) error
	Mark(ctx context.Context, c identity.Conversation, change MarkChange) (Marked, error)
	// Marked lists the conversations that have a mark.
	Marked(ctx context.Context) ([]Marked, error)
	Find() Finder
	Transfers() Transfers
}

// Said is what people have said about a message, and what it says about others.
type Said struct {
	Quote       *Quote // of a reply
	Mentions    []Person
	Edited      time.Time // zero: never
	EditPending bool      // of an own edit: not all readers have it yet
	Reactions   []Reaction
	Ask         bool     // readers are asked to acknowledge it
	Again       bool     // it repeats one that was not acknowledged
	Answers     []Answer // with Ask: of an own message each reader's, else the user's own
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
	Text    string // its beginning, or the name of its file
	Gone    bool   // it has ended, or never came here
	Expires time.Time
}

// A Reaction is a sign with those who have given it.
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

// Marks are what a user has noted of a conversation.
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

// ArchiveTalk is what an entry of the archive says about messages.
type ArchiveTalk struct {
	Reply    *Ref
	Mentions []Person
	Ask      bool
	On       bool // of a pin or a star
	Verify   content.Verification
	// Missing: the archive has no message that About could name, so About is made of
	// the name that was given.
	Missing bool
}
