package atak

import (
	"context"
	"slices"
	"sync"

	"outrider/atak/object"
)

// A changes is the queue that carries changed items (replicated key-value entries) from the
// node to a user's session. It keeps only the newest version of each item, so it never holds
// more items than the node stores.
type changes struct {
	ready chan struct{} // signalled when the list has something to take

	mu   sync.Mutex
	list []Item
	at   map[itemName]int // each queued item's index in list
}

// An itemName identifies an item, whatever its version.
type itemName struct {
	in         ConversationID
	space, key string
	by         PersonID // the author, for a personal item
}

func newChanges() *changes {
	return &changes{ready: make(chan struct{}, 1), at: map[itemName]int{}}
}

func (c *changes) put(it Item) {
	name := itemName{in: it.In, space: it.Space, key: it.Key}
	if it.Personal {
		name.by = it.Author.ID
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if i, waits := c.at[name]; waits {
		c.list[i] = it
	} else {
		c.at[name] = len(c.list)
		c.list = append(c.list, it)
	}
	signal(c.ready)
}

func (c *changes) take() []Item {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := slices.Clip(c.list)
	c.list = nil
	clear(c.at)
	return list
}

// ItemChanged notifies the server that one of a user's items was created, replaced or deleted or
// has expired, or that the delivery of a personal item has progressed. It never blocks.
func (s *Server) ItemChanged(user PersonID, it Item) {
	s.itemToFeeds(user, it)
	s.mu.Lock()
	us := s.sessions[user]
	s.mu.Unlock()
	if us != nil {
		us.changes.put(it)
	}
}

// itemChanged passes a map object to the board, which keeps the clients' maps up to date, and
// any other item to the missions. It runs on the session's goroutine.
func (us *userSession) itemChanged(ctx context.Context, it Item) {
	us.files.upkeep.itemChanged(it)
	if it.Space == object.Space {
		us.board.Changed(ctx, it.onMap())
	} else {
		us.files.changed(ctx, it)
	}
}
