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

// namesFor is how long the addresses of this machine are believed unchanged,
// so that a flood of handshakes does not become one of questions to the kernel.
const namesFor = time.Second

// renewAhead is how long before its end a certificate is replaced.
const renewAhead = leafAhead / 3

// A Keeper holds the certificates of this node's page. Their key is made at the
// start and lies in memory only.
type Keeper struct {
	ca    *CA
	key   *ecdsa.PrivateKey
	names func() Names
	now   func() time.Time
	log   *slog.Logger

	mu     sync.Mutex
	held   map[string]held // see CA.choose
	wanted Names           // as of asked
	asked  time.Time       // monotonic
}

// held is a certificate with the names in it.
type held struct {
	cert *tls.Certificate
	has  Names
}

// NewKeeper returns a keeper for the names that names returns; it is asked
// again and again. now is the date that certificates are made by.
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

// Certificate returns a certificate that is valid now and carries the node's
// names, or the one of them that the client asks for, and the address a
// connection came to. No client can make the node sign anything else.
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
	if len(k.held) > MaxNames { // names that the page had once
		clear(k.held)
	}
	k.held[slot] = held{cert, want}
	return cert, nil
}

// due reports whether a certificate has to be made anew for its dates: also
// when the clock was set back behind its beginning.
func due(c *tls.Certificate, now time.Time) bool {
	return now.Before(c.Leaf.NotBefore) || c.Leaf.NotAfter.Sub(now) < renewAhead
}
