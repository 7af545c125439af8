package mission

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/marti"
)

// A lateHost has no events until arrived is closed.
type lateHost struct {
	*node
	arrived chan struct{}
}

type lateDirectory struct {
	marti.Directory
	arrived chan struct{}
}

func (d lateDirectory) NextChange() <-chan struct{} { return d.arrived }
func (h lateHost) Directory() marti.Directory       { return lateDirectory{arrived: h.arrived} }

func (h lateHost) Event(ctx context.Context, uid string) (cot.Event, error) {
	select {
	case <-h.arrived:
		return h.node.Event(ctx, uid)
	default:
		return cot.Event{}, refuse(http.StatusNotFound, "unknown")
	}
}

func TestUIDMayPrecedeItsEvent(t *testing.T) {
	for delay, want := range map[time.Duration]bool{eventWait / 2: true, eventWait * 2: false} {
		synctest.Test(t, func(t *testing.T) {
			a := lateHost{world(t, "a")[0], make(chan struct{})}
			a.want("PUT /m", 201)
			defer time.AfterFunc(delay, func() { close(a.arrived) }).Stop()
			w := httptest.NewRecorder()
			err := Service{a}.Serve(w, httptest.NewRequest("PUT", Prefix+"/m/contents", strings.NewReader(`{"uids":["late"]}`)), "node")
			if got := strings.Contains(w.Body.String(), `"late"`); got != want || (err == nil) != want {
				t.Errorf("event after %v: added = %t (%v), want %t", delay, got, err, want)
			}
		})
	}
}
