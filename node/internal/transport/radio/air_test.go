package radio

import (
	"bytes"
	"context"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/halfduplex"
)

var newKey, oldKey = bytes.Repeat([]byte{2}, 32), bytes.Repeat([]byte{1}, 32)

// An air is the IP hosts on a half-duplex channel, in virtual time.
type air struct {
	rate, groupRate uint64 // groupRate: of multicast and broadcast, if it differs
	loss            float64
	delay, jitter   time.Duration
	keying          time.Duration // added to the airtime of each datagram
	queueLimit      time.Duration // of airtime in one radio, which always takes one datagram; 0 for none
	arp             bool          // unicast needs address resolution
	stall           time.Duration // a fifth of the datagrams are up to so much later, as on a busy machine
	largest         int           // datagram that passes; 0 for any
	drops           func(from, to int, dst netip.Addr) bool
	pathRate        func(from int, dst netip.Addr) uint64 // replaces rate if it is set

	t       *testing.T
	running sync.WaitGroup
	mu      sync.Mutex
	hosts   []*host
	medium  *halfduplex.Channel[outgoing]
	tape    []datagram
}

type host struct {
	*Radios
	air     *air
	index   int
	in      chan datagram
	last    time.Time
	plugged bool

	resolved map[netip.Addr]bool
	pending  map[netip.Addr][]outgoing // what waits for an address
}

type outgoing struct {
	data []byte
	to   netip.Addr
	// An ARP packet has no data. It is a request for an address, or the reply to one.
	asks    netip.Addr
	replies bool
}

func addrOf(i int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)}) }

func (a *air) during(t *testing.T, do func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		a.t = t
		a.medium = a.newMedium()
		t.Cleanup(a.running.Wait)
		do(t)
	})
}

func (a *air) set(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
}

// add starts a node. Its ID is its index plus one unless change sets another.
func (a *air) add(change ...func(*Config)) *host {
	h := &host{air: a, index: len(a.hosts), in: make(chan datagram, 4096), plugged: true, resolved: map[netip.Addr]bool{}, pending: map[netip.Addr][]outgoing{}}
	c := Config{Self: ShortID(h.index + 1), MeshPort: 7411, Keys: func() [][]byte { return [][]byte{newKey, oldKey} }, Log: slog.New(slog.DiscardHandler)}
	c.Interfaces = func() (all []Interface) {
		a.set(func() {
			if h.plugged {
				all = []Interface{{Name: "air", Addr: netip.PrefixFrom(addrOf(h.index), 24), MTU: 1500, Open: func() (Socket, error) { return h, nil }}}
			}
		})
		return all
	}
	for _, f := range change {
		f(&c)
	}
	h.Radios = Open(c)
	h.SetRoot(testRoot)
	a.set(func() { a.hosts = append(a.hosts, h) })
	a.running.Go(func() { _ = h.Run(a.t.Context()) })
	return h
}

var testRoot = bytes.Repeat([]byte("root record"), 490)

// start switches nodes on within half a second, in no order of their IDs.
func (a *air) start(nodes int) {
	for _, id := range rand.Perm(nodes) {
		a.add(func(c *Config) { c.Self = ShortID(100 + id) })
		time.Sleep(rand.N(500 * time.Millisecond / time.Duration(nodes)))
	}
}

// await waits until all hosts satisfy a condition.
func (a *air) await(what string, limit time.Duration, holds func(*host) bool) time.Duration {
	a.t.Helper()
	began := time.Now()
	for {
		i := slices.IndexFunc(a.hosts, func(h *host) bool { return !holds(h) })
		if i < 0 {
			return time.Since(began)
		}
		if time.Since(began) > limit {
			a.t.Fatalf("%s: not within %v; node %d has %+v", what, limit, i, a.hosts[i].Status())
		}
		time.Sleep(10*time.Millisecond + time.Since(began)/50)
	}
}

func onChannel(h *host) bool { return len(h.Channels()) == 1 }
func isFast(h *host) bool {
	s := h.Status()[0]
	return s.Mode == Links && s.RateBps > 0
}

// connect does what the broadcast link does: it reports all in range as neighbours.
func (a *air) connect() {
	a.t.Helper()
	a.await("channel", time.Minute, onChannel)
	for _, h := range a.hosts {
		for _, o := range a.hosts {
			if h != o && (a.drops == nil || !a.drops(o.index, h.index, group.Addr())) {
				h.Channels()[0].Contact(o.cfg.Self, true)
			}
		}
	}
}

func (a *air) airtime() (d time.Duration) {
	a.set(func() { d = a.medium.Used() })
	return d
}

func (h *host) Close() error { return nil }

func (h *host) Send(b []byte, to netip.AddrPort) error {
	a := h.air
	a.set(func() {
		out := outgoing{data: b, to: to.Addr()}
		if !a.arp || out.to.IsMulticast() || isSubnet(out.to) || h.resolved[out.to] {
			h.enqueue(out)
			return
		}
		h.pending[out.to] = append(h.pending[out.to], out)
		if len(h.pending[out.to]) == 1 {
			h.resolve(out.to, 3)
		}
	})
	return nil
}

func (h *host) enqueue(out outgoing) { h.air.medium.Send(h.index, out) }

// resolve asks for an address once a second, as Linux does, and then drops what waits for it.
func (h *host) resolve(ip netip.Addr, tries int) {
	if h.resolved[ip] || tries == 0 || h.air.t.Context().Err() != nil {
		delete(h.pending, ip)
		return
	}
	h.enqueue(outgoing{to: addrOf(254), asks: ip})
	time.AfterFunc(time.Second, func() { h.air.set(func() { h.resolve(ip, tries-1) }) })
}

func (h *host) hearARP(from netip.Addr, packet outgoing) {
	if !packet.replies && packet.asks != addrOf(h.index) {
		return
	}
	if !packet.replies {
		h.enqueue(outgoing{to: from, replies: true})
	}
	h.resolved[from] = true
	for _, out := range h.pending[from] {
		h.enqueue(out)
	}
	delete(h.pending, from)
}

func (o outgoing) toAll() bool { return o.to.IsMulticast() || o.to == addrOf(254) }

func (a *air) newMedium() *halfduplex.Channel[outgoing] {
	return halfduplex.New(halfduplex.Config[outgoing]{
		Rand: rand.New(rand.NewPCG(rand.Uint64(), 0)), Airtime: a.airtimeOf, Receive: a.receive,
		After: func(d time.Duration, do func()) { time.AfterFunc(d, func() { a.set(do) }) },
		Conditions: func() halfduplex.Conditions {
			return halfduplex.Conditions{Radios: len(a.hosts), Loss: a.loss, QueueLimit: a.queueLimit}
		},
		Began: func(from int, out outgoing, _ time.Duration) {
			a.tape = append(a.tape, datagram{data: out.data, from: netip.AddrPortFrom(addrOf(from), Port)})
		},
		Accepts: func(from, to int, out outgoing) bool {
			fits := a.largest == 0 || len(out.data) <= a.largest
			return fits && (out.toAll() || out.to == addrOf(to)) && (a.drops == nil || !a.drops(from, to, out.to))
		},
	})
}

func (a *air) airtimeOf(from int, out outgoing) time.Duration {
	rate := a.rate
	if out.toAll() && a.groupRate > 0 {
		rate = a.groupRate
	}
	if a.pathRate != nil {
		rate = a.pathRate(from, out.to)
	}
	return halfduplex.Airtime(len(out.data)+Overhead, int(rate), a.keying)
}

func (a *air) receive(from, to int, out outgoing) {
	h := a.hosts[to]
	if out.data == nil {
		h.hearARP(addrOf(from), out)
		return
	}
	late := a.delay + rand.N(a.jitter+1)
	if rand.N(5) == 0 {
		late += rand.N(a.stall + 1)
	}
	h.last = later(h.last, time.Now().Add(late))
	h.in <- datagram{data: out.data, from: netip.AddrPortFrom(addrOf(from), Port), at: h.last}
}

func (h *host) Recv(ctx context.Context) ([]byte, netip.AddrPort, time.Time, error) {
	select {
	case d := <-h.in:
		time.Sleep(time.Until(d.at))
		return d.data, d.from, d.at, nil
	case <-ctx.Done():
		return nil, netip.AddrPort{}, time.Time{}, ctx.Err()
	}
}

func radioAt(rate uint64, loss float64) *air {
	return &air{rate: rate, loss: loss, delay: 20 * time.Millisecond, jitter: 5 * time.Millisecond}
}

func chain(from, to int, _ netip.Addr) bool { return from-to > 1 || to-from > 1 }
