package listeners

import (
	"context"
	"net/http"
	"sync"
)

// A handlerSwitch holds requests while their handler is replaced, so that none fails:
// first the node answers as one that is enrolling, then as a member.
type handlerSwitch struct {
	mu   sync.Mutex
	turn *turn
	next chan struct{} // closed when the next turn begins
}

type turn struct {
	handler http.Handler
	over    context.Context
	inside  sync.WaitGroup
}

func newHandlerSwitch() *handlerSwitch { return &handlerSwitch{next: make(chan struct{})} }

// serve gives h the turn until ctx ends, and returns when the last request is
// out. The contexts of requests end with ctx.
func (t *handlerSwitch) serve(ctx context.Context, h http.Handler) {
	now := &turn{handler: h, over: ctx}
	t.mu.Lock()
	t.turn = now
	close(t.next)
	t.next = make(chan struct{})
	t.mu.Unlock()
	<-ctx.Done()
	t.mu.Lock()
	t.turn = nil
	t.mu.Unlock()
	now.inside.Wait()
}

// enter returns the turn, once there is one.
func (t *handlerSwitch) enter(ctx context.Context) (*turn, error) {
	for {
		t.mu.Lock()
		now, next := t.turn, t.next
		if now != nil {
			now.inside.Add(1)
		}
		t.mu.Unlock()
		if now != nil {
			return now, nil
		}
		select {
		case <-next:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (t *handlerSwitch) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	now, err := t.enter(r.Context())
	if err != nil {
		return // the caller is gone
	}
	defer now.inside.Done()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(now.over, cancel)()
	now.handler.ServeHTTP(w, r.WithContext(ctx))
}
