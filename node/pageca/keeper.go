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

// namesCacheTime is how long this machine's names and addresses are cached, so that a flood of
// handshakes does not cause a flood of system calls.
const namesCacheTime = time.Second

// renewAhead is how long before it expires a certificate is replaced.
const renewAhead = leafAhead / 3

// A Keeper issues and renews the TLS server certificates of this node's web app. They share one
// key, which NewKeeper generates and which exists only in memory.
type Keeper struct {
	ca    *CA
	key   *ecdsa.PrivateKey
	names func() Names // returns the web app's current names and addresses
	now   func() time.Time
	log   *slog.Logger

	mu          sync.Mutex
	certs       map[string]issuedCert // by requested host name or address, or "" for all other requests; see CA.choose
	cachedNames Names                 // the cached result of k.names
	cachedAt    time.Time             // when k.names was last called, by the monotonic clock
}

// An issuedCert is a certificate together with the names and addresses in it.
type issuedCert struct {
	cert *tls.Certificate
	has  Names
}

// NewKeeper returns a Keeper. It calls the first function repeatedly for the web app's current
// names, and the second for the time by which certificates are dated.
func NewKeeper(ca *CA, names func() Names, now func() time.Time, log *slog.Logger) (*Keeper, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("pageca: make key: %w", err)
	}
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Keeper{ca: ca, key: key, names: names, now: now, log: log, certs: map[string]issuedCert{}}, nil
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

// Certificate returns a currently valid certificate for a client that asked for serverName and
// connected to localIP. The certificate carries either the requested name alone, or localIP and
// the node's other addresses; under a network's CA it carries the node's names too. A client
// cannot make the node sign a name that is not the node's.
func (k *Keeper) Certificate(serverName string, localIP netip.Addr) (*tls.Certificate, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Since(k.cachedAt) >= namesCacheTime {
		k.cachedNames, k.cachedAt = k.names(), time.Now()
	}
	now := k.now()
	slot, want := k.ca.choose(serverName, k.ca.certifiable(Names{Hosts: k.cachedNames.Hosts, Addrs: append([]netip.Addr{localIP}, k.cachedNames.Addrs...)}))
	h, ok := k.certs[slot]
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
	if len(k.certs) > MaxNames { // drop the certificates of former names
		clear(k.certs)
	}
	k.certs[slot] = issuedCert{cert, want}
	return cert, nil
}

// due reports whether a certificate must be reissued because it expires soon, or because the clock
// was set back to before its start.
func due(c *tls.Certificate, now time.Time) bool {
	return now.Before(c.Leaf.NotBefore) || c.Leaf.NotAfter.Sub(now) < renewAhead
}
