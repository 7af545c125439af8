package listen

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"outrider/mesh/crowd"
)

// Limits depend on the kind of client. A client on another machine is "known" if its address
// has presented a session within the last hour, and a "stranger" otherwise. On this machine,
// each Unix account has its own limits.
const (
	maxAccountConns = MaxConns * 3 / 4 // connections of one account to the Unix socket
	maxSubmissions  = 16               // bundles (raw mesh messages) that one account submits at once
	silentGrace     = time.Second      // a connection without a request for this long may be evicted
	busyGrace       = 5 * time.Second  // a stranger's connection may be evicted once its request has run this long
)

// connLimits are the rate limits for new connections. A TLS handshake costs a node about a
// millisecond, so all strangers together cost at most 5 % of a processor. A connection without
// TLS costs about 50 µs.
var connLimits = crowd.Limits{
	Stranger: crowd.Rate{Burst: 64, Every: 100 * time.Millisecond},
	All:      crowd.Rate{Burst: 128, Every: 20 * time.Millisecond},
	Known:    crowd.Rate{Burst: 256, Every: 20 * time.Millisecond},
	Account:  crowd.Rate{Burst: 512, Every: 2 * time.Millisecond},
}

// requestLimits are the rate limits for requests. A request costs about 0.1 ms, and the
// operator's most expensive one 0.7 ms. Bundle submissions by local programs are limited by
// maxSubmissions and the disk instead.
var requestLimits = crowd.Limits{
	Stranger: crowd.Rate{Burst: 100, Every: 20 * time.Millisecond},
	All:      crowd.Rate{Burst: 200, Every: 10 * time.Millisecond},
	Known:    crowd.Rate{Burst: 1000, Every: time.Millisecond},
	Account:  crowd.Rate{Burst: 1000, Every: 2 * time.Millisecond},
}

// Rate limits for metrics scrapers. A scrape costs about 0.3 ms, and a few per minute are normal.
var (
	scraperConns    = crowd.Limits{Stranger: scrapes, All: scrapes, Known: scrapes, Account: scrapes}
	scraperRequests = scraperConns
	scrapes         = crowd.Rate{Burst: 100, Every: 10 * time.Millisecond}
)

// Guests holds the rate-limit state for the clients of one kind of listener. Several listeners
// can share it.
type Guests struct {
	conns, requests *crowd.Crowd
	submitting      accountSemaphores
}

// NewGuests returns the rate-limit state for a web or socket listener. name identifies the
// listener in logs and reports.
func NewGuests(name string, log *slog.Logger) *Guests {
	return &Guests{conns: crowd.New(name, connLimits, log), requests: crowd.New(name+"/requests", requestLimits, log)}
}

// NewScrapers is like NewGuests, with the lower limits for a loopback listener that serves
// metrics to local accounts.
func NewScrapers(name string, log *slog.Logger) *Guests {
	return &Guests{conns: crowd.New(name, scraperConns, log), requests: crowd.New(name+"/requests", scraperRequests, log)}
}

// Refused returns two reports of refused clients: for connections, then for requests.
func (g *Guests) Refused() []crowd.Report {
	return []crowd.Report{g.conns.Report(), g.requests.Report()}
}

// A boundedListener limits the number of open connections: in total, from strangers, and per
// source, so that no client can take all of them. At a limit, a new connection evicts an idle
// one, or is closed if none is idle.
type boundedListener struct {
	net.Listener
	maxTotal, maxStrangers, maxPerSource int
	guests                               *Guests

	mu   sync.Mutex
	open map[*boundedConn]struct{}
}

func newBoundedListener(ln net.Listener, maxTotal, maxStrangers, maxPerSource int, g *Guests) *boundedListener {
	return &boundedListener{
		Listener: ln, maxTotal: maxTotal, maxStrangers: maxStrangers, maxPerSource: maxPerSource, guests: g,
		open: make(map[*boundedConn]struct{}),
	}
}

// Accept returns the next connection that is within the limits, and closes the others.
func (l *boundedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		b := l.newConn(c)
		if l.withinRate(b) && l.register(b) {
			return b, nil
		}
		abort(c)
		// Refusing connections as fast as they arrive would take processor time from admitted
		// clients. The kernel queues new connections during the pause.
		time.Sleep(l.guests.conns.Rest()) // a tenth of a second at most
	}
}

func (l *boundedListener) newConn(c net.Conn) *boundedConn {
	at := crowd.Of(c.RemoteAddr().String())
	b := &boundedConn{Conn: c, l: l, addr: at, source: sourceOf(c.RemoteAddr().String()), since: time.Now()}
	b.local = at.Unmap().IsLoopback() || c.RemoteAddr().Network() == "unix"
	if b.local {
		b.account = accountOf(c)
		b.source = fmt.Sprint("uid ", b.account)
	}
	b.known = b.local || l.guests.conns.Known(at)
	b.unregister = sync.OnceFunc(func() { l.remove(b) })
	return b
}

// withinRate counts a new connection against the rate limit, and reports whether it is allowed.
func (l *boundedListener) withinRate(b *boundedConn) bool {
	if b.local {
		return l.guests.conns.AdmitAccount(b.account)
	}
	return l.guests.conns.Admit(b.addr)
}

// abort closes c with a TCP reset, so that the kernel keeps no state for it.
func abort(c net.Conn) {
	if t, ok := c.(*net.TCPConn); ok {
		_ = t.SetLinger(0)
	}
	_ = c.Close()
}

// register adds b to the open connections, evicting another if necessary. It reports false if
// there is no room.
func (l *boundedListener) register(b *boundedConn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	victim, ok := l.pickVictim(b)
	if !ok {
		if b.local {
			l.guests.conns.RefuseAccount(b.account)
		} else {
			l.guests.conns.Refuse(b.addr)
		}
		return false
	}
	if victim != nil {
		delete(l.open, victim)
		abort(victim.Conn)
	}
	l.open[b] = struct{}{}
	return true
}

// pickVictim returns the connection to evict in favour of the new connection b. It finds the
// limit that b would exceed and, among the connections that count against that limit, picks the
// one that has been idle longest. victim is nil if there is room. ok is false if b must be
// refused. The caller holds l.mu.
func (l *boundedListener) pickVictim(b *boundedConn) (victim *boundedConn, ok bool) {
	sameSource, strangers := 0, 0
	for o := range l.open {
		if o.source == b.source {
			sameSource++
		}
		if !o.known {
			strangers++
		}
	}
	var eligible func(o *boundedConn) bool
	switch {
	case sameSource >= l.maxPerSource:
		eligible = func(o *boundedConn) bool { return o.source == b.source }
	case !b.known && strangers >= l.maxStrangers:
		eligible = func(o *boundedConn) bool { return !o.known }
	case len(l.open) >= l.maxTotal:
		eligible = func(*boundedConn) bool { return true }
	default:
		return nil, true
	}
	now := time.Now()
	for o := range l.open {
		if eligible(o) && o.evictable(now) && (victim == nil || o.since.Before(victim.since)) {
			victim = o
		}
	}
	return victim, victim != nil
}

func (l *boundedListener) remove(b *boundedConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.open, b)
}

// A boundedConn is a connection that counts against the limits of a boundedListener.
type boundedConn struct {
	net.Conn
	l          *boundedListener
	addr       netip.Addr // remote address
	local      bool       // it comes from this machine
	account    uint32     // uid of the client, if local
	source     string     // key for the per-source limit: an address, an IPv6 /64 or a uid
	unregister func()     // removes the connection from l.open; safe to call twice

	// Guarded by l.mu.
	known bool // the client is not a stranger
	state http.ConnState
	since time.Time // when state was entered
}

// Close implements net.Conn.
func (c *boundedConn) Close() error {
	c.unregister()
	return c.Conn.Close()
}

// evictable reports whether c may be closed to make room: it has had no request for
// silentGrace, or it is a stranger's and its request has run for busyGrace.
func (c *boundedConn) evictable(now time.Time) bool {
	quiet := now.Sub(c.since)
	if c.state == http.StateActive {
		return !c.known && quiet >= busyGrace
	}
	return quiet >= silentGrace
}
