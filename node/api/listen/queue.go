package listen

import (
	"context"
	"sync"
)

// accountSemaphores limits how many operations each Unix account runs at once. Further
// operations wait. The zero value is ready for use.
type accountSemaphores struct {
	mu        sync.Mutex
	byAccount map[uint32]*semaphore // only accounts with running or waiting operations
}

type semaphore struct {
	slots chan struct{} // one element per running operation
	refs  int           // running and waiting operations
}

// acquire waits until account has fewer than limit running operations, or ctx ends. The caller
// calls release when its operation is done.
func (q *accountSemaphores) acquire(ctx context.Context, account uint32, limit int) (release func(), err error) {
	q.mu.Lock()
	if q.byAccount == nil {
		q.byAccount = map[uint32]*semaphore{}
	}
	sem := q.byAccount[account]
	if sem == nil {
		sem = &semaphore{slots: make(chan struct{}, limit)}
		q.byAccount[account] = sem
	}
	sem.refs++
	q.mu.Unlock()
	select {
	case sem.slots <- struct{}{}:
		return func() {
			<-sem.slots
			q.unref(account, sem)
		}, nil
	case <-ctx.Done():
		q.unref(account, sem)
		return nil, ctx.Err()
	}
}

// unref drops one reference to sem, and forgets the account with the last one.
func (q *accountSemaphores) unref(account uint32, sem *semaphore) {
	q.mu.Lock()
	defer q.mu.Unlock()
	sem.refs--
	if sem.refs == 0 {
		delete(q.byAccount, account)
	}
}
