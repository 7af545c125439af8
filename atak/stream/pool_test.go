package stream

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"outrider/atak/cot"
	"outrider/mesh/memory"
)

// inPool runs a test with a pool that can reserve so many bytes, and must return them all.
func inPool(t *testing.T, budget int64, test func(t *testing.T, l *pool, connect func() (*Queue, net.Conn))) {
	free := budget
	l := &pool{byQueue: map[*Queue]int{}, hold: func(n int64) (func(), error) {
		if n > free {
			return nil, memory.ErrBusy
		}
		free -= n
		return func() { free += n }, nil
	}}
	synctest.Test(t, func(t *testing.T) {
		var writers sync.WaitGroup
		t.Cleanup(writers.Wait)
		test(t, l, func() (*Queue, net.Conn) {
			near, far := net.Pipe()
			t.Cleanup(func() { far.Close() })
			q := NewQueue(new(Losses), func(string) {})
			q.pool = l
			writers.Go(func() { _ = q.Write(t.Context(), near) })
			return q, far
		})
	})
	if l.bytes != 0 || len(l.byQueue) != 0 || free != budget {
		t.Errorf("%d bytes of %d queues are left, and %d reserved", l.bytes, len(l.byQueue), budget-free)
	}
}

var longName = strings.Repeat("n", 70_000)

func large(kind string) *Packet {
	return Pack(cot.Event{UID: "large", Type: kind, Detail: []cot.Element{{Name: longName}}})
}

func TestStalledQueuesShareOneLimit(t *testing.T) {
	for budget, limit := range map[int64]int{0: poolBase, 1 << 30: poolMax} {
		inPool(t, budget, func(t *testing.T, l *pool, connect func() (*Queue, net.Conn)) {
			short, _ := connect()
			short.Put(Notice("kept"))
			closed := 0
			var conns []net.Conn
			for range 20 {
				q, far := connect()
				conns = append(conns, far)
				for range 8 {
					q.Put(large("b-t-f"))
					if synctest.Wait(); l.bytes > limit {
						t.Fatalf("%d bytes are queued, more than %d", l.bytes, limit)
					}
				}
			}
			for _, far := range conns {
				if _, err := far.Read(make([]byte, 1)); err == io.EOF {
					closed++
				}
			}
			if closed == 0 || closed == len(conns) || short.ended {
				t.Errorf("%d connections were closed; the shortest queue's: %v", closed, short.ended)
			}
		})
	}
}

func TestAFullPoolClosesNobodyNeedlessly(t *testing.T) {
	shared := large("b-t-f")
	for name, fill := range map[string]func(*testing.T, *Queue, net.Conn){
		"one event for all": func(_ *testing.T, q *Queue, _ net.Conn) { q.Put(shared) },
		"positions": func(_ *testing.T, q *Queue, _ net.Conn) {
			q.Put(Notice("being written"))
			synctest.Wait()
			q.Put(large("a-f-G"))
		},
		"catching up": func(t *testing.T, q *Queue, far net.Conn) {
			go io.Copy(io.Discard, far)
			for range 3 {
				q.Put(large("b-t-f"))
				q.Pace(t.Context())
			}
		},
	} {
		inPool(t, 0, func(t *testing.T, _ *pool, connect func() (*Queue, net.Conn)) {
			var all []*Queue
			for range 20 {
				q, far := connect()
				fill(t, q, far)
				all = append(all, q)
			}
			synctest.Wait()
			for _, q := range all {
				if q.ended {
					t.Fatalf("%s: a queue was closed", name)
				}
			}
		})
	}
}
