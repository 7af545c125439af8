package atak

import (
	"context"
	"slices"
	"sync"

	"outrider/atak/object"
)

// changes hold items between the node and a session, of each the newest word. They are no
// more than the items that the node keeps.
type changes struct {
	ready chan struct{}

	mu   sync.Mutex
	list []Item
	at   map[itemName]int
}

type itemName struct {
	in         ConversationID
	space, key string
	by         PersonID // of a personal one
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
		c.at[name], c.list = len(c.list), append(c.list, it)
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

// ItemChanged tells that an item of a user is new, replaced, deleted or over, or that a
// personal one has come further. It never blocks.
func (s *Server) ItemChanged(user PersonID, it Item) {
	s.overhearItem(user, it)
	s.mu.Lock()
	us := s.sessions[user]
	s.mu.Unlock()
	if us != nil {
		us.changes.put(it)
	}
}

// itemChanged hands an item to whoever has its space. It runs on the session's goroutine.
func (us *userSession) itemChanged(ctx context.Context, it Item) {
	if it.Space == object.Space {
		us.board.Changed(ctx, it.onMap())
	} else {
		us.files.changed(ctx, it)
	}
}
