package hq

import (
	"context"
	"errors"
	"sync"
	"time"
)

// A transfer is the retry state of one upload or download.
type transfer struct {
	failures int
	next     time.Time
	cancel   context.CancelFunc
}

func (t *transfer) stop() {
	if t.cancel != nil {
		t.cancel()
	}
}

// A worker runs one transfer at a time beside the gateway's loop, so that a file delays no text.
type worker struct {
	group    *sync.WaitGroup
	finished chan<- func() // the loop runs these; it has space for one from each worker
	busy     bool
	failing  bool // the last transfer has failed, and will be retried
}

func (w *worker) canStart(t *transfer) bool { return !w.busy && !time.Now().Before(t.next) }

// start runs work. Unless that is stopped or should be retried, the loop then calls done, with an
// empty Refusal after a success.
func (w *worker) start(ctx context.Context, t *transfer, work func(context.Context) error, done func(Refusal)) {
	w.busy = true
	ctx, t.cancel = context.WithCancel(ctx)
	w.group.Go(func() {
		err := work(ctx)
		w.finished <- func() {
			defer t.stop()
			refusal, refused := errors.AsType[Refusal](err)
			w.busy = false
			w.failing = err != nil && !refused && ctx.Err() == nil
			if w.failing {
				t.failures++
				t.next = time.Now().Add(time.Second << min(t.failures, 8))
			} else if ctx.Err() == nil {
				done(refusal)
			}
		}
	})
}
