package delivery

import (
	"context"
	"sync"
)

// Jobs runs long work in goroutines beside the chat service's event loop. It accepts work only
// between Begin and End, and is safe for concurrent use.
type Jobs struct {
	mu      sync.Mutex
	ctx     context.Context // nil while the loop does not run
	running sync.WaitGroup
}

// Begin starts accepting jobs, which run with ctx.
func (j *Jobs) Begin(ctx context.Context) { j.set(ctx) }

func (j *Jobs) set(ctx context.Context) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.ctx = ctx
}

// End stops accepting jobs and waits for the running ones.
func (j *Jobs) End() {
	var none context.Context
	j.set(none)
	j.running.Wait()
}

// Go starts a job in a goroutine, unless it is called before Begin or after End.
func (j *Jobs) Go(do func(ctx context.Context)) { j.run(do) }

// run starts a job in a goroutine. Before Begin and after End, it starts nothing and returns false.
func (j *Jobs) run(do func(ctx context.Context)) bool {
	j.mu.Lock()
	ctx := j.ctx
	if ctx != nil {
		j.running.Add(1)
	}
	j.mu.Unlock()
	if ctx == nil {
		return false
	}
	go func() {
		defer j.running.Done()
		do(ctx)
	}()
	return true
}
