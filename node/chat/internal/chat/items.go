package chat

import (
	"context"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
)

// TypeItem is a version of a shared item. Users see the item, the archive each version.
const TypeItem Type = "item"

// Limits of items. Deleted and ended ones do not count.
const (
	MaxItemBody  = content.MaxItemBody
	MaxItems     = 2000    // that stand and were last written by one user
	MaxItemBytes = 8 << 20 // of these together
)

// Items are what the people of a conversation keep together: the objects of a map, the
// parts of a mission. A version is delivered as a text is, and stands in no chat.
type Items interface {
	// Put writes or deletes an item. It is durable when Put returns. What the user has
	// written before, and has most of its time left, is not sent again.
	Put(ctx context.Context, d ItemDraft) (Item, error)
	// List returns the items of a space and of those below it ("a" has "a/b") in all
	// conversations, deleted ones too, by rising Version. With a key, only the items of
	// exactly that space and key.
	List(ctx context.Context, space, key string) ([]Item, error)
	// Everybody returns the room that all people of the network are in.
	Everybody(ctx context.Context) (identity.Conversation, error)
}

// An ItemDraft is a new version of an item.
type ItemDraft struct {
	To         identity.Conversation // zero: everybody
	Space, Key string
	Body       []byte // empty deletes the item
	Personal   bool   // it is the user's own item of that name: nobody else changes it
	Precedence bundle.Precedence
	// TTL is how long it lives, 0 for as long as the network allows. No version ends
	// before the one that it replaces.
	TTL       time.Duration
	IfVersion uint64 // if not 0, it replaces only this version
}

// An Item is the version that counts.
type Item struct {
	In         identity.Conversation
	Everybody  bool // all people of the network are in that
	Space, Key string
	Body       []byte
	Deleted    bool // also when its time is over
	Personal   bool
	Version    uint64 // the higher one is the later, also between conversations
	Author     Person // of this version
	Precedence bundle.Precedence
	Changed    time.Time
	Came       time.Time // to this node
	Expires    time.Time

	// Of what this device has sent: whom it is for, who of them has it, and whether it
	// is stuck here.
	Readers int
	Reached []Person
	Failed  bool
	Fetched []Person // those of Reached who have a personal item on a client

	// FetchID is what a client confirms a received personal item with; zero once one has.
	FetchID MessageID
}

// An ItemChange tells of an item that is new, replaced, deleted or over, or with
// UpdateState that it has come further.
type ItemChange struct {
	Item
	Beside []Item // the others of its space and key
}
