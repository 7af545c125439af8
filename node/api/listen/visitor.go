package listen

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"net"
	"net/http"
	"net/netip"
	"time"

	"outrider/node/api/wire"
)

// A Visitor describes the client of a request, as far as the connection identifies it.
type Visitor struct {
	Operator bool   // connected to the Unix socket; anyone who can open it is the node's operator
	Home     bool   // connected from this machine
	Account  uint32 // uid of the client, if Home; Nobody if the kernel does not report it

	conn *boundedConn
}

type visitorKey struct{}

// From returns the client of r. It returns the zero Visitor if r did not arrive through a
// listener of this package.
func From(r *http.Request) Visitor {
	v, _ := r.Context().Value(visitorKey{}).(Visitor)
	return v
}

// With returns a copy of ctx from which From reads v.
func (v Visitor) With(ctx context.Context) context.Context {
	return context.WithValue(ctx, visitorKey{}, v)
}

func visitorOf(c net.Conn, operator bool) Visitor {
	v := Visitor{Operator: operator}
	if b := unwrapBoundedConn(c); b != nil {
		v.conn = b
		v.Home = b.local
		v.Account = b.account
	}
	return v
}

// Vouch records that the visitor has presented a valid session. For the next hour its address
// gets the higher limits of a known address.
func (v Visitor) Vouch() {
	c := v.conn
	if c == nil || c.local {
		return
	}
	c.l.guests.conns.Vouch(c.addr)
	c.l.guests.requests.Vouch(c.addr)
	c.l.mu.Lock()
	defer c.l.mu.Unlock()
	c.known = true
}

// Strange reports whether the visitor is on another machine whose address has not presented a
// session recently (see Vouch).
func (v Visitor) Strange() bool {
	return v.conn != nil && !v.Home && !v.conn.l.guests.conns.Known(v.conn.addr)
}

// Submit waits until the visitor's local account may submit another bundle (a raw mesh
// message), and returns the function to call when the submission is done. Remote visitors never
// wait.
func (v Visitor) Submit(ctx context.Context) (leave func(), err error) {
	if v.conn == nil || !v.Home {
		return func() {}, nil
	}
	return v.conn.l.guests.submitting.acquire(ctx, v.Account, maxSubmissions)
}

// withinRequestRate counts r against the visitor's rate limit, and reports whether it is allowed.
func (v Visitor) withinRequestRate(r *http.Request) bool {
	switch {
	case v.conn == nil:
		return true
	case !v.Home:
		return v.conn.l.guests.requests.Admit(v.conn.addr)
	case submitsBundle(r):
		return true
	}
	return v.conn.l.guests.requests.AdmitAccount(v.Account)
}

// submitsBundle reports whether r submits a raw bundle to the mesh.
func submitsBundle(r *http.Request) bool {
	return r.Method == http.MethodPost && r.URL.Path == "/v1/bundles"
}

// Source returns the key under which the client of r is rate-limited: "socket", its IPv4
// address, or its IPv6 /64, since one machine can use a whole /64.
func Source(r *http.Request) string {
	if From(r).Operator {
		return "socket"
	}
	return sourceOf(r.RemoteAddr)
}

func sourceOf(remote string) string {
	ap, err := netip.ParseAddrPort(remote)
	if err != nil {
		return remote
	}
	a := ap.Addr().Unmap().WithZone("")
	if a.Is6() {
		if p, err := a.Prefix(64); err == nil {
			return p.String()
		}
	}
	return a.String()
}

// Loopback reports whether a request comes over loopback.
func Loopback(r *http.Request) bool {
	ap, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && ap.Addr().Unmap().IsLoopback()
}

// unwrapBoundedConn returns the boundedConn beneath the TLS wrappers of c, or nil.
func unwrapBoundedConn(c net.Conn) *boundedConn {
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	if p, ok := c.(*plainConn); ok {
		c = p.Conn
	}
	b, _ := c.(*boundedConn)
	return b
}

// noteState is the http.Server.ConnState hook. It records the state for boundedConn.evictable.
func noteState(c net.Conn, s http.ConnState) {
	if b := unwrapBoundedConn(c); b != nil {
		b.l.mu.Lock()
		defer b.l.mu.Unlock()
		b.state, b.since = s, time.Now()
	}
}

// Bound sets the initial read and write deadlines of a request. When a read deadline passes
// after the body has been read, net/http cancels the request's context, even in the middle of a
// long response. A request without a body therefore gets no read deadline. For the same reason,
// Bound does not set the read deadline again if the listener has already set it: the body may
// have been read by now.
func (t Timeouts) Bound(w http.ResponseWriter, r *http.Request) {
	rc := http.NewResponseController(w)
	if r.ContentLength != 0 && r.Context().Value(boundKey{}) == nil {
		_ = rc.SetReadDeadline(time.Now().Add(t.Body))
	}
	_ = rc.SetWriteDeadline(time.Now().Add(t.Body + t.Progress))
}

// withLimits wraps h with the request rate limit and the initial deadlines. These also cover
// requests that match no route and whose body is never read.
func withLimits(h http.Handler, t Timeouts) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Bound(w, r)
		if !From(r).withinRequestRate(r) {
			tooMany(w)
			return
		}
		h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), boundKey{}, true)))
	})
}

// boundKey marks the context of a request whose read deadline is already set.
type boundKey struct{}

var tooManyRequests = wire.Failed{Error: &wire.Error{
	Code: "too_many_requests", Message: "too many requests from this address or account, or from all that are not logged in", Hint: "wait as long as Retry-After says",
}}

func tooMany(w http.ResponseWriter) {
	h := w.Header()
	h.Set("Connection", "close")
	h.Set("Retry-After", "1")
	h.Set("Content-Type", "application/json; charset=utf-8")
	w.WriteHeader(http.StatusTooManyRequests)
	_ = json.NewEncoder(w).Encode(tooManyRequests) // fails only if the client is gone
}
