// Package pageca makes the X.509 certificate authorities of web pages, and is
// used for nothing else: the mesh knows no X.509.
//
// NewOwn makes the authority of one node. It may certify only servers with the addresses
// and names in its Scope, and no other CA. New makes the one that all nodes of a network
// share: every node that holds a generation of the network's secret makes the same, to the
// last byte, and can impersonate any other node's web app to a device that trusts it.
//
// A Keeper holds the certificates of one node's web app and renews them before they expire
// and whenever the node's addresses are no longer those in them.
//
// # The two authorities
//
// The node's own has a random key, encrypted under the node's key in the data directory. It
// certifies private addresses, the node's names on the LAN, and what page.listen and
// page.allowed_hosts name. When these change, devices that use the new ones install it
// again. Some Android releases do not hold an authority to its limits.
//
// The network's CA is used where an admin asks for it (outrider web --network-ca on), and
// on nodes whose web app was in use before nodes had their own: those answer under it at
// port 7443, and under their own at 7444, until no device has come with it for 30 days, the
// admin says off, or a revocation changes the network's secret. Until then any node can
// impersonate this web app to such a device.
//
// # Rationale
//
//   - No admin's certificate for each node: a node joins with no admin reachable, and its
//     users would have to click a warning away until one came by.
//   - Each name has a certificate of its own: a client refuses a whole certificate for
//     one name that its authority does not cover. It has no subject, which GnuTLS would
//     hold against those limits.
//   - A certificate lasts 395 days, since Apple takes 398, and begins 30 in the past for
//     slow clocks. Its key lies in memory only.
//   - The authority is handed out in plain HTTP, since the device trusts nothing yet. That
//     page takes nothing, has no script, and is open only for the minutes asked for.
package pageca

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"strings"
	"time"
)

// The authority's own dates are fixed: it must be the same on every node,
// whatever its clock says, and phones with a wrong clock must take it.
var (
	caNotBefore = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	caNotAfter  = time.Date(2049, 12, 31, 23, 59, 59, 0, time.UTC) // the last year that UTCTime has
)

// How long a page's certificate is valid. Apple takes at most 398 days, and a
// good part lies in the past for phones whose clocks are behind the node's.
const (
	leafBackdate = 30 * 24 * time.Hour
	leafAhead    = 365 * 24 * time.Hour
)

// sharedNames is all that the authority of a network may vouch for by name (RFC
// 5280, section 4.2.1.10). Addresses are not limited.
var sharedNames = []string{"local", "localhost"}

// A CA is an authority: that of one node, or that of one generation of one
// network.
type CA struct {
	cert  *x509.Certificate
	key   deterministic
	scope *Scope // nil for a network's
}

// deterministic signs as RFC 6979 says, so that the same key signs the same
// certificate with the same bytes everywhere.
type deterministic struct{ *ecdsa.PrivateKey }

func (k deterministic) Sign(_ io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	return k.PrivateKey.Sign(nil, digest, opts)
}

// New makes the authority of a network from 32 secret bytes. network tells
// networks apart in a phone's list of authorities; it is the short form of the
// network's id, never its name, since every TLS client is told it.
func New(seed [32]byte, network string) (*CA, error) {
	return create(seed, "Outrider pages "+network, nil)
}

// NewOwn makes the authority of one node from 32 bytes that only this node has.
// node is how devices list it. The same seed, node and scope make the same
// authority, to the last byte.
func NewOwn(seed [32]byte, node string, s Scope) (*CA, error) {
	s = s.normal()
	return create(seed, "Outrider page of "+node, &s)
}

func create(seed [32]byte, name string, s *Scope) (*CA, error) {
	key, err := keyFrom(seed)
	if err != nil {
		return nil, fmt.Errorf("pageca: make key: %w", err)
	}
	point, err := key.PublicKey.Bytes()
	if err != nil {
		return nil, fmt.Errorf("pageca: make key: %w", err)
	}
	id := sha256.Sum256(point)
	serial := id
	t := &x509.Certificate{
		Subject:   pkix.Name{CommonName: name, Organization: []string{"Outrider"}},
		NotBefore: caNotBefore, NotAfter: caNotAfter,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		PermittedDNSDomainsCritical: true, PermittedDNSDomains: sharedNames,
		SubjectKeyId: id[:20], SignatureAlgorithm: x509.ECDSAWithSHA256,
	}
	if s != nil {
		t.PermittedDNSDomains, t.PermittedIPRanges = s.Names, s.ranges()
		serial = sha256.Sum256(append(point, s.text()...)) // two certificates of one issuer never share a number
	}
	t.SerialNumber = new(big.Int).SetBytes(append([]byte{1}, serial[:15]...))
	signer := deterministic{key}
	der, err := x509.CreateCertificate(rand.Reader, t, t, &key.PublicKey, signer)
	if err != nil {
		return nil, fmt.Errorf("pageca: make authority: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("pageca: make authority: %w", err)
	}
	return &CA{cert, signer, s}, nil
}

// keyFrom makes a P-256 key: the first of SHA-256(seed || 0), SHA-256(seed || 1)
// ... that is a scalar of the curve. All but one seed in 2^32 take the first.
func keyFrom(seed [32]byte) (*ecdsa.PrivateKey, error) {
	for i := range byte(8) {
		scalar := sha256.Sum256(append(seed[:], i))
		if key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), scalar[:]); err == nil {
			return key, nil
		}
	}
	return nil, fmt.Errorf("no scalar in eight tries")
}

// DER returns the authority's certificate.
func (c *CA) DER() []byte { return c.cert.Raw }

// PEM returns the authority's certificate as text.
func (c *CA) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.cert.Raw})
}

// Name is how devices list the authority.
func (c *CA) Name() string { return c.cert.Subject.CommonName }

// Fingerprint is the SHA-256 of the certificate as devices show it: pairs of
// hex digits with colons.
func (c *CA) Fingerprint() string {
	sum := sha256.Sum256(c.cert.Raw)
	digits := strings.ToUpper(hex.EncodeToString(sum[:]))
	pairs := make([]string, len(sum))
	for i := range pairs {
		pairs[i] = digits[2*i : 2*i+2]
	}
	return strings.Join(pairs, ":")
}

// Thumbprint is the SHA-1 of the certificate, which is all that Windows shows.
// Finding another certificate with the same one is out of reach.
func (c *CA) Thumbprint() string {
	sum := sha1.Sum(c.cert.Raw)
	return hex.EncodeToString(sum[:])
}

// issue makes a certificate for a page.
func (c *CA) issue(key *ecdsa.PrivateKey, names Names, now time.Time) (*tls.Certificate, error) {
	var serial [16]byte
	rand.Read(serial[:]) // never fails: crypto/rand
	serial[0] = serial[0]&0x7f | 1
	t := &x509.Certificate{
		// No subject: some clients hold a common name against the authority's limits.
		SerialNumber: new(big.Int).SetBytes(serial[:]),
		NotBefore:    now.Add(-leafBackdate), NotAfter: now.Add(leafAhead), DNSNames: names.Hosts,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for _, a := range names.Addrs {
		t.IPAddresses = append(t.IPAddresses, net.IP(a.AsSlice()))
	}
	der, err := x509.CreateCertificate(rand.Reader, t, c.cert, &key.PublicKey, c.key)
	if err != nil {
		return nil, fmt.Errorf("pageca: make certificate: %w", err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("pageca: make certificate: %w", err)
	}
	out := &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
	if c.scope == nil {
		out.Certificate = append(out.Certificate, bytes.Clone(c.cert.Raw))
	}
	return out, nil
}
