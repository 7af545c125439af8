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

// A Visitor is who a request comes from, as the connection tells.
type Visitor struct {
	Operator bool   // by the unix socket: whoever may open it is the node's operator
	Home     bool   // from this machine
	Account  uint32 // of this machine, if Home; Nobody where the kernel does not tell

	conn *boundedConn
}

type visitorKey struct{}

// From returns who a request comes from; the zero Visitor for one that came by no
// listener of this package.
func From(r *http.Request) Visitor {
	v, _ := r.Context().Value(visitorKey{}).(Visitor)
	return v
}

// With returns a context for requests of a visitor.
func (v Visitor) With(ctx context.Context) context.Context {
	return context.WithValue(ctx, visitorKey{}, v)
}

func visitorOf(c net.Conn, operator bool) Visitor {
	v := Visitor{Operator: operator}
	if b := beneath(c); b != nil {
		v.conn, v.Home, v.Account = b, b.home, b.account
	}
	return v
}

// Vouch notes that the visitor has shown a session: their address is no
// stranger's for a while.
func (v Visitor) Vouch() {
	c := v.conn
	if c == nil || c.home {
		return
	}
	c.l.guests.conns.Vouch(c.at)
	c.l.guests.requests.Vouch(c.at)
	c.l.mu.Lock()
	defer c.l.mu.Unlock()
	c.known = true
}

// Strange reports whether nobody has vouched for where the visitor is.
func (v Visitor) Strange() bool {
	return v.conn != nil && !v.Home && !v.conn.l.guests.conns.Known(v.conn.at)
}

// Submit waits until the visitor's account may submit one more bundle.
func (v Visitor) Submit(ctx context.Context) (leave func(), err error) {
	if v.conn == nil || !v.Home {
		return func() {}, nil
	}
	return v.conn.l.guests.submitting.enter(ctx, v.Account, maxSubmissions)
}

// mayAsk counts a request.
func (v Visitor) mayAsk(r *http.Request) bool {
	switch {
	case v.conn == nil:
		return true
	case !v.Home:
		return v.conn.l.guests.requests.Admit(v.conn.at)
	case submits(r):
		return true
	}
	return v.conn.l.guests.requests.AdmitAccount(v.Account)
}

// submits reports whether a request submits a bundle.
func submits(r *http.Request) bool { return r.Method == http.MethodPost && r.URL.Path == "/v1/bundles" }

// Source names who a request comes from, for limits: the address, for IPv6 its
// /64, since a machine has all of those.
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

// beneath returns the bounded connection under what the HTTP server has.
func beneath(c net.Conn) *boundedConn {
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	if p, ok := c.(*plainConn); ok {
		c = p.Conn
	}
	b, _ := c.(*boundedConn)
	return b
}

// noteState is the HTTP server's ConnState.
func noteState(c net.Conn, s http.ConnState) {
	if b := beneath(c); b != nil {
		b.l.mu.Lock()
		defer b.l.mu.Unlock()
		b.state, b.since = s, time.Now()
	}
}

// Bound sets the first deadlines of a request. One without a body has none for reading:
// net/http would end its context then, in the middle of a long answer. For the same reason
// the listener's read deadline is not set again, since the body may have been read by now.
func (t Timeouts) Bound(w http.ResponseWriter, r *http.Request) {
	rc := http.NewResponseController(w)
	if r.ContentLength != 0 && r.Context().Value(boundKey{}) == nil {
		_ = rc.SetReadDeadline(time.Now().Add(t.Body))
	}
	_ = rc.SetWriteDeadline(time.Now().Add(t.Body + t.Progress))
}

// bounded gives every request its deadlines, also those that no route takes
// and whose body nobody reads, and turns away who asks too much.
func bounded(h http.Handler, t Timeouts) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Bound(w, r)
		if !From(r).mayAsk(r) {
			tooMany(w)
			return
		}
		h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), boundKey{}, true)))
	})
}

// boundKey marks the context of a request that has had its read deadline.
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
	_ = json.NewEncoder(w).Encode(tooManyRequests) // who is gone needs no answer
}
