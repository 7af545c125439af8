// Package pageca creates the X.509 certificate authorities for the nodes' web apps. It is used for
// nothing else: the mesh does not use X.509.
//
// [NewOwn] creates one node's CA. It may certify only servers with the addresses and names
// in its Scope, and no other CA. [New] creates the CA that all nodes of a network share:
// every node that holds a generation of the network's secret derives the identical
// certificate, and can impersonate any other node's web app to a device that trusts it.
//
// A [Keeper] holds the certificates of one node's web app. It renews them before they expire,
// and whenever they no longer cover the node's addresses.
//
// # The two authorities
//
// The node's own CA has a random key, stored in the data directory and encrypted with the
// node's key. It certifies the node's own private addresses (all private addresses if release 2
// or 3 made it), the node's names on the LAN, and the hosts in
// page.listen and page.allowed_hosts. When these change, devices that use the new ones must
// install the CA again. Some Android releases do not enforce a CA's name constraints.
//
// The network's CA is used where an admin asks for it (outrider web --network-ca on), and on
// nodes whose web app was in use before nodes had their own CAs. Those older nodes serve a
// certificate from the network's CA on port 7443, and one from their own CA on port 7444. They
// stop using the network's CA when no device has needed it for 30 days, when the admin turns it
// off, or when a revocation changes the network's secret. Until then any node can impersonate
// this web app to a device that trusts the network's CA.
//
// # Rationale
//
//   - An admin does not sign a certificate for each node: a node can join while no admin is
//     reachable, and its users would have to dismiss a warning until one was.
//   - Each name has its own certificate, because a client rejects a whole certificate for
//     one name that its CA does not cover. A certificate has no subject, because GnuTLS would
//     check the subject against the name constraints.
//   - A certificate lasts 395 days, since Apple accepts 398, and begins 30 days in the past
//     for slow clocks. Its key exists only in memory.
//   - The CA certificate is served over plain HTTP, since the device trusts nothing yet. That
//     page accepts no input, has no script, and is open only for the requested time.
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

// A CA's validity period is fixed: the certificate must be identical on every node, whatever its
// clock says, and phones with a wrong clock must accept it.
var (
	caNotBefore = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	caNotAfter  = time.Date(2049, 12, 31, 23, 59, 59, 0, time.UTC) // the last year that UTCTime has
)

// The validity of a web app's certificate. Apple accepts at most 398 days. Part of it is in the
// past, for phones whose clocks are behind the node's.
const (
	leafBackdate = 30 * 24 * time.Hour
	leafAhead    = 365 * 24 * time.Hour
)

// sharedNames are the only DNS domains that a network's CA may certify (RFC 5280, section
// 4.2.1.10). Addresses are not limited.
var sharedNames = []string{"local", "localhost"}

// A CA is a certificate authority: either one node's own, or the one that a network derives
// from its shared secret. Each generation (rotation) of that secret gives a different CA.
type CA struct {
	cert  *x509.Certificate
	key   deterministicSigner
	scope *Scope // the name constraints; nil for a network's CA
}

// deterministicSigner signs as RFC 6979 says, so that the same key signs the same
// certificate with the same bytes everywhere.
type deterministicSigner struct{ *ecdsa.PrivateKey }

func (k deterministicSigner) Sign(_ io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	return k.PrivateKey.Sign(nil, digest, opts)
}

// New derives a network's CA from 32 secret bytes. The argument network becomes part of the
// CA's name, and tells networks apart in a phone's list of CAs. Pass the short form of the
// network's ID, never the network's name, because every TLS client sees the CA's name.
func New(seed [32]byte, network string) (*CA, error) {
	return create(seed, "Outrider pages "+network, nil)
}

// NewOwn derives one node's CA from 32 bytes that only this node has. The argument node becomes
// part of the name under which devices list the CA. The same arguments give a byte-identical
// certificate.
func NewOwn(seed [32]byte, node string, s Scope) (*CA, error) {
	s = s.normalized()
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
		serial = sha256.Sum256(append(point, s.text()...)) // two certificates of one issuer must not share a serial number
	}
	t.SerialNumber = new(big.Int).SetBytes(append([]byte{1}, serial[:15]...))
	signer := deterministicSigner{key}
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

// keyFrom derives a P-256 key: the first of SHA-256(seed || 0), SHA-256(seed || 1) ... that is
// a valid scalar. For all but one seed in 2^32, the first candidate is valid.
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

// Name returns the name under which devices list the CA.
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

// Thumbprint returns the SHA-1 of the certificate, which is all that Windows shows. Finding a
// second certificate with the same hash is infeasible.
func (c *CA) Thumbprint() string {
	sum := sha1.Sum(c.cert.Raw)
	return hex.EncodeToString(sum[:])
}

// issue issues a server certificate for the given names.
func (c *CA) issue(key *ecdsa.PrivateKey, names Names, now time.Time) (*tls.Certificate, error) {
	var serial [16]byte
	rand.Read(serial[:]) // never fails: crypto/rand
	serial[0] = serial[0]&0x7f | 1
	t := &x509.Certificate{
		// No subject: some clients check a common name against the CA's name constraints.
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
