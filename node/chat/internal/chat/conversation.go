package chat

import (
	"fmt"

	"outrider/mesh/identity"
)

// A Group knows the conversations of one kind that has more than two members.
// It is called with a session locked and must not call back.
type Group interface {
	// Name is what people call a conversation.
	Name(identity.Conversation) string
	// Members are all who belong to a conversation now, the asking user too; none
	// when this node does not know it. What is sealed again is sealed for all of
	// them: who has joined since can read it then. Who has left can still write to
	// the others in the epochs of before.
	Members(identity.Conversation) []identity.UserID
}

// ErrKind means that a node does not know a kind of conversation.
var ErrKind = fmt.Errorf("chat: unknown kind of conversation: %w", ErrInvalid)

// A Reader is one of the people whom a message in a group is for.
type Reader struct {
	Person
	State   State // how far the message has come with this person
	Fetched bool  // a client of theirs has it
}
