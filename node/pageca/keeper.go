package pageca

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"
)

// namesFor is how long this machine's addresses are cached, so that a flood of handshakes does not
// cause a flood of system calls.
const namesFor = time.Second

// renewAhead is how long before it expires a certificate is replaced.
const renewAhead = leafAhead / 3

// A Keeper issues and renews the certificates of this node's web app. Their key is generated at the
// start and exists only in memory.
type Keeper struct {
	ca    *CA
	key   *ecdsa.PrivateKey
	names func() Names
	now   func() time.Time
	log   *slog.Logger

	mu     sync.Mutex
	held   map[string]held // see CA.choose
	wanted Names           // the cached result of names
	asked  time.Time       // when names was last called, monotonic
}

// held is a certificate with the names in it.
type held struct {
	cert *tls.Certificate
	has  Names
}

// NewKeeper returns a Keeper. It calls names repeatedly for the current names, and dates
// certificates by now.
func NewKeeper(ca *CA, names func() Names, now func() time.Time, log *slog.Logger) (*Keeper, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("pageca: make key: %w", err)
	}
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Keeper{ca: ca, key: key, names: names, now: now, log: log, held: map[string]held{}}, nil
}

// CA returns the authority.
func (k *Keeper) CA() *CA { return k.ca }

// TLS returns the server's configuration.
func (k *Keeper) TLS() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(h *tls.ClientHelloInfo) (*tls.Certificate, error) {
		return k.Certificate(h.ServerName, localAddr(h.Conn))
	}}
}

func localAddr(c net.Conn) netip.Addr {
	if c == nil {
		return netip.Addr{}
	}
	ap, _ := netip.ParseAddrPort(c.LocalAddr().String()) // the zero address is left out of names
	return ap.Addr()
}

// Certificate returns a currently valid certificate for a client that asks for the name server and
// has connected to the address local. It carries the node's names and that address, or only the
// requested name. A client cannot make the node sign any other name.
func (k *Keeper) Certificate(server string, local netip.Addr) (*tls.Certificate, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Since(k.asked) >= namesFor {
		k.wanted, k.asked = k.names(), time.Now()
	}
	now := k.now()
	slot, want := k.ca.choose(server, k.ca.believed(Names{Hosts: k.wanted.Hosts, Addrs: append([]netip.Addr{local}, k.wanted.Addrs...)}))
	h, ok := k.held[slot]
	if ok && !due(h.cert, now) && h.has.covers(want) {
		return h.cert, nil
	}
	cert, err := k.ca.issue(k.key, want, now)
	if err != nil {
		return nil, err
	}
	if ok {
		k.log.Info("web app certificate renewed", "until", cert.Leaf.NotAfter.Format(time.DateOnly))
	}
	if len(k.held) > MaxNames { // drop the certificates of former names
		clear(k.held)
	}
	k.held[slot] = held{cert, want}
	return cert, nil
}

// due reports whether a certificate must be reissued because it expires soon, or because the clock
// was set back to before its start.
func due(c *tls.Certificate, now time.Time) bool {
	return now.Before(c.Leaf.NotBefore) || c.Leaf.NotAfter.Sub(now) < renewAhead
}
