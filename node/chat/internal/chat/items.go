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
	MaxItems     = 2000    // current items whose latest version one user wrote
	MaxItemBytes = 8 << 20 // their total size
)

// Items manages the replicated values that a conversation's members share, such as map objects
// and the parts of a mission. Each version is delivered like a text, but appears in no chat.
type Items interface {
	// Put writes or deletes an item, durably. It sends nothing if the user has already written
	// the same content and more than half of its lifetime remains.
	Put(ctx context.Context, d ItemDraft) (Item, error)
	// List returns the items of a space and of its subspaces, in all conversations: listing "a"
	// includes "a/b". The result includes deleted items and is sorted by ascending Version. If
	// key is not empty, List returns only the items with exactly that space and key.
	List(ctx context.Context, space, key string) ([]Item, error)
	// Everybody returns the room that all people of the network are in.
	Everybody(ctx context.Context) (identity.Conversation, error)
}

// An ItemDraft is a new version of an item.
type ItemDraft struct {
	To         identity.Conversation // zero: everybody
	Space, Key string
	Body       []byte // empty deletes the item
	Personal   bool   // the item belongs to this user, and nobody else can change it
	Precedence bundle.Precedence
	// TTL is the item's lifetime; 0 means as long as the network allows. A version never
	// expires before the version that it replaces.
	TTL       time.Duration
	IfVersion uint64 // if not 0, the draft is accepted only as a replacement for this version
}

// An Item is the current version of a replicated value.
type Item struct {
	In         identity.Conversation
	Everybody  bool // In is the room of all users of the network
	StandIn    bool // an own emergency in a network that is too large for such a room, so In may take its place
	Space, Key string
	Body       []byte
	Deleted    bool // also set when it has expired
	Personal   bool
	Version    uint64 // higher is later, also across conversations
	Since      uint64 // for a personal item, the first version after its last deletion
	Author     Person // of this version
	Precedence bundle.Precedence
	Changed    time.Time
	Came       time.Time // when it arrived at this node
	Expires    time.Time
	HasFile    bool // it is a saved item whose file has arrived and was checked

	// For a version sent from this device: the number of recipients, those who have it, and
	// whether sending has failed.
	Readers int
	Reached []Person
	Failed  bool
	Fetched []Person // for a personal item, the users in Reached whose client has fetched it

	// FetchID is the ID with which a client confirms that it has fetched a received personal
	// item. FetchID is zero after a client has done so.
	FetchID MessageID

	Skew     time.Duration // converts a time in Body from the clock of the author's node to this node's
	MayBeOld bool          // as in Message
	Dated    time.Time     // as in Message
}

// An ItemChange reports that an item was created, replaced or deleted, or has expired. With
// UpdateState it reports delivery progress.
type ItemChange struct {
	Item
	Beside []Item // other items with the same space and key
}
