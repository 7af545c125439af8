package listen

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// conn is a connection from somewhere, that notes when it is closed.
type fakeConn struct {
	net.Conn
	from   net.Addr
	closed bool
}

func (c *fakeConn) RemoteAddr() net.Addr { return c.from }
func (c *fakeConn) Close() error         { c.closed = true; return nil }

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

// come knocks from an address and returns the connection, and whether it has
// a place.
func come(l *boundedListener, ip string) (*boundedConn, *fakeConn, bool) {
	f := &fakeConn{from: net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(ip), 1))}
	b := l.newConn(f)
	return b, f, l.register(b)
}

func age(b *boundedConn, d time.Duration) { b.since = b.since.Add(-d) }

func TestStrangersLeaveRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBoundedListener(nil, 4, 3, 2, NewGuests("test", quiet()))
		l.guests.conns.Vouch(netip.MustParseAddr("10.0.0.9"))
		first, firstConn, ok := come(l, "10.0.0.1")
		if !ok {
			t.Fatal("no place for the first")
		}
		come(l, "10.0.0.1")
		if _, _, ok := come(l, "10.0.0.1"); ok {
			t.Error("one past the limit of an address")
		}
		if _, _, ok := come(l, "10.0.0.2"); !ok {
			t.Error("no place for a third stranger")
		}
		if _, _, ok := come(l, "10.0.0.3"); ok {
			t.Error("strangers take the places of those we know")
		}
		if _, _, ok := come(l, "10.0.0.9"); !ok {
			t.Error("no place for one we know")
		}
		age(first, silentGrace)
		if _, _, ok := come(l, "10.0.0.4"); !ok || !firstConn.closed {
			t.Error("who is silent does not make room")
		}
		if n := len(l.open); n != 4 {
			t.Errorf("%d open", n)
		}
		if r := l.guests.conns.Report(); r.Refused != 2 {
			t.Errorf("%d refused", r.Refused)
		}
	})
}

func TestSlowStrangersMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBoundedListener(nil, 2, 2, 2, NewGuests("test", quiet()))
		l.guests.conns.Vouch(netip.MustParseAddr("10.0.0.9"))
		known, knownConn, _ := come(l, "10.0.0.9")
		slow, slowConn, _ := come(l, "10.0.0.1")
		for _, b := range []*boundedConn{known, slow} {
			noteState(b, http.StateActive)
			age(b, busyGrace-time.Second)
		}
		if _, _, ok := come(l, "10.0.0.2"); ok {
			t.Error("a request was cut off within its grace")
		}
		age(known, time.Hour)
		age(slow, time.Second)
		if _, _, ok := come(l, "10.0.0.2"); !ok || !slowConn.closed || knownConn.closed {
			t.Error("a stranger's slow request does not make room, or one we know had to")
		}
	})
}

func TestSocketHasRoomAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBoundedListener(nil, 3, 3, 2, NewGuests("test", quiet()))
		unix := &net.UnixAddr{Net: "unix"}
		var open []*boundedConn
		for range 2 {
			b := l.newConn(&fakeConn{from: unix})
			if !l.withinRate(b) || !l.register(b) {
				t.Fatal("no place")
			}
			open = append(open, b)
		}
		if l.register(l.newConn(&fakeConn{from: unix})) {
			t.Error("one past the limit")
		}
		age(open[0], silentGrace)
		if !l.register(l.newConn(&fakeConn{from: unix})) {
			t.Error("a silent program holds up the operator")
		}
		if r := l.guests.conns.Report(); r.Refused != 1 || len(r.Offenders) != 1 || r.Offenders[0].Who != "uid 65534" {
			t.Errorf("who was refused is not told: %+v", r)
		}
	})
}

// Who asks too much is told so and put out, and costs nothing to others.
func TestRequestsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		served := 0
		h := withLimits(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served++ }), Timeouts{}.WithDefaults())
		l := newBoundedListener(nil, 4, 4, 4, NewGuests("test", quiet()))
		ask := func(b *boundedConn) *recorderOf {
			w := &recorderOf{header: http.Header{}}
			r, err := http.NewRequestWithContext(visitorOf(b, false).With(context.Background()), "GET", "/", nil)
			if err != nil {
				t.Fatal(err)
			}
			h.ServeHTTP(w, r)
			return w
		}
		b, _, _ := come(l, "10.0.0.1")
		var last *recorderOf
		for range 2 * requestLimits.Stranger.Burst {
			last = ask(b)
		}
		if served != requestLimits.Stranger.Burst || last.code != http.StatusTooManyRequests ||
			last.header.Get("Connection") != "close" || last.header.Get("Retry-After") == "" {
			t.Errorf("%d served, then %d %v", served, last.code, last.header)
		}
		other, _, _ := come(l, "10.0.0.2")
		if w := ask(other); w.code == http.StatusTooManyRequests {
			t.Error("another address pays for it")
		}
		visitorOf(b, false).Vouch()
		if w := ask(b); w.code == http.StatusTooManyRequests || From(requestOn(t, b)).Strange() || !From(requestOn(t, other)).Strange() {
			t.Error("a session makes no difference")
		}
	})
}

func requestOn(t *testing.T, b *boundedConn) *http.Request {
	t.Helper()
	r, err := http.NewRequestWithContext(visitorOf(b, false).With(context.Background()), "GET", "/", nil)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

type recorderOf struct {
	header http.Header
	code   int
}

func (w *recorderOf) Header() http.Header         { return w.header }
func (w *recorderOf) Write(b []byte) (int, error) { return len(b), nil }
func (w *recorderOf) WriteHeader(code int)        { w.code = code }

// A body that never comes holds a request up for its deadline, not for ever,
// also where nobody reads it.
func TestUnreadBodiesHaveADeadline(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ln := tcp(t)
	served := make(chan error, 1)
	go func() {
		served <- Listeners{Pages: []Page{{Listener: ln}}, Timeouts: Timeouts{Body: 50 * time.Millisecond, Header: time.Minute, Idle: time.Minute}}.
			Serve(ctx, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	}()
	c, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	if _, err := io.WriteString(c, "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\nhalf"); err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(c)
	if err != nil && !strings.Contains(err.Error(), "reset") {
		t.Fatalf("held up: %q, %v", got, err)
	}
	cancel()
	if err := <-served; err != nil {
		t.Error(err)
	}
}

type deadlineCounter struct {
	http.ResponseWriter
	set int
}

func (w *deadlineCounter) SetReadDeadline(time.Time) error { w.set++; return nil }

// The audit log reads a body before the router does. A second deadline would then cancel a slow admin action.
func TestTheReadDeadlineIsSetOnce(t *testing.T) {
	w, limits, served := &deadlineCounter{ResponseWriter: httptest.NewRecorder()}, Timeouts{Body: time.Second}, false
	withLimits(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		limits.Bound(w, r)
		served = true
	}), limits).ServeHTTP(w, httptest.NewRequest("POST", "/", strings.NewReader("{}")))
	if !served || w.set != 1 {
		t.Errorf("served: %t, with %d read deadlines", served, w.set)
	}
}

// Who connects from this machine is told by account, over either kind of
// socket; a connection that its program has closed is nobody's.
func TestAccountOf(t *testing.T) {
	want := uint32(os.Getuid())
	for _, at := range []struct{ network, addr string }{
		{"tcp", "127.0.0.1:0"}, {"tcp", "[::1]:0"}, {"unix", filepath.Join(t.TempDir(), "s")},
	} {
		ln, err := net.Listen(at.network, at.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		mine, err := net.Dial(at.network, ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer mine.Close()
		c, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if got := accountOf(c); got != want {
			t.Errorf("%s: account %d, want %d", ln.Addr(), got, want)
		}
		if at.network == "unix" {
			continue
		}
		mine.Close()
		if _, err := c.Read(make([]byte, 1)); err != io.EOF { // it is closed here as well
			t.Fatal(err)
		}
		if got := accountOf(c); got != Nobody {
			t.Errorf("%s: what is closed belongs to account %d", ln.Addr(), got)
		}
	}
	if got := accountOf(&fakeConn{from: &net.TCPAddr{}}); got != Nobody {
		t.Errorf("no socket at all: account %d", got)
	}
}

// Answers of the kernel are not trusted for their length.
func FuzzDiagAnswer(f *testing.F) {
	f.Add(make([]byte, 16+diagAnswerBytes))
	f.Add([]byte{16, 0, 0, 0, 2, 0})
	f.Fuzz(func(t *testing.T, b []byte) { _, _ = parseDiagResponse(b) })
}

// Accounts of this machine have places, requests and submissions each of
// their own.
func TestAccountsAreApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBoundedListener(nil, 8, 8, 2, NewGuests("test", quiet()))
		at := func(uid uint32) *boundedConn {
			b := &boundedConn{Conn: &fakeConn{}, l: l, local: true, known: true, account: uid, source: fmt.Sprint("uid ", uid), since: time.Now()}
			b.unregister = func() { l.remove(b) }
			return b
		}
		for i, uid := range []uint32{1, 1, 2, 1} {
			if got, want := l.register(at(uid)), i != 3; got != want {
				t.Errorf("connection %d of account %d: %v", i, uid, got)
			}
		}
		b := at(1)
		get, post := requestOn(t, b), requestOn(t, b)
		post.Method, post.URL.Path = http.MethodPost, "/v1/bundles"
		for From(get).withinRequestRate(get) {
		}
		if !visitorOf(at(2), false).withinRequestRate(get) || !From(post).withinRequestRate(post) {
			t.Error("another account pays, or a bundle that is submitted is counted as a question")
		}
		var inside []func()
		for range maxSubmissions {
			leave, err := From(post).Submit(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			inside = append(inside, leave)
		}
		over, cancel := context.WithCancel(post.Context())
		cancel()
		if _, err := From(post).Submit(over); err == nil {
			t.Error("one past the submissions of an account")
		}
		if leave, err := visitorOf(at(2), false).Submit(t.Context()); err != nil {
			t.Error("another account waits")
		} else {
			leave()
		}
		for _, leave := range inside {
			leave()
		}
		if n := len(l.guests.submitting.byAccount); n != 0 {
			t.Errorf("%d accounts are remembered", n)
		}
	})
}

func TestSourceOf(t *testing.T) {
	for remote, want := range map[string]string{
		"192.0.2.1:99": "192.0.2.1", "[::ffff:192.0.2.1]:99": "192.0.2.1", "[2001:db8:1:2:3::4]:5": "2001:db8:1:2::/64", "@": "@", "[fe80::1%eth0]:1": "fe80::/64",
	} {
		if got := sourceOf(remote); got != want {
			t.Errorf("source of %s is %s, want %s", remote, got, want)
		}
	}
}

func TestConnectionsAreBounded(t *testing.T) {
	ln := newBoundedListener(tcp(t), 4, 4, 3, NewGuests("test", quiet()))
	defer ln.Close()
	accepted := make(chan net.Conn)
	go func() {
		defer close(accepted)
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			accepted <- c
		}
	}()
	dial := func() net.Conn {
		c, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	var open []net.Conn
	for range 3 {
		dial()
		c := <-accepted
		noteState(c, http.StateActive) // at work: however long it takes, it makes no room
		open = append(open, c)
	}
	one, err := net.Dial("tcp", ln.Addr().String()) // one past, from the same source
	if err == nil {
		defer one.Close()
		_ = one.SetReadDeadline(time.Now().Add(time.Minute))
		_, err = one.Read(make([]byte, 1))
	}
	if err != io.EOF && !strings.Contains(fmt.Sprint(err), "reset") {
		t.Errorf("a connection too many is not closed: %v", err)
	}
	open[0].Close()
	open[0].Close() // twice counts once
	dial()
	c := <-accepted
	c.Close()
	for _, c := range open {
		c.Close()
	}
	ln.Close()
	for range accepted {
	}
	if len(ln.open) != 0 {
		t.Errorf("%d connections counted after all were closed", len(ln.open))
	}
}

func tcp(t *testing.T) net.Listener {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return ln
}
