package mail

import (
	"slices"
	"sync"

	"outrider/mesh/identity"
)

// tagWatchers records which tags (opaque recipient addresses) chat watches, and which tags one
// other component watches. The mesh agent keeps no reference counts, so a tag is removed from
// the agent only when neither of the two needs it.
type tagWatchers struct {
	mu           sync.Mutex
	chat, beside map[identity.Tag]bool
}

// Watch implements chat.Agent. It adds and removes tags whose messages chat wants to receive.
func (p *Post) Watch(add, remove []identity.Tag) {
	p.watchFor(p.watchers.chat, p.watchers.beside, add, remove)
}

// WatchBeside is like Watch, for the one component besides chat that watches tags.
func (p *Post) WatchBeside(add, remove []identity.Tag) {
	p.watchFor(p.watchers.beside, p.watchers.chat, add, remove)
}

func (p *Post) watchFor(own, other map[identity.Tag]bool, add, remove []identity.Tag) {
	p.watchers.mu.Lock()
	defer p.watchers.mu.Unlock()
	for _, t := range remove {
		delete(own, t)
	}
	for _, t := range add {
		own[t] = true
	}
	p.d.Agent.Watch(add, slices.DeleteFunc(slices.Clone(remove), func(t identity.Tag) bool { return other[t] }))
}
