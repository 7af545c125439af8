package atak

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// A clientSet holds a session's event streams. It also counts all that keep the session
// open: streams, HTTP requests and feeds. Its lock is taken before a client's.
type clientSet struct {
	mu      sync.Mutex
	members map[*client]bool
	holders int
	idle    time.Time // since when there is no holder
	ended   bool
}

// hold counts a holder; it fails when the session has ended.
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
	if cs.holders--; cs.holders == 0 {
		cs.idle = time.Now()
	}
}

// add adds a client; it fails when the user has too many. One that has been
// silent for longer than clients are makes room: the device has come back by
// another way.
func (cs *clientSet) add(c *client) bool {
	var gone *client
	defer func() {
		if gone != nil {
			gone.conn.Close() // may take a while, and nobody waits for it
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

// all returns the clients.
func (cs *clientSet) all() []*client {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	out := make([]*client, 0, len(cs.members))
	for c := range cs.members {
		out = append(out, c)
	}
	return out
}

// endIfIdle ends the session soon after the last client has gone: what comes then
// waits at the node, and nobody is told that it is delivered.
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
