package mail

import (
	"slices"
	"sync"

	"outrider/mesh/identity"
)

// watchers keeps a tag watched while chat or another part wants it: the agent does not count.
type watchers struct {
	mu           sync.Mutex
	chat, beside map[identity.Tag]bool
}

// Watch implements chat.Agent.
func (p *Post) Watch(add, remove []identity.Tag) { p.watchFor(p.by.chat, p.by.beside, add, remove) }

// WatchBeside is Watch for one other part of the node.
func (p *Post) WatchBeside(add, remove []identity.Tag) {
	p.watchFor(p.by.beside, p.by.chat, add, remove)
}

func (p *Post) watchFor(own, other map[identity.Tag]bool, add, remove []identity.Tag) {
	p.by.mu.Lock()
	defer p.by.mu.Unlock()
	for _, t := range remove {
		delete(own, t)
	}
	for _, t := range add {
		own[t] = true
	}
	p.d.Agent.Watch(add, slices.DeleteFunc(slices.Clone(remove), func(t identity.Tag) bool { return other[t] }))
}
