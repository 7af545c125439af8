package pki

import (
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"outrider/atak/depot"
)

// pytak enrols again whenever the server's certificate differs by a byte, and Apple's systems
// refuse one that is valid for more than 825 days. So a server certificate is a pure function of
// the stored key, its names and the current period: RSA PKCS #1 v1.5 signatures are deterministic.
const (
	day          = 24 * time.Hour
	serverPeriod = 400 * day
	clockAhead   = 55 * day  // how far the node's clock may be ahead of a client's
	clockBehind  = 365 * day // or behind, as after storage without a clock battery
	firstLead    = 30 * day  // backdates the first period, so that a clock correction stays within it

	serverKeyFile  = "server.key"
	maxServerCerts = 64 // in memory
)

// serverCerts holds the keys and certificates that the bridge's listeners present.
type serverCerts struct {
	path    string
	choices addressChoices

	mu        sync.Mutex
	now       func() time.Time
	key       *rsa.PrivateKey
	epoch     time.Time       // start of the first period
	ephemeral *rsa.PrivateKey // for RSA key exchange: a stored key would decrypt recordings
	made      map[[32]byte]*tls.Certificate
}

func newServerCerts(dir string) *serverCerts {
	return &serverCerts{path: filepath.Join(dir, serverKeyFile), now: time.Now, made: map[[32]byte]*tls.Certificate{}}
}

// SetClock replaces the system's clock for dating server certificates.
func (ca *CA) SetClock(now func() time.Time) {
	ca.server.mu.Lock()
	defer ca.server.mu.Unlock()
	if now != nil {
		ca.server.now = now
	}
}

func parseServerKey(file []byte) (key *rsa.PrivateKey, epoch time.Time) {
	block, _ := pem.Decode(file)
	if block == nil {
		return nil, epoch
	}
	epoch, err := time.Parse(time.DateOnly, block.Headers["Epoch"])
	if err == nil {
		key, _ = x509.ParsePKCS1PrivateKey(block.Bytes)
	}
	return key, epoch
}

// load loads the server key, and replaces a missing or corrupt one: clients trust the CA, not this key.
func (s *serverCerts) load() (err error) {
	if s.key != nil {
		return nil
	}
	file, _ := os.ReadFile(s.path)
	s.key, s.epoch = parseServerKey(file)
	if s.key != nil {
		return nil
	}
	if s.key, err = newServerKey(); err != nil {
		return err
	}
	s.epoch = s.now().Add(-firstLead).UTC().Truncate(day)
	block := &pem.Block{Type: "RSA PRIVATE KEY", Headers: map[string]string{"Epoch": s.epoch.Format(time.DateOnly)}, Bytes: x509.MarshalPKCS1PrivateKey(s.key)}
	_ = depot.WriteFile(s.path, pem.EncodeToMemory(block)) // on a full disk, the key is used until the next start
	return nil
}

func (s *serverCerts) periodStart() time.Time {
	now := s.now()
	if now.Before(validFrom) { // the clock is not set
		return s.epoch
	}
	start := s.epoch.Add(now.Sub(s.epoch).Truncate(serverPeriod))
	if start.After(now) {
		return start.Add(-serverPeriod)
	}
	return start
}

// signOnly hides a key's Decrypt method, so crypto/tls never uses it for RSA key exchange.
type signOnly struct{ crypto.Signer }

func (s *serverCerts) signer(keyExchange bool) (_ crypto.Signer, err error) {
	if err := s.load(); err != nil || !keyExchange {
		return signOnly{s.key}, err
	}
	if s.ephemeral == nil {
		s.ephemeral, err = newEphemeralKey()
	}
	return s.ephemeral, err
}

func (ca *CA) serverCertificate(hosts []string, keyExchange bool) (*tls.Certificate, error) {
	s := ca.server
	s.mu.Lock()
	defer s.mu.Unlock()
	key, err := s.signer(keyExchange)
	if err != nil {
		return nil, err
	}
	hosts = slices.Compact(slices.Sorted(slices.Values(hosts)))
	start := s.periodStart()
	id := sha256.Sum256(fmt.Append(key.Public().(*rsa.PublicKey).N.Bytes(), start.Unix(), hosts))
	if cert := s.made[id]; cert != nil {
		return cert, nil
	}
	t := &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(id[:16]), Subject: pkix.Name{CommonName: "Outrider TAK bridge"},
		NotBefore: start.Add(-clockAhead), NotAfter: start.Add(serverPeriod + clockBehind),
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else {
			t.DNSNames = append(t.DNSNames, h)
		}
	}
	leaf, err := ca.issue(t, key.Public())
	if err != nil {
		return nil, err
	}
	if len(s.made) == maxServerCerts {
		clear(s.made)
	}
	s.made[id] = &tls.Certificate{Certificate: [][]byte{leaf.Raw, ca.cert.Raw}, PrivateKey: key, Leaf: leaf}
	return s.made[id], nil
}

// ServerCertificate returns the current certificate for these hosts. It is the same after a restart.
func (ca *CA) ServerCertificate(hosts []string) (tls.Certificate, error) {
	cert, err := ca.serverCertificate(hosts, false)
	if err != nil {
		return tls.Certificate{}, err
	}
	return *cert, nil
}

// certificateFor returns a tls.Config.GetCertificate. Of the machine's own addresses a certificate
// names at most the one that the client dialled, so it stays the same when other interfaces come and go.
func (ca *CA) certificateFor(hosts []string, own []net.Addr, tls12 bool) func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	fixed := withoutInterfaces(hosts, own)
	return func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		names := hosts
		if local, ok := hello.Conn.LocalAddr().(*net.TCPAddr); ok && local.IP != nil {
			names, _ = ca.server.sharedNames(fixed)
			switch {
			case slices.Contains(hosts, hello.ServerName):
				names = append(names, hello.ServerName)
			case isHostName(hello.ServerName): // the client needs no address, and its CA may exclude this one
			case !ca.server.choices.omits(hello.Conn):
				names = append(names, local.IP.String())
			}
		}
		cert, err := ca.serverCertificate(names, false)
		anyName := *hello
		anyName.ServerName = ""
		if err == nil && tls12 && anyName.SupportsCertificate(cert) != nil {
			return ca.serverCertificate(names, true)
		}
		return cert, err
	}
}
