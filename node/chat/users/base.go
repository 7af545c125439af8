package users

import (
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/commit"
)

// base is what the parts of a session share: the user, the history, and one lock. There is
// only one because a transaction spans many parts.
//
// mu is held during every request and event. Only this package takes it; slow work, such as
// reading a file, runs without it, and so does the wait for the disk. A request that writes
// releases it with Finish, to report the result of that wait. The lock order is:
//
//  1. Service.unlocking
//  2. mu, of one session at a time
//  3. one of the tables that users share (watched, pins, jobs, banner, Service.mu), for a single access
type base struct {
	history.Owner
	mu         *commit.Writer
	hist       *history.History
	clockSteps *history.Stamps
}

// ifUnlocked runs do under the lock, unless the user has been locked.
func (b base) ifUnlocked(do func()) {
	if b.lock() == nil {
		defer b.mu.Unlock()
		do()
	}
}

// lock takes the session's mutex, which the caller releases with b.mu.Unlock. If the user has
// been logged out, it returns chat.ErrLocked and the mutex is not held.
func (b base) lock() error {
	b.mu.Lock()
	if b.hist.Closed() {
		b.mu.Unlock()
		return chat.ErrLocked
	}
	b.clockSteps.Look() // before any time is stored or shown
	return nil
}

// enter is another name for lock, used by why.go.
func (b base) enter() error { return b.lock() }

// locked runs do under the lock.
func (b base) locked(do func() error) (err error) {
	if err := b.lock(); err != nil {
		return err
	}
	defer b.mu.Finish(&err)
	return do()
}
