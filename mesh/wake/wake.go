// Package wake lets any number of goroutines wait for a change of state without polling it.
package wake

import "sync"

// A Signal announces changes. The zero value is ready, and it is safe for concurrent use. It takes
// no other lock, so callers may hold any.
type Signal struct {
	mu   sync.Mutex
	next chan struct{} // nil while nobody waits
}

// Next returns a channel that is closed by the next Notify. Call it before reading the state.
func (s *Signal) Next() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = make(chan struct{})
	}
	return s.next
}

// Notify wakes all waiters. Call it after changing the state. It does nothing on a nil Signal.
func (s *Signal) Notify() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != nil {
		close(s.next)
		s.next = nil
	}
}

// Fired reports whether a channel from Next has been closed.
func Fired(next <-chan struct{}) bool {
	select {
	case <-next:
		return true
	default:
		return false
	}
}
