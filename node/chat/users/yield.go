package users

import (
	"context"
	"time"
)

// maxHold is how long background work keeps a session's lock from requests, such as one to send a FLASH.
const maxHold = 50 * time.Millisecond

// urgentWork is what interrupts the long jobs of the service's loop.
type urgentWork struct {
	waiting func() bool
	do      func(context.Context)
}

// yielder returns a function that a long job calls between its transactions. That function releases
// the lock for a moment if urgent bundles wait, or after maxHold. The session may be closed
// afterwards. Only the service's loop may use it.
func (s *Session) yielder(ctx context.Context) (yield func()) {
	since := time.Now()
	return func() {
		urgent := s.urgent.waiting()
		if !urgent && time.Since(since) < maxHold {
			return
		}
		s.mu.Unlock()
		if urgent {
			s.urgent.do(ctx)
		}
		s.mu.Lock()
		since = time.Now()
	}
}

// runYielding is runSteps that yields before each step.
func (s *Session) runYielding(ctx context.Context, steps ...func(context.Context)) {
	yield := s.yielder(ctx)
	for _, step := range steps {
		yield()
		s.runSteps(ctx, step)
	}
}

// retryPending retries the bundles that could not be opened, and yields between batches.
func (s *Session) retryPending(ctx context.Context) {
	s.parts.Inbox.RetryPendingBetween(ctx, s.yielder(ctx))
}

// repair compares messages with their readers and authors, and yields between rows.
func (s *Session) repair(ctx context.Context) { s.parts.Repairs.Review(ctx, s.yielder(ctx)) }

// resumeUnsent continues the messages that the mesh agent does not have yet.
func (s *Session) resumeUnsent(ctx context.Context) { s.resumeOutgoing(ctx, false) }

// resumeOutgoing continues the unsent messages, or all undelivered ones, and yields between them.
func (s *Session) resumeOutgoing(ctx context.Context, all bool) {
	yield := s.yielder(ctx)
	for id, unsent := range s.parts.Undelivered.Ids {
		if s.parts.Hist.Closed() || ctx.Err() != nil {
			return
		}
		if all || unsent {
			s.parts.Progress.ResumeOne(ctx, id)
			yield()
		}
	}
}
