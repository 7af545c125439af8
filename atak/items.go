package atak

import (
	"context"
	"time"
)

// A Shelf stores a user's shared items. An item is a value that the members of a conversation keep
// under a space and a key. Anybody who may write in the conversation can replace or delete it, and
// the same version wins on all nodes.
type Shelf interface {
	// PutItem and DeleteItem return when the change is durable. DeleteItem ignores the body.
	PutItem(ctx context.Context, d ItemDraft) (Item, error)
	DeleteItem(ctx context.Context, d ItemDraft) (Item, error)
	// Items returns the items of a space and its subspaces ("a" includes "a/b") from all
	// conversations, including deleted items, in ascending order of Version. If key is not empty,
	// it returns only the items with exactly that space and key.
	Items(ctx context.Context, space, key string) ([]Item, error)
	// Everybody returns the room that holds all users of the network. It also accepts texts and files.
	Everybody(ctx context.Context) (ConversationID, error)
}

// An ItemDraft is a new version of an item.
type ItemDraft struct {
	To            ConversationID // empty means everybody
	Space, Key    string
	Body          []byte
	Personal      bool          // the item belongs to the user, and nobody else can change it
	Urgent, Flash bool          // send with precedence IMMEDIATE, or FLASH
	TTL           time.Duration // 0 means as long as the network allows
	IfVersion     uint64        // if not 0, the draft may replace only this version
}

// An Item is the current version of a shared item.
type Item struct {
	In               ConversationID
	Everybody        bool // In is the room of all users of the network
	Space, Key       string
	Body             []byte
	Deleted          bool   // also set once it has expired
	Personal, Mine   bool   // Personal: only its author can change it; Mine: the user is its author
	Version          uint64 // a later version has a higher number
	Author           Person
	Changed, Expires time.Time
	Came             time.Time // when it arrived at this node

	// Delivery state of an item that this node sent. Readers is the number of recipients,
	// Reached lists those whom the item has reached, and Failed means that the item cannot
	// leave the node.
	Readers int
	Reached []Person
	Failed  bool
	AtNode  []PersonID // for an alert: those in Reached whose phone has not confirmed it

	FetchID string // set for a received alert that no client has confirmed yet

	Skew    time.Duration // converts a time in Body from the clock of the author's node to this node's
	AgeNote string        // a warning that it may be old, or empty
}
