package tak

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/httpd"
)

// Unlocks count who needs a hosted user's keys: the sessions of the API, and the
// bridge. Keys are dropped when nobody does.
type Unlocks struct {
	lock   func(identity.UserID)
	bridge atomic.Pointer[Bridge] // the newest, whose clients have to connect again

	mu     sync.Mutex
	page   map[identity.UserID]bool
	tak    map[identity.UserID]int
	barred map[identity.UserID]bool // the bridge has to wait for a login
	drops  uint64                   // how often the bridge was the last to need somebody's keys
}

// NewUnlocks counts for lock, which drops a user's keys.
func NewUnlocks(lock func(identity.UserID)) *Unlocks {
	return &Unlocks{lock: lock, page: make(map[identity.UserID]bool), tak: make(map[identity.UserID]int), barred: make(map[identity.UserID]bool)}
}

// Shut drops a user's keys whoever has them, until the next login.
func (u *Unlocks) Shut(user identity.UserID) {
	u.mu.Lock()
	u.barred[user] = true
	u.lock(user)
	u.mu.Unlock()
	u.bridge.Load().Drop(user)
}

var errBarred = errors.New("the user's keys were locked with `outrider lock`: the client is let in again after the user's next login")

// take unlocks a user for the bridge.
func (u *Unlocks) take(user identity.UserID, unlock func() (*users.Session, error)) (*users.Session, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.barred[user] {
		return nil, errBarred
	}
	s, err := unlock()
	if err == nil {
		u.tak[user]++
	}
	return s, err
}

// ForAPI unlocks a user for a session of the API that has no password, and so does not lift a Shut.
func (u *Unlocks) ForAPI(user identity.UserID, unlock func() (*users.Session, error)) (httpd.User, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.barred[user] {
		return nil, &chat.Plain{Text: errBarred.Error(), Is: chat.ErrLocked}
	}
	s, err := unlock()
	if err != nil {
		return nil, err
	}
	u.page[user] = true
	return s, nil
}

// give ends one take.
func (u *Unlocks) give(user identity.UserID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.tak[user]--; u.tak[user] > 0 {
		return
	}
	delete(u.tak, user)
	if !u.page[user] {
		u.drops++
		u.lock(user)
	}
}

// Chat is the API's chat, whose logins count.
func (u *Unlocks) Chat(c httpd.Chat) httpd.Chat { return countedChat{c, u} }

type countedChat struct {
	httpd.Chat
	unlocks *Unlocks
}

func (c countedChat) Login(ctx context.Context, name string, password []byte) (httpd.User, error) {
	c.unlocks.mu.Lock()
	drops := c.unlocks.drops
	c.unlocks.mu.Unlock()
	u, err := c.Chat.Login(ctx, name, password)
	if err != nil {
		return nil, err
	}
	user := u.Self().ID
	c.unlocks.mu.Lock()
	raced := c.unlocks.drops != drops
	first := !c.unlocks.page[user]
	c.unlocks.page[user] = true
	delete(c.unlocks.barred, user)
	c.unlocks.mu.Unlock()
	if raced { // a departing TAK client may have closed the keys before this login counted
		if u, err = c.Chat.Login(ctx, name, password); err != nil && first {
			c.Lock(user)
		}
	}
	return u, err
}

func (c countedChat) Lock(user identity.UserID) {
	c.unlocks.mu.Lock()
	defer c.unlocks.mu.Unlock()
	delete(c.unlocks.page, user)
	if c.unlocks.tak[user] == 0 {
		c.unlocks.lock(user)
	}
}
