package cli

import (
	"net/http"
	"sync/atomic"
	"time"
)

// minNodeSkew is the smallest difference between the clocks that a Date header reveals.
const minNodeSkew = 5 * time.Second

// NodeNow returns the time by the node's clock, which may differ from the system's. Times in
// responses must be compared with it. Before the first response, it is the system's time.
func (a *App) NodeNow() time.Time {
	ahead, _ := a.nodeAhead.Load().(time.Duration)
	return time.Now().Add(ahead)
}

// withNodeClock reads the node's clock from the Date header of each response.
type withNodeClock struct {
	next  http.RoundTripper
	ahead *atomic.Value
}

func (t withNodeClock) RoundTrip(r *http.Request) (*http.Response, error) {
	asked := time.Now() // the node dates a response when the request begins
	resp, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	date, err := http.ParseTime(resp.Header.Get("Date"))
	if err == nil && date.Sub(asked).Abs() >= minNodeSkew {
		t.ahead.Store(date.Sub(asked))
	} else {
		t.ahead.Store(time.Duration(0))
	}
	return resp, nil
}
