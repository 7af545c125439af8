package coresync

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"outrider/mesh/egress"
	"outrider/offline/coresync/way"
)

// Config holds the addresses and credentials with which a node connects to its core. At least
// one of Pins and CAFile must be set; both are checked when both are.
type Config struct {
	Servers  []string // host:port or tls://host:port, tried in random order
	SeedFile string   // holds the node's nkey, the Ed25519 key with which NATS authenticates it
	CertFile string   // client certificate, with KeyFile; both empty: none
	KeyFile  string
	CAFile   string
	Pins     []string // current and backup: SHA-256 of the server key's SPKI, base64

	Ways []way.Way // routes (direct or through a proxy), tried in this order; empty means direct
	// ProxyOnly reports whether direct connections are currently forbidden. Nil means never.
	ProxyOnly func() bool
	// Policy returns what the current signed policy adds: further pins, and routes to try
	// before Ways. It may be nil.
	Policy func() (pins []string, ways []way.Way)
	// PolicyChanged returns a channel that is closed at the next change of the policy. If it is nil,
	// ProxyOnly and Policy are polled.
	PolicyChanged func() <-chan struct{}

	Metering Metering // limits for a link that is billed by volume

	Member *Membership // lets the core obey the network's revocations; may be nil

	// Align shortens the delay of a periodic check, so that it shares a wake-up with others. It may be nil.
	Align func(time.Duration) time.Duration

	// Dial replaces the network, with its proxies and name resolution, for tests in virtual time. It may be nil.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// CertificateTime is the time by which a CA's certificates are judged. Nil means the machine's.
	CertificateTime func() time.Time
}

func (c Config) policy() (pins []string, ways []way.Way) {
	if c.Policy == nil {
		return nil, nil
	}
	return c.Policy()
}

func (c Config) proxyOnly() bool { return c.ProxyOnly != nil && c.ProxyOnly() }

func (c Config) aligned(period time.Duration) time.Duration {
	if c.Align == nil {
		return period
	}
	return c.Align(period)
}

const (
	maxServers  = 8
	maxPins     = 4
	maxSeedFile = 4 << 10
)

// ParsePin decodes a pin, the base64 SHA-256 of a public key, with or without the prefix "sha256/".
func ParsePin(s string) (pin [32]byte, err error) {
	raw, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(s, "sha256/"))
	if err != nil || len(raw) != len(pin) {
		return pin, errors.New("coresync: a pin is the SHA-256 of a public key in base64: 44 characters")
	}
	return [32]byte(raw), nil
}

// PinOf returns the pin of a certificate's public key.
func PinOf(cert *x509.Certificate) string {
	sum := sha256.Sum256(cert.RawSubjectPublicKeyInfo)
	return base64.StdEncoding.EncodeToString(sum[:])
}

// Seed is a node's nkey, the key pair with which it authenticates to NATS.
type Seed struct {
	Node string // the public key, which is the node's name at the core
	pair nkeys.KeyPair
}

// ReadSeed reads a seed file. It refuses one that the group or other users can access.
func ReadSeed(path string) (Seed, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Seed{}, fmt.Errorf("%w: there is no seed file %s", ErrCredentials, path)
	case err != nil:
		return Seed{}, fmt.Errorf("%w: seed file: %v", ErrCredentials, err)
	case !info.Mode().IsRegular() || info.Size() > maxSeedFile:
		return Seed{}, fmt.Errorf("%w: %s is not a seed file", ErrCredentials, path)
	case info.Mode().Perm()&0o077 != 0:
		return Seed{}, fmt.Errorf("%w: others can read the seed file %s (mode %04o); chmod 600 it", ErrCredentials, path, info.Mode().Perm())
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return Seed{}, fmt.Errorf("%w: seed file: %v", ErrCredentials, err)
	}
	defer clear(raw)
	pair, err := nkeys.ParseDecoratedNKey(raw)
	if err != nil {
		return Seed{}, fmt.Errorf("%w: %s holds no nkey seed", ErrCredentials, path)
	}
	node, err := pair.PublicKey()
	if err != nil || !validNode(node) {
		return Seed{}, fmt.Errorf("%w: %s holds the seed of something else than a user", ErrCredentials, path)
	}
	return Seed{Node: node, pair: pair}, nil
}

// serverTrust holds the TLS settings for connections to the core, and verifies the server's key
// against the pins.
type serverTrust struct {
	pins          [][32]byte
	policy        func() ([]string, []way.Way) // supplies further pins
	tls           *tls.Config
	onPinMismatch func(error) // is told of a pin mismatch, which the NATS client's errors do not show
}

// newServerTrust parses the pins and loads the CA and client certificates.
func newServerTrust(c Config, fail func(error)) (*serverTrust, error) {
	t := &serverTrust{onPinMismatch: fail, policy: c.policy, tls: &tls.Config{MinVersion: tls.VersionTLS13, Time: c.CertificateTime}}
	for _, s := range c.Pins {
		pin, err := ParsePin(s)
		if err != nil {
			return nil, fmt.Errorf("%w: %v", ErrCredentials, err)
		}
		t.pins = append(t.pins, pin)
	}
	switch {
	case c.CAFile != "":
		pem, err := os.ReadFile(c.CAFile)
		if err != nil {
			return nil, fmt.Errorf("%w: CA file: %v", ErrCredentials, err)
		}
		t.tls.RootCAs = x509.NewCertPool()
		if !t.tls.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%w: %s holds no certificate", ErrCredentials, c.CAFile)
		}
	case len(t.pins) == 0:
		return nil, fmt.Errorf("%w: neither a CA nor a pin says which server is ours", ErrCredentials)
	default:
		t.tls.InsecureSkipVerify = true // the pin alone authenticates the server: see checkPin
	}
	if c.CertFile != "" || c.KeyFile != "" {
		pair, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("%w: client certificate: %v", ErrCredentials, err)
		}
		t.tls.Certificates = []tls.Certificate{pair}
	}
	t.tls.VerifyConnection = t.checkPin
	return t, nil
}

// checkPin compares the server's key with the configured pins and those of the policy. Without
// configured pins, only the CA's chain is verified.
func (t *serverTrust) checkPin(s tls.ConnectionState) error {
	if len(t.pins) == 0 {
		return nil
	}
	if len(s.PeerCertificates) == 0 {
		return ErrPin
	}
	leaf := s.PeerCertificates[0]
	more, _ := t.policy()
	if slices.Contains(t.pins, sha256.Sum256(leaf.RawSubjectPublicKeyInfo)) || slices.Contains(more, PinOf(leaf)) {
		return nil
	}
	err := fmt.Errorf("%w: it shows %s", ErrPin, PinOf(leaf))
	t.onPinMismatch(err)
	return err
}

// dial opens one NATS connection over route. The connection never reconnects: each session has
// its own.
func dial(c Config, route way.Way, seed Seed, t *serverTrust, m *meter, ping time.Duration, onError func(error), onClosed func()) (*nats.Conn, *connMonitor, error) {
	p := &connMonitor{way: route, dial: c.Dial, meter: m, opened: time.Now(), writeTimeout: min((pingsOut+1)*ping, maxWriteStall)} // a stuck write counts as silence, too
	skipLookup := route.Proxied() || egress.Restricted() || c.Dial != nil
	nc, err := nats.Connect(strings.Join(serverURLs(c.Servers), ","),
		nats.Nkey(seed.Node, seed.pair.Sign),
		nats.Secure(t.tls),
		nats.CustomInboxPrefix(inboxPrefix(seed.Node)),
		nats.NoReconnect(),
		nats.IgnoreDiscoveredServers(),                                        // only those that the operator has named
		nats.SetCustomDialer(p), nats.PingInterval(0), nats.FlusherTimeout(0), // see keepAlive
		nats.Timeout(dialTimeout),
		func(o *nats.Options) error { o.SkipHostLookup = skipLookup; return nil },
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { onError(err) }),
		nats.ClosedHandler(func(*nats.Conn) { onClosed() }),
	)
	if err != nil && p.proxyErr != nil && p.conn.Load() == nil {
		return nil, nil, fmt.Errorf("coresync: connect: %v", p.proxyErr)
	}
	if err != nil {
		return nil, nil, translateError(err)
	}
	return nc, p, nil
}

// dialFunc adapts Config.Dial to the NATS client.
type dialFunc func(ctx context.Context, addr string) (net.Conn, error)

// Dial implements nats.CustomDialer.
func (f dialFunc) Dial(_, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
	defer cancel()
	return f(ctx, addr)
}

// dialOption makes a connection use Config.Dial, if that is set.
func (c Config) dialOption(o *nats.Options) error {
	if c.Dial != nil {
		o.CustomDialer, o.SkipHostLookup = dialFunc(c.Dial), true
	}
	return nil
}

// translateError converts an error of the NATS client or of TLS into one that an operator can act on.
func translateError(err error) error {
	switch {
	case errors.Is(err, nats.ErrAuthorization), errors.Is(err, nats.ErrAuthExpired):
		return fmt.Errorf("%w: it does not know this node's key", ErrRefused)
	case errors.Is(err, nats.ErrMaxPayload):
		return fmt.Errorf("%w: the message is larger than its limit", ErrRefused)
	case errors.Is(err, ErrPin):
		return err
	case errors.Is(err, nats.ErrNoServers):
		return errors.New("coresync: no server answers")
	}
	var unknown x509.UnknownAuthorityError
	var host x509.HostnameError
	var invalid x509.CertificateInvalidError
	switch {
	case errors.As(err, &unknown):
		return errors.New("coresync: the server's certificate is not signed by the configured CA")
	case errors.As(err, &host):
		return errors.New("coresync: the server's certificate is made out for another name")
	case errors.As(err, &invalid):
		return errors.New("coresync: the server's certificate is not valid now; look at the clock")
	}
	return fmt.Errorf("coresync: connect: %v", err)
}

func serverURLs(list []string) (out []string) {
	for _, s := range list {
		if !strings.Contains(s, "://") {
			s = "tls://" + s
		}
		out = append(out, s)
	}
	return out
}
