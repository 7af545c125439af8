// Package crowd rate-limits unauthenticated peers at a listener, so that a connection flood
// does not starve authenticated ones. Create a Crowd with New, call Admit for each connection,
// and Vouch once it has authenticated.
//
// A source is an IPv4 address or an IPv6 /64. Each source has its own rate limit, and all
// unknown sources also share one, so that a thousand addresses cause no more work than a
// few. After a peer has authenticated, its source is known for an hour: it gets a higher
// limit and is exempt from the shared one.
//
// On listeners that only this machine can reach, a source is a local user account, since all
// accounts have the same address.
//
// Rejected sources are counted, and logged at most once a minute. Memory is bounded: 4,096
// unknown and 1,024 known sources, some 200 bytes each.
package crowd

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// Limits of memory and logging.
const (
	maxStrangers = 2048                   // unknown sources in each of two generations
	maxKnown     = 1024                   // authenticated sources
	knownTime    = time.Hour              // how long a source stays known after Vouch
	logEvery     = time.Minute            // minimum interval between log lines
	logFrom      = 8                      // minimum refusals for a log line
	maxOffenders = 8                      // sources listed in a report
	paceSlot     = 100 * time.Millisecond // the period in which refusals are counted for Rest
	pacePerSlot  = 500                    // refusals in one slot after which the listener pauses; each costs about 20 µs
)

// A Rate is a token bucket. It holds up to Burst tokens, and gains one token in each period of
// length Every.
type Rate struct {
	Burst int
	Every time.Duration
}

func (r Rate) limiter() *rate.Limiter { return rate.NewLimiter(rate.Every(r.Every), r.Burst) }

// Limits are the rates that a listener accepts.
type Limits struct {
	Stranger Rate // one unknown source
	All      Rate // all unknown sources together
	Known    Rate // one source from which a peer has authenticated
	Account  Rate // one local account
}

// A source is the unit of rate limiting: an address or a local account.
type source struct {
	at      netip.Addr // the IPv4 address or IPv6 prefix (see Household); invalid for an account
	account uint32     // user ID, if local
	local   bool
}

func addrSource(a netip.Addr) source { return source{at: Household(a)} }

func account(uid uint32) source { return source{account: uid, local: true} }

func (s source) String() string {
	if s.local {
		return fmt.Sprintf("uid %d", s.account)
	}
	return s.at.String()
}

// A Crowd is the rate limiter of one listener. It is safe for concurrent use.
type Crowd struct {
	name   string
	limits Limits
	log    *slog.Logger
	now    func() time.Time

	mu         sync.Mutex
	all        *rate.Limiter           // shared by all unknown sources
	young      map[source]*sourceState // the current generation of unknown sources
	old        map[source]*sourceState // the previous generation
	known      map[source]*sourceState
	refused    uint64
	slot       time.Time         // start of the current paceSlot
	inSlot     int               // refusals in that slot
	loggedAt   time.Time         // time of the last log line
	unlogged   uint64            // refusals since then
	unloggedBy map[source]uint64 // the same by source, for at most maxOffenders
}

// A sourceState holds one source's limiter and counters.
type sourceState struct {
	limiter *rate.Limiter
	vouched time.Time // time of the last Vouch; zero if unknown
	refused uint64
	last    time.Time // time of the last refusal
}

// New returns a Crowd. name identifies the listener in logs and reports.
func New(name string, l Limits, log *slog.Logger) *Crowd {
	return &Crowd{
		name: name, limits: l, log: log, now: time.Now, all: l.All.limiter(),
		young: map[source]*sourceState{}, old: map[source]*sourceState{}, known: map[source]*sourceState{},
		unloggedBy: map[source]uint64{},
	}
}

// Household returns the source to which an address belongs: the /64 of an IPv6 address, and the
// address itself if it is IPv4 or link-local.
func Household(a netip.Addr) netip.Addr {
	a = a.Unmap().WithZone("")
	if a.Is6() && !a.IsLinkLocalUnicast() {
		if p, err := a.Prefix(64); err == nil {
			return p.Addr()
		}
	}
	return a
}

// Of returns the IP address in "ip:port", or the zero Addr if addr is invalid.
func Of(addr string) netip.Addr {
	ap, err := netip.ParseAddrPort(addr)
	if err != nil {
		return netip.Addr{}
	}
	return ap.Addr()
}

// Admit reports whether a connection or packet from this address is within the limits. Refusals
// are counted, and logged at intervals.
func (c *Crowd) Admit(from netip.Addr) bool { return c.admit(addrSource(from)) }

// AdmitAccount is like Admit for a local account.
func (c *Crowd) AdmitAccount(uid uint32) bool { return c.admit(account(uid)) }

func (c *Crowd) admit(from source) bool {
	c.mu.Lock()
	now := c.now()
	g := c.stateOf(from, now)
	own := g.limiter.ReserveN(now, 1)
	exempt := from.local || !g.vouched.IsZero()
	ok := own.DelayFrom(now) == 0 && (exempt || c.all.AllowN(now, 1))
	var logRefusals func()
	if !ok {
		own.CancelAt(now) // a refusal does not use up the source's tokens
		logRefusals = c.refuse(g, from, now)
	}
	c.mu.Unlock()
	if logRefusals != nil {
		logRefusals()
	}
	return ok
}

// Refuse counts a refusal that was decided elsewhere.
func (c *Crowd) Refuse(from netip.Addr) { c.countRefusal(addrSource(from)) }

// RefuseAccount is like Refuse for a local account.
func (c *Crowd) RefuseAccount(uid uint32) { c.countRefusal(account(uid)) }

func (c *Crowd) countRefusal(from source) {
	c.mu.Lock()
	now := c.now()
	logRefusals := c.refuse(c.stateOf(from, now), from, now)
	c.mu.Unlock()
	if logRefusals != nil {
		logRefusals()
	}
}

// Vouch marks a source as known. Call it when a peer at this address has authenticated. If the
// source was unknown, its refusals so far no longer lead to a log line.
func (c *Crowd) Vouch(from netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, at := c.now(), addrSource(from)
	g := c.stateOf(at, now)
	if g.vouched.IsZero() {
		if len(c.known) >= maxKnown {
			c.forgetKnown()
		}
		g.limiter = c.limits.Known.limiter()
		delete(c.young, at)
		c.known[at] = g
		c.unlogged -= c.unloggedBy[at]
		delete(c.unloggedBy, at)
	}
	g.vouched = now
}

// Known reports whether a peer from this source has authenticated within the last hour.
func (c *Crowd) Known(from netip.Addr) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.known[addrSource(from)]
	return g != nil && c.now().Sub(g.vouched) < knownTime
}

// Rest returns how long the listener should pause accepting, to bound the cost of refusals. It
// is 0 except during a flood.
func (c *Crowd) Rest() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.inSlot < pacePerSlot {
		return 0
	}
	return max(0, c.slot.Add(paceSlot).Sub(c.now()))
}

// stateOf returns the state of a source, creating it if necessary. The caller holds c.mu.
func (c *Crowd) stateOf(at source, now time.Time) *sourceState {
	if g := c.known[at]; g != nil {
		if now.Sub(g.vouched) < knownTime {
			return g
		}
		delete(c.known, at)
		g.vouched, g.limiter = time.Time{}, c.limits.Stranger.limiter()
		c.remember(at, g)
		return g
	}
	if g := c.young[at]; g != nil {
		return g
	}
	g := c.old[at]
	if g == nil {
		limit := c.limits.Stranger
		if at.local {
			limit = c.limits.Account
		}
		g = &sourceState{limiter: limit.limiter()}
	}
	delete(c.old, at)
	c.remember(at, g)
	return g
}

// remember puts an unknown source into the current generation. When that is full, the previous
// generation is dropped as a whole, which keeps a flood of addresses cheap. Its worst offenders
// are kept for reports. The caller holds c.mu.
func (c *Crowd) remember(at source, g *sourceState) {
	if len(c.young) >= maxStrangers {
		worst := offenders(c.old)
		forgotten := c.old
		c.old, c.young = c.young, make(map[source]*sourceState, maxStrangers)
		for _, o := range worst {
			c.young[o.source] = forgotten[o.source]
		}
	}
	c.young[at] = g
}

// forgetKnown drops the known source that authenticated least recently. The caller holds c.mu.
func (c *Crowd) forgetKnown() {
	var oldest source
	for at, g := range c.known {
		if o := c.known[oldest]; o == nil || g.vouched.Before(o.vouched) {
			oldest = at
		}
	}
	delete(c.known, oldest)
}

// refuse counts a refusal. If a log line is due, it returns a function that writes it, to be
// called after unlocking. The caller holds c.mu.
func (c *Crowd) refuse(g *sourceState, at source, now time.Time) (logRefusals func()) {
	c.refused++
	g.refused++
	g.last = now
	if now.Sub(c.slot) >= paceSlot {
		c.slot, c.inSlot = now, 0
	}
	c.inSlot++
	c.unlogged++
	if _, ok := c.unloggedBy[at]; ok || len(c.unloggedBy) < maxOffenders {
		c.unloggedBy[at]++
	}
	if c.unlogged < logFrom || (!c.loggedAt.IsZero() && now.Sub(c.loggedAt) < logEvery) {
		return nil
	}
	var worst source
	for a, n := range c.unloggedBy {
		if n > c.unloggedBy[worst] {
			worst = a
		}
	}
	n, of := c.unlogged, c.unloggedBy[worst]
	c.loggedAt, c.unlogged = now, 0
	clear(c.unloggedBy)
	return func() {
		c.log.Warn("rate limit reached: too many connections from one address, or from unauthenticated peers in total",
			"listener", c.name, "refused", n, "addr", worst.String(), "of_addr", of)
	}
}

// An Offender is a source that was refused.
type Offender struct {
	Who     string     // the address, or "uid 1000"
	Addr    netip.Addr // invalid for an account
	Refused uint64
	Last    time.Time

	source source
}

// A Report summarises the refusals since New.
type Report struct {
	Listener  string
	Refused   uint64     // total
	Offenders []Offender // the remembered sources with the most refusals, at most 8
}

// Report returns the counts.
func (c *Crowd) Report() Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Report{Listener: c.name, Refused: c.refused, Offenders: offenders(c.known, c.young, c.old)}
}

// offenders returns the sources with the most refusals, at most maxOffenders.
func offenders(of ...map[source]*sourceState) (out []Offender) {
	for _, m := range of {
		for at, g := range m {
			if g.refused > 0 {
				out = append(out, Offender{at.String(), at.at, g.refused, g.last, at})
			}
		}
	}
	slices.SortFunc(out, func(a, b Offender) int {
		return cmp.Or(cmp.Compare(b.Refused, a.Refused), a.Addr.Compare(b.Addr), cmp.Compare(a.source.account, b.source.account))
	})
	return out[:min(len(out), maxOffenders)]
}
