package chat

import (
	"context"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// A Finder is how a user finds their way in many messages, and deals with many at once.
type Finder interface {
	// Window returns a part of a conversation.
	Window(ctx context.Context, conv ConversationID, w Where) (Window, error)
	// Conversation returns one row of the list; ErrNotFound if it is hidden or has never had a message.
	Conversation(ctx context.Context, c identity.Conversation) (Conversation, error)
	// Search returns messages that have all words of a query, the newest first.
	Search(ctx context.Context, s Search) (found []Message, next string, err error)
	// Days lists the days that have messages, the oldest first.
	Days(ctx context.Context, c identity.Conversation, zone *time.Location) ([]Day, error)
	// Alerts lists the unread FLASH and IMMEDIATE messages, FLASH first, then the newest first; at most MaxPage.
	Alerts(ctx context.Context) ([]Message, error)

	// Read notes that messages stood on a screen, and tells their authors. Those that are gone are passed over.
	Read(ctx context.Context, c identity.Conversation, ids []MessageID) error
	// Skip takes a message and all before it from the unread ones, on the user's own devices. Nobody has seen
	// them: so authors are not told, and alerts and what burns stay unread.
	Skip(ctx context.Context, c identity.Conversation, upTo MessageID) error
	// Empty shreds a conversation's messages on this device. It keeps own ones that are on their way.
	Empty(ctx context.Context, c identity.Conversation) (removed, kept int, err error)
	// Forward sends the text, file or place of a message as a new one of the user's.
	Forward(ctx context.Context, id MessageID, to identity.Conversation, p bundle.Precedence, once string) (Message, error)
}

// Where says which part of a conversation is wanted. At most one field beside Limit is set;
// with none it is the end.
type Where struct {
	Limit                 int
	Before, After, Around MessageID
	At                    time.Time // around the first message that was sent then or later
	Unread                bool      // around the first unread one
	Start                 bool
}

// A Window is a part of a conversation, the newest last.
type Window struct {
	Messages     []Message
	Older, Newer bool      // there are more on that side
	At           MessageID // what it is around; zero: nothing
}

// A Search asks for words.
type Search struct {
	Query  string
	In     identity.Conversation            // zero: everywhere
	Except func(identity.Conversation) bool // may be nil
	Before string                           // what the search before gave as next
	Limit  int
}

// A Day is a date on which messages were sent.
type Day struct {
	Date  string // 2026-03-04
	Count int
	First MessageID
}
