package fakeapi

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"outrider/node/api/listen"
	"outrider/node/api/wire"
)

// A Request is what a test may want to know of one that came.
type Request struct {
	Method, Path, LastEventID string
}

// faults stands between the browser and the API. It drops, delays and refuses requests,
// and rewrites answers into what only a faulty or later node would send.
type faults struct {
	mu       sync.Mutex
	requests []Request
	streams  []context.CancelFunc // of all event streams so far
	down     bool
	noEvents bool
	gap      bool // the next stream cannot resume
	loseSend bool // the answer to the next message is lost
	killed   bool // and the node stops with it
	slowCSS  time.Duration
	held     chan struct{} // answers to heldCall wait until it is closed
	heldCall string

	failures sync.Map // "METHOD path": wire.Error
	edits    sync.Map // path: func([]byte) []byte
	replaced sync.Map // JSON string: JSON string
}

func (f *faults) set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// Requests returns what came so far.
func (f *faults) Requests() (all []Request) {
	f.set(func() { all = slices.Clone(f.requests) })
	return all
}

// Streams returns how many event streams were opened so far.
func (f *faults) Streams() (n int) {
	f.set(func() { n = len(f.streams) })
	return n
}

// Start answers again after Stop.
func (f *faults) Start() { f.set(func() { f.down = false }) }

// CutStreams ends open event streams; they may come back and resume.
func (f *faults) CutStreams() {
	f.set(func() {
		for _, cancel := range f.streams {
			cancel()
		}
	})
}

// DropEvents cuts the streams, and the one that comes back is told to load everything anew.
func (f *faults) DropEvents() {
	f.set(func() { f.gap = true })
	f.CutStreams()
}

// RefuseStreams refuses event streams, as a proxy may.
func (f *faults) RefuseStreams(refuse bool) {
	f.set(func() { f.noEvents = refuse })
	if refuse {
		f.CutStreams()
	}
}

// LoseNextAnswer takes the next message that is sent, but closes the connection
// in place of an answer. With killed the node then stops, as one does that is
// killed just after a message became durable; Start ends that.
func (f *faults) LoseNextAnswer(killed bool) { f.set(func() { f.loseSend, f.killed = true, killed }) }

// HoldAnswers carries calls out but keeps back the answers until release is
// called. The call is a method and the end of a path, "POST /v1/messages".
func (f *faults) HoldAnswers(call string) (release func()) {
	held := make(chan struct{})
	f.set(func() { f.held, f.heldCall = held, call })
	return sync.OnceFunc(func() { close(held) })
}

// SlowStyles delays style sheets, so that a page shows what it paints before.
func (f *faults) SlowStyles(d time.Duration) { f.set(func() { f.slowCSS = d }) }

// Fail answers a call ("POST /v1/messages") with an error until it is cleared
// with an empty code.
func (f *faults) Fail(call string, status int, code, message, hint string) {
	if code == "" {
		f.failures.Delete(call)
		return
	}
	f.failures.Store(call, wire.Error{Status: status, Code: code, Message: message, Hint: hint})
}

// LimitLogins refuses logins and names a wait; 0 ends it.
func (f *faults) LimitLogins(wait time.Duration) {
	if wait == 0 {
		f.failures.Delete("POST /v1/session")
		return
	}
	f.failures.Store("POST /v1/session", wire.Error{Status: 429, Code: "too_many_attempts", Message: "too many attempts to log in", RetryAfter: wait})
}

// Replace substitutes one JSON string for another in all answers and events.
func (f *faults) Replace(real, shown string) {
	f.replaced.Store(string(must(json.Marshal(real))), string(must(json.Marshal(shown))))
}

func (f *faults) replace(body []byte) []byte {
	var pairs []string
	for real, shown := range f.replaced.Range {
		pairs = append(pairs, real.(string), shown.(string))
	}
	return []byte(strings.NewReplacer(pairs...).Replace(string(body)))
}

// editAnswer changes the successful answers for a path, in place of an earlier edit.
func editAnswer[T any](f *faults, path string, change func(*T)) {
	f.edits.Store(path, func(body []byte) []byte {
		v := new(T)
		change(must(v, json.Unmarshal(body, v)))
		return must(json.Marshal(v))
	})
}

func (f *faults) wrap(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		r = r.Clone(ctx)
		_, failing := f.failures.Load(r.Method + " " + r.URL.Path)
		events := r.URL.Path == "/v1/events" && !failing

		f.mu.Lock()
		f.requests = append(f.requests, Request{r.Method, r.URL.Path, r.Header.Get("Last-Event-ID")})
		down := f.down
		noEvents := f.noEvents
		slowCSS := f.slowCSS
		if events && !down && !noEvents {
			if f.gap {
				r.Header.Set("Last-Event-ID", "unknown")
			}
			f.gap = false
			f.streams = append(f.streams, cancel)
		}
		f.mu.Unlock()

		switch {
		case down:
			panic(http.ErrAbortHandler)
		case events && noEvents:
			writeError(w, wire.Error{Status: 502, Code: "bad_gateway", Message: "no streams here"})
		case events:
			next(eventWriter{w, ctx, f.replace}, r)
		case listen.IsCall(r.URL.Path):
			f.serveCall(w, r, next)
		case strings.HasSuffix(r.URL.Path, ".css"):
			select {
			case <-time.After(slowCSS):
				next(w, r)
			case <-ctx.Done():
			}
		default:
			next(w, r)
		}
	}
}

// serveCall buffers the answer, so that it can be changed, held back or lost.
func (f *faults) serveCall(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
	name, answer := r.Method+" "+r.URL.Path, httptest.NewRecorder()
	r.Header.Del("Accept-Encoding")
	if e, ok := f.failures.Load(name); ok {
		writeError(answer, e.(wire.Error))
	} else {
		next(answer, r)
	}
	body := answer.Body.Bytes()
	if edit, ok := f.edits.Load(r.URL.Path); ok && answer.Code == http.StatusOK {
		body = edit.(func([]byte) []byte)(body)
	}
	if strings.HasPrefix(answer.Header().Get("Content-Type"), "application/json") {
		body = f.replace(body)
		answer.Header().Del("Content-Length")
	}

	f.mu.Lock()
	lose := f.loseSend && name == "POST /v1/messages" && answer.Code == http.StatusCreated
	if lose {
		f.loseSend, f.down = false, f.down || f.killed
	}
	held, heldCall := f.held, f.heldCall
	f.mu.Unlock()

	if method, path, _ := strings.Cut(heldCall, " "); r.Method == method && strings.HasSuffix(r.URL.Path, path) {
		select {
		case <-held:
		case <-r.Context().Done():
		}
	}
	if lose {
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), answer.Header())
	w.WriteHeader(answer.Code)
	w.Write(body)
}

func writeError(w http.ResponseWriter, e wire.Error) {
	if e.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(e.RetryAfter.Seconds())))
	}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(e.Status)
	json.NewEncoder(w).Encode(wire.Failed{Error: &e})
}

// An eventWriter passes on each event at once, and none after the stream was cut.
type eventWriter struct {
	http.ResponseWriter
	ctx     context.Context
	replace func([]byte) []byte
}

func (w eventWriter) Write(event []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	_, err := w.ResponseWriter.Write(w.replace(event))
	return len(event), cmp.Or(err, http.NewResponseController(w.ResponseWriter).Flush())
}
