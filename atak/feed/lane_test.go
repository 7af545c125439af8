package feed

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/stream"
)

func TestOnlyAlertsEnterAFullPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLane(time.Millisecond, 10)
		var pause atomic.Int64
		pause.Store(int64(time.Second))
		sent := make(chan string, 2)
		go l.runPaced(t.Context(), func() time.Duration { return time.Duration(pause.Load()) }, func(j job) { sent <- j.UID })
		l.put(job{Event: marker("marker")}, true)
		synctest.Wait()
		l.put(job{Event: stream.Now("alert", "b-a-o-tbl", time.Minute)}, true)
		synctest.Wait()
		want(t, "events on the full path", fmt.Sprint(len(sent)), "1")
		want(t, "first", <-sent, "alert")
		pause.Store(0)
		want(t, "second", <-sent, "marker")
	})
}
