package mail

import (
	"slices"
	"sync"

	"outrider/mesh/identity"
)

// tagWatchers records which tags (opaque recipient addresses) chat watches, and which another
// component does. The mesh agent keeps no reference counts, so a tag is removed there only when
// neither needs it.
type tagWatchers struct {
	mu           sync.Mutex
	chat, beside map[identity.Tag]bool
}

// Watch implements chat.Agent.
func (p *Post) Watch(add, remove []identity.Tag) {
	p.watchFor(p.watchers.chat, p.watchers.beside, add, remove)
}

// WatchBeside is Watch for a single component other than chat.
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
