// Package listen serves HTTP to operators on a Unix socket, and to browsers and metrics
// scrapers on TCP. Unauthenticated peers, known addresses and local accounts have separate
// connection and rate limits, and every request has deadlines.
//
// Start with [Listeners.Serve]. In a handler, [From] identifies the client.
package listen

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"golang.org/x/sync/errgroup"
)

// Limits of listeners. node/api/API.md lists them.
const (
	MaxHeaderBytes = 16 << 10 // bytes of a request's header
	MaxConns       = 256      // connections of one page listener
	MaxSourceConns = 64       // connections of one source address
)

// Timeouts bound slow clients. A zero field means the default.
type Timeouts struct {
	Header   time.Duration // reading a request's header; default 10 s
	Body     time.Duration // reading a JSON body; default 15 s
	Progress time.Duration // longest pause inside a streamed request or response; default 60 s
	Idle     time.Duration // between requests of a connection; default 2 min
	Beat     time.Duration // interval of keep-alive comments in an event stream; default 20 s
	Drain    time.Duration // for running requests when the server stops; default 3 s
}

// WithDefaults returns t with the default in each field that is not positive.
func (t Timeouts) WithDefaults() Timeouts {
	def := func(d *time.Duration, v time.Duration) {
		if *d <= 0 {
			*d = v
		}
	}
	def(&t.Header, 10*time.Second)
	def(&t.Body, 15*time.Second)
	def(&t.Progress, time.Minute)
	def(&t.Idle, 2*time.Minute)
	def(&t.Beat, 20*time.Second)
	def(&t.Drain, 3*time.Second)
	return t
}

// A Page is one listener for browsers. Its Listener is plain TCP; if the field TLS is set,
// connections are served over TLS. Without TLS, the API accepts passwords from loopback only.
type Page struct {
	Listener net.Listener
	TLS      *tls.Config
}

// Listeners is the set of listeners on which the API is served. Socket may be nil, and Pages
// may be empty.
type Listeners struct {
	Socket   net.Listener // unix socket for the operator, see Socket
	Pages    []Page
	Plain    http.Handler // answers plain HTTP requests on TLS listeners; may be nil
	Timeouts Timeouts
	Guests   *Guests // rate-limit state for Pages; nil creates a new one
	Locals   *Guests // rate-limit state for Socket; nil creates a new one
	Most     int     // maximum connections of each Page; 0 means MaxConns
	Log      *slog.Logger
}

// Serve passes requests to h until ctx ends or a listener fails, and then closes the listeners.
// On shutdown it first cancels the contexts of running requests, so that event streams end.
func (l Listeners) Serve(ctx context.Context, h http.Handler) error {
	if l.Log == nil {
		l.Log = slog.New(slog.DiscardHandler)
	}
	if l.Guests == nil {
		l.Guests = NewGuests("page", l.Log)
	}
	if l.Locals == nil {
		l.Locals = NewGuests("socket", l.Log)
	}
	if l.Most == 0 {
		l.Most = MaxConns
	}
	l.Timeouts = l.Timeouts.WithDefaults()
	g, ctx := errgroup.WithContext(ctx)
	if l.Socket != nil {
		g.Go(func() error {
			return l.serve(ctx, newBoundedListener(l.Socket, MaxConns, MaxConns, maxAccountConns, l.Locals), nil, true, h)
		})
	}
	for _, p := range l.Pages {
		g.Go(func() error {
			return l.serve(ctx, newBoundedListener(p.Listener, l.Most, l.Most*3/4, l.Most*MaxSourceConns/MaxConns, l.Guests), p.TLS, false, h)
		})
	}
	return g.Wait()
}

func (l Listeners) serve(ctx context.Context, ln net.Listener, tc *tls.Config, operator bool, h http.Handler) error {
	base, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	srv := &http.Server{
		Handler:           withLimits(h, l.Timeouts),
		BaseContext:       func(net.Listener) context.Context { return base },
		ConnContext:       func(ctx context.Context, c net.Conn) context.Context { return visitorOf(c, operator).With(ctx) },
		ConnState:         noteState,
		ReadHeaderTimeout: l.Timeouts.Header,
		IdleTimeout:       l.Timeouts.Idle,
		MaxHeaderBytes:    MaxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(l.Log.Handler(), slog.LevelDebug),
	}
	if tc != nil {
		tc = tc.Clone()
		tc.MinVersion = max(tc.MinVersion, tls.VersionTLS12)
		tc.NextProtos = []string{"http/1.1"} // no HTTP/2: request deadlines are set on the connection
		if l.Plain != nil {
			ln = plainListener{ln, l.Plain}
		}
		ln = tls.NewListener(ln, tc)
	}
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		<-ctx.Done()
		cancel() // ends event streams, which would hold Shutdown up
		drain, done := context.WithTimeout(context.WithoutCancel(ctx), l.Timeouts.Drain)
		defer done()
		if srv.Shutdown(drain) != nil {
			srv.Close()
		}
	}()
	err := srv.Serve(ln)
	if errors.Is(err, http.ErrServerClosed) {
		<-stopped
		return nil
	}
	return fmt.Errorf("api: serve: %w", err)
}

// Socket listens on a Unix socket that its owner and group may use. It replaces a stale socket
// that a killed node left behind, and fails if another node is listening there.
func Socket(path string) (net.Listener, error) {
	if c, err := net.Dial("unix", path); err == nil {
		c.Close()
		return nil, fmt.Errorf("api: listen on socket: another node answers there")
	}
	if st, err := os.Lstat(path); err == nil {
		if st.Mode()&os.ModeSocket == 0 {
			return nil, fmt.Errorf("api: listen on socket: something that is not a socket has that name")
		}
		if err := os.Remove(path); err != nil {
			return nil, fmt.Errorf("api: listen on socket: %w", err)
		}
	}
	ln, err := listenUnix(path)
	if err != nil {
		return nil, fmt.Errorf("api: listen on socket: %w", err)
	}
	if err := os.Chmod(path, 0o660); err != nil {
		ln.Close()
		return nil, fmt.Errorf("api: listen on socket: %w", err)
	}
	return ln, nil
}

// CloseWrite shuts down the sending side. Connections that are upgraded to a mesh link need it.
func (c *boundedConn) CloseWrite() error {
	half, ok := c.Conn.(interface{ CloseWrite() error })
	if !ok {
		return errors.ErrUnsupported
	}
	return half.CloseWrite()
}
