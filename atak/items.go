package atak

import (
	"context"
	"time"
)

// A Shelf has the shared items of a user: what the people of a conversation keep together
// under a space and a key. Whoever may write there replaces or deletes an item, and the
// same version counts on all nodes.
type Shelf interface {
	// PutItem and DeleteItem return when that is durable. DeleteItem ignores the body.
	PutItem(ctx context.Context, d ItemDraft) (Item, error)
	DeleteItem(ctx context.Context, d ItemDraft) (Item, error)
	// Items returns those of a space and of the spaces below it ("a" has "a/b") in all
	// conversations, deleted ones too, by rising Version. With a key, only those of exactly
	// that space and key.
	Items(ctx context.Context, space, key string) ([]Item, error)
	// Everybody returns the room that all people of the network are in. It takes texts and files too.
	Everybody(ctx context.Context) (ConversationID, error)
}

// An ItemDraft is a new version of an item.
type ItemDraft struct {
	To            ConversationID // empty: everybody
	Space, Key    string
	Body          []byte
	Personal      bool          // it is the user's own item of that name: nobody else changes it
	Urgent, Flash bool          // it goes at IMMEDIATE, or FLASH
	TTL           time.Duration // 0: as long as the network allows
}

// An Item is the version that counts.
type Item struct {
	In               ConversationID
	Everybody        bool // all people of the network are in that
	Space, Key       string
	Body             []byte
	Deleted          bool // also when its time is over
	Personal, Mine   bool
	Version          uint64 // the higher one is the later
	Author           Person
	Changed, Expires time.Time
	Came             time.Time // to this node

	// Of what this node has sent: whom it is for, who of them has it, and whether it is
	// stuck here.
	Readers int
	Reached []Person
	Failed  bool
	AtNode  []PersonID // of an alert: those of Reached whose phone has not confirmed it

	FetchID string // of a received alert that no client has confirmed
}
