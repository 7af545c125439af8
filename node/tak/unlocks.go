package tak

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"outrider/mesh/identity"
	"outrider/mesh/wake"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/httpapi/httpd"
)

// Unlocks counts the holders of each hosted user's keys: API sessions and the bridge. The keys are
// locked when the last holder releases them.
type Unlocks struct {
	lock   func(identity.UserID)
	bridge atomic.Pointer[Bridge] // the current bridge, whose clients Shut disconnects
	logins wake.Signal

	mu        sync.Mutex
	heldByAPI map[identity.UserID]bool // users whose keys an API session holds
	tak       map[identity.UserID]int  // number of the bridge's holds on each user's keys
	barred    map[identity.UserID]bool // users whom the bridge may not unlock until their next login
	drops     uint64                   // how often the bridge's release locked a user's keys
}

// NewUnlocks returns an Unlocks that calls lock to lock a user's keys.
func NewUnlocks(lock func(identity.UserID)) *Unlocks {
	return &Unlocks{lock: lock, heldByAPI: make(map[identity.UserID]bool), tak: make(map[identity.UserID]int), barred: make(map[identity.UserID]bool)}
}

// LoggedIn returns a channel that is closed at the next login, which undoes Shut.
func (u *Unlocks) LoggedIn() <-chan struct{} { return u.logins.Next() }

// Shut locks a user's keys, whoever holds them, until the next login.
func (u *Unlocks) Shut(user identity.UserID) {
	u.mu.Lock()
	u.barred[user] = true
	u.lock(user)
	u.mu.Unlock()
	u.bridge.Load().Drop(user)
}

var errBarred = errors.New("the user's keys were locked with `outrider lock`: the client is let in again after the user's next login")

// acquire unlocks a user for the bridge, and counts the bridge as a holder.
func (u *Unlocks) acquire(user identity.UserID, unlock func() (*users.Session, error)) (*users.Session, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.barred[user] {
		return nil, errBarred
	}
	return u.unlockAndCount(user, unlock)
}

// unlockAndCount needs mu.
func (u *Unlocks) unlockAndCount(user identity.UserID, unlock func() (*users.Session, error)) (*users.Session, error) {
	s, err := unlock()
	if err == nil {
		u.tak[user]++
	}
	return s, err
}

// Hold unlocks a user for a job of the node, which counts as a holder until it calls release. The job
// has checked the password, so Shut does not bar it. Other holders stay barred.
func (u *Unlocks) Hold(user identity.UserID, unlock func() (*users.Session, error)) (s *users.Session, release func(), err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	s, err = u.unlockAndCount(user, unlock)
	return s, func() { u.release(user) }, err
}

// ForAPI unlocks a user for an API session that has no password. Only a login with a password
// undoes Shut, so ForAPI fails for a user whom Shut has locked.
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
	u.heldByAPI[user] = true
	return s, nil
}

func (u *Unlocks) heldByBridge() []identity.UserID {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Collect(maps.Keys(u.tak))
}

// release undoes one call of acquire.
func (u *Unlocks) release(user identity.UserID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.tak[user]--
	if u.tak[user] > 0 {
		return
	}
	delete(u.tak, user)
	if !u.heldByAPI[user] {
		u.drops++
		u.lock(user)
	}
}

// Chat wraps the API's chat so that its logins count as holders.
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
	defer c.unlocks.logins.Notify()
	user := u.Self().ID
	c.unlocks.mu.Lock()
	raced := c.unlocks.drops != drops
	first := !c.unlocks.heldByAPI[user]
	c.unlocks.heldByAPI[user] = true
	delete(c.unlocks.barred, user)
	c.unlocks.mu.Unlock()
	if raced { // a departing TAK client may have locked the keys before this login was counted as a holder
		if u, err = c.Chat.Login(ctx, name, password); err != nil && first {
			c.Lock(user)
		}
	}
	return u, err
}

func (c countedChat) Lock(user identity.UserID) {
	c.unlocks.mu.Lock()
	defer c.unlocks.mu.Unlock()
	delete(c.unlocks.heldByAPI, user)
	if c.unlocks.tak[user] == 0 {
		c.unlocks.lock(user)
	}
}
