package listeners

import (
	"context"
	"net/http"
	"sync"
)

// A handlerSwitch is an http.Handler whose underlying handler can be replaced. A request that
// arrives while no handler is installed waits instead of failing. The node replaces the handler
// when it has finished enrolling and becomes a member of its network.
type handlerSwitch struct {
	mu      sync.Mutex
	current *activeHandler // nil between handlers
	next    chan struct{}  // closed when the next handler is installed
}

// An activeHandler is an installed handler with its requests in flight.
type activeHandler struct {
	handler  http.Handler
	ctx      context.Context // ends when the handler is to be removed
	inFlight sync.WaitGroup
}

func newHandlerSwitch() *handlerSwitch { return &handlerSwitch{next: make(chan struct{})} }

// serve installs h until ctx ends, which also cancels h's requests. It returns when the last of
// them has finished.
func (t *handlerSwitch) serve(ctx context.Context, h http.Handler) {
	active := &activeHandler{handler: h, ctx: ctx}
	t.mu.Lock()
	t.current = active
	close(t.next)
	t.next = make(chan struct{})
	t.mu.Unlock()
	<-ctx.Done()
	t.mu.Lock()
	t.current = nil
	t.mu.Unlock()
	active.inFlight.Wait()
}

// acquire waits until a handler is installed, and counts one more request in flight on it. The
// caller must call inFlight.Done.
func (t *handlerSwitch) acquire(ctx context.Context) (*activeHandler, error) {
	for {
		t.mu.Lock()
		active, next := t.current, t.next
		if active != nil {
			active.inFlight.Add(1)
		}
		t.mu.Unlock()
		if active != nil {
			return active, nil
		}
		select {
		case <-next:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (t *handlerSwitch) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	active, err := t.acquire(r.Context())
	if err != nil {
		// The client has disconnected, or the node is stopping. A plain return would answer 200.
		panic(http.ErrAbortHandler)
	}
	defer active.inFlight.Done()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(active.ctx, cancel)()
	active.handler.ServeHTTP(w, r.WithContext(ctx))
}
