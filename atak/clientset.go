package atak

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// A clientSet holds a session's event streams. It also counts the holders that keep the session
// open: streams, HTTP requests and feeds. Its lock is taken before a client's.
type clientSet struct {
	timed chan struct{} // signalled when userSession.needsTick may have become true, or there is a new deadline

	mu      sync.Mutex
	members map[*client]bool
	holders int
	idle    time.Time // when the last holder was released
	ended   bool
}

// hold adds a holder. It returns false if the session has ended.
func (cs *clientSet) hold() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.ended {
		return false
	}
	cs.holders++
	return true
}

func (cs *clientSet) release() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.holders--
	if cs.holders == 0 {
		cs.idle = time.Now()
		cs.wakeSession()
	}
}

func (cs *clientSet) wakeSession() { signal(cs.timed) }

func (cs *clientSet) isHeld() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.holders > 0
}

// add adds a client, and returns false if the user has too many. At the limit, a client that has
// been silent for silentTime is evicted: its device has probably reconnected over another path.
func (cs *clientSet) add(c *client) bool {
	var gone *client
	defer func() {
		if gone != nil {
			gone.conn.Close() // after the unlock, because it may block
		}
	}()
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if len(cs.members) >= MaxUserClients {
		oldest := slices.MinFunc(slices.Collect(maps.Keys(cs.members)), func(a, b *client) int { return a.heardAt().Compare(b.heardAt()) })
		if time.Since(oldest.heardAt()) >= silentTime {
			gone = oldest
			delete(cs.members, oldest)
		}
	}
	if cs.ended || len(cs.members) >= MaxUserClients {
		return false
	}
	cs.members[c] = true
	return true
}

func (cs *clientSet) remove(c *client) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	delete(cs.members, c)
}

func (cs *clientSet) count() int {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return len(cs.members)
}

// all returns a snapshot of the clients.
func (cs *clientSet) all() []*client {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	out := make([]*client, 0, len(cs.members))
	for c := range cs.members {
		out = append(out, c)
	}
	return out
}

// endIfIdle ends the session if it has had no holder for the linger time. Later messages then wait
// at the node, and their senders get no delivery receipt.
func (cs *clientSet) endIfIdle() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.ended = cs.holders == 0 && time.Since(cs.idle) >= linger
	return cs.ended
}

func (cs *clientSet) hasEnded() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.ended
}

// end disconnects all clients and admits no more.
func (cs *clientSet) end() {
	cs.mu.Lock()
	cs.ended = true
	cs.mu.Unlock()
	for _, c := range cs.all() {
		c.conn.Close()
	}
}
