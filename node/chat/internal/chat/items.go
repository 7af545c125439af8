package chat

import (
	"context"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
)

// TypeItem is the type of a version of a shared item. Users see only the current version; the
// archive gets each.
const TypeItem Type = "item"

// Limits of items. Deleted and expired items do not count.
const (
	MaxItemBody  = content.MaxItemBody
	MaxItems     = 2000    // live items last written by one user
	MaxItemBytes = 8 << 20 // their total size
)

// Items manages the replicated values that a conversation's members share, such as map objects
// and the parts of a mission. Each version is delivered like a text, but appears in no chat.
type Items interface {
	// Put writes or deletes an item, durably. It sends nothing if the user has already written
	// the same content and more than half of its lifetime remains.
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

// An Item is the current version of a replicated value.
type Item struct {
	In         identity.Conversation
	Everybody  bool // In is the room of all users of the network
	Space, Key string
	Body       []byte
	Deleted    bool // also set when it has expired
	Personal   bool
	Version    uint64 // higher is later, also across conversations
	Author     Person // of this version
	Precedence bundle.Precedence
	Changed    time.Time
	Came       time.Time // when it arrived at this node
	Expires    time.Time

	// For a version sent from this device: the number of recipients, those who have it, and
	// whether sending has failed.
	Readers int
	Reached []Person
	Failed  bool
	Fetched []Person // those of Reached who have a personal item on a client

	// FetchID is the ID with which a client confirms a received personal item. It is zero once
	// one has.
	FetchID MessageID
}

// An ItemChange reports that an item was created, replaced or deleted, or has expired. With
// UpdateState it reports delivery progress.
type ItemChange struct {
	Item
	Beside []Item // other items with the same space and key
}
