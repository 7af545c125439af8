// Package attack tests that a node withstands denial of service by outsiders. It runs real
// outrider binaries against simulated attackers, which have no key of the network but have many
// source addresses and recordings of real traffic. The attacks are listed in the table
// attackCases.
//
// Two nodes forward bundles and serve the web app while one attack is switched on and off in
// turns. A case fails if legitimate throughput falls below its required share, if the attack
// was weaker than the case specifies, if the node's memory exceeds its bound, if the node does
// not recover, if acknowledged data is lost, or if the node does not report the attacker's
// address.
//
// Everything runs in one private network namespace in which all of 10.66.0.0/16 is local, so
// attackers can use any number of addresses. The attackers run in a separate process, which
// gets only idle CPU time where throughput is checked: the test measures their cost to the
// node, not to the machine. Attackers on the node's own machine run in another process, under
// another account.
package attack

import (
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Addresses in the test's private subnet.
var (
	nodeA        = netip.MustParseAddr("10.66.0.1") // the node under attack
	nodeB        = netip.MustParseAddr("10.66.0.2")
	visitor      = netip.MustParseAddr("10.66.0.3") // an honest user's browser
	attackerAddr = netip.MustParseAddr("10.66.9.9") // the source of attacks from one address
)

// claimTestSubnet makes every address of 10.66.0.0/16 local. The caller must be in its own
// network namespace.
func claimTestSubnet() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("attack: stage: %w", err)
	}
	defer unix.Close(fd)
	set := func(req uint, a netip.Addr) error {
		r, err := unix.NewIfreq("lo:1")
		if err != nil {
			return err
		}
		b := a.As4()
		if err := r.SetInet4Addr(b[:]); err != nil {
			return err
		}
		return unix.IoctlIfreq(fd, req, r)
	}
	if err := errors.Join(set(unix.SIOCSIFADDR, nodeA), set(unix.SIOCSIFNETMASK, netip.MustParseAddr("255.255.0.0"))); err != nil {
		return fmt.Errorf("attack: stage: %w", err)
	}
	return nil
}

// A sourceFunc returns the source address for an attacker's next connection.
type sourceFunc func() netip.Addr

func oneAddr() netip.Addr { return attackerAddr }

// manyAddrs returns a random one of about 57,000 addresses.
func manyAddrs() netip.Addr {
	b := nodeA.As4()
	b[2], b[3] = byte(16+rand.N(224)), byte(1+rand.N(254))
	return netip.AddrFrom4(b)
}

// localAccount marks an attack by another account on the node's machine, which is in the node's
// Unix group.
func localAccount() netip.Addr { return netip.MustParseAddr("127.0.0.9") }

// localAccountUID is the user ID of that account: "nobody" on Linux.
const localAccountUID = 65534

// targets holds the attackers' knowledge of the node: the addresses of its listeners, and
// recorded traffic.
type targets struct {
	Mesh, Gossip, Page, CA, Metrics string
	MDNS                            string
	Socket                          string
	Datagrams                       map[string][][]byte // recorded datagrams, by destination address
	Streams                         map[string][][]byte // the first bytes that clients sent on recorded TCP streams, by destination address
}

// An attackRun is one attack in progress.
type attackRun struct {
	targets
	from sourceFunc
	rate int // operations a second; 0 for no limit
	hold int // most connections to keep open

	done atomic.Int64 // connections, datagrams or requests so far

	mu   sync.Mutex
	open map[net.Conn]struct{}
}

// track records an open connection, so that closeAll can close it.
func (a *attackRun) track(c net.Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.open == nil {
		a.open = map[net.Conn]struct{}{}
	}
	a.open[c] = struct{}{}
}

func (a *attackRun) closeConn(c net.Conn) {
	a.mu.Lock()
	delete(a.open, c)
	a.mu.Unlock()
	if t, ok := c.(*net.TCPConn); ok {
		_ = t.SetLinger(0) // avoid TIME_WAIT, which would exhaust the ports
	}
	_ = c.Close()
}

func (a *attackRun) closeAll() {
	a.mu.Lock()
	var all []net.Conn
	for c := range a.open {
		all = append(all, c)
	}
	a.mu.Unlock()
	for _, c := range all {
		a.closeConn(c)
	}
}

// dial connects from one of the attack's addresses.
func (a *attackRun) dial(ctx context.Context, to string) (net.Conn, error) {
	if to == "" {
		return nil, errors.New("attack: no target")
	}
	d := net.Dialer{Timeout: 2 * time.Second}
	network := "unix"
	if _, err := netip.ParseAddrPort(to); err == nil {
		network = "tcp"
		d.LocalAddr = &net.TCPAddr{IP: a.from().AsSlice()}
	}
	c, err := d.DialContext(ctx, network, to)
	if err != nil {
		return nil, err
	}
	a.track(c)
	return c, nil
}

// paced calls do repeatedly from the given number of goroutines until ctx ends. Together they
// keep to a.rate.
func (a *attackRun) paced(ctx context.Context, workers int, do func()) {
	var wg sync.WaitGroup
	begin := time.Now()
	var turns atomic.Int64
	for range workers {
		wg.Go(func() {
			for ctx.Err() == nil {
				n := turns.Add(1)
				if a.rate > 0 {
					at := begin.Add(time.Duration(n) * time.Second / time.Duration(a.rate))
					if !wait(ctx, time.Until(at)) {
						return
					}
				}
				do()
			}
		})
	}
	wg.Wait()
}

// wait waits for d and reports false if ctx ended first.
func wait(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// connections floods a target with connections and calls say on each. Up to a.hold of them stay
// open until the node answers or closes them, or the attack ends.
func (a *attackRun) connections(ctx context.Context, to string, say func(context.Context, net.Conn)) {
	var held atomic.Int64
	var holders sync.WaitGroup
	stop := context.AfterFunc(ctx, a.closeAll)
	defer stop()
	a.paced(ctx, 16, func() {
		c, err := a.dial(ctx, to)
		if err != nil {
			return
		}
		a.done.Add(1)
		if held.Load() >= int64(a.hold) {
			say(ctx, c)
			a.closeConn(c)
			return
		}
		held.Add(1)
		holders.Go(func() {
			defer held.Add(-1)
			defer a.closeConn(c)
			say(ctx, c)
			_, _ = c.Read(make([]byte, 1)) // until the node answers or closes it
		})
	})
	a.closeAll()
	holders.Wait()
}

// sendOnce returns a function that writes b to a connection.
func sendOnce(b []byte) func(context.Context, net.Conn) {
	return func(_ context.Context, c net.Conn) {
		_ = c.SetWriteDeadline(time.Now().Add(time.Second))
		_, _ = c.Write(b)
	}
}

// sendSlowly returns a function that writes one byte of b every 50 ms.
func sendSlowly(b []byte) func(context.Context, net.Conn) {
	return func(ctx context.Context, c net.Conn) {
		for i := range b {
			if _, err := c.Write(b[i : i+1]); err != nil || !wait(ctx, 50*time.Millisecond) {
				return
			}
		}
	}
}

// datagrams floods a target with the UDP datagrams that next returns. It changes its socket
// every 64 datagrams.
func (a *attackRun) datagrams(ctx context.Context, to string, next func() []byte) {
	at := netip.MustParseAddrPort(to)
	const perSocket = 64
	a.paced(ctx, 2, func() {
		c, err := net.DialUDP("udp", &net.UDPAddr{IP: a.from().AsSlice()}, net.UDPAddrFromAddrPort(at))
		if err != nil {
			return
		}
		defer c.Close()
		for range perSocket {
			if _, err := c.Write(next()); err == nil || errors.Is(err, syscall.ECONNREFUSED) {
				a.done.Add(1)
			}
			if ctx.Err() != nil {
				return
			}
		}
	})
}

// random returns a generator of meaningless datagrams of the given size.
func random(size int) func() []byte {
	seed := rand.Uint64()
	return func() []byte {
		b := make([]byte, size)
		r := rand.NewChaCha8([32]byte{byte(seed)})
		r.Read(b[:min(size, 64)])
		seed++
		binary.BigEndian.PutUint64(b[1:], seed)
		return b
	}
}

// quicInitial returns a datagram that looks like a QUIC Initial packet.
func quicInitial() []byte {
	b := make([]byte, 1200)
	b[0] = 0xc3
	binary.BigEndian.PutUint32(b[1:], 1) // version
	b[5] = 8
	binary.BigEndian.PutUint64(b[6:], rand.Uint64())
	b[14], b[15] = 0, 0                             // no source id, no token
	binary.BigEndian.PutUint16(b[16:], 0x4000|1182) // length
	return b
}

// replayed returns a generator that cycles through the recordings.
func replayed(all [][]byte) func() []byte {
	var n atomic.Int64
	return func() []byte {
		if len(all) == 0 {
			return nil
		}
		return all[int(n.Add(1))%len(all)]
	}
}

// strangerKey returns a new identity key that belongs to no network.
func strangerKey() ed25519.PrivateKey {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		panic(err) // the system's random source has failed
	}
	return key
}
