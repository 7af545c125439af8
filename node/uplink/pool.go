package uplink

import (
	"sync"

	"outrider/mesh/bundle"
)

// A pool is a worker pool for uploads to the core. It runs a limited number of jobs at once,
// highest precedence first, and in submission order within a precedence. FLASH jobs bypass the
// limit and start immediately.
type pool struct {
	limit int

	mu      sync.Mutex
	running int
	waiting [bundle.Flash][]func() // one queue for each precedence below FLASH
}

// newPool returns a pool that runs at most limit jobs at once, not counting FLASH jobs.
func newPool(limit int) *pool { return &pool{limit: limit} }

// Go queues a job and returns without waiting for it.
func (p *pool) Go(precedence bundle.Precedence, job func()) {
	if precedence >= bundle.Flash {
		go job()
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting[precedence] = append(p.waiting[precedence], job)
	if p.running < p.limit {
		p.running++
		go p.work()
	}
}

func (p *pool) work() {
	for do := p.next(); do != nil; do = p.next() {
		do()
	}
}

// next dequeues the most urgent job. If there is none, it returns nil and counts the calling
// worker as stopped.
func (p *pool) next() (do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := len(p.waiting) - 1; i >= 0; i-- {
		if len(p.waiting[i]) > 0 {
			do = p.waiting[i][0]
			p.waiting[i][0] = nil
			p.waiting[i] = p.waiting[i][1:]
			return do
		}
	}
	p.running--
	return nil
}
