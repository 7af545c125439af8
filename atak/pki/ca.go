// Package pki is the certificate authority of one node's TAK bridge. It also builds the packages in
// which clients get their certificates and settings. Start with [OpenCA] and
// [CA.ConnectionPackage].
package pki

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"

	pkcs12 "software.sslmate.com/src/go-pkcs12"

	"outrider/atak/board"
	"outrider/atak/depot"
)

// The validity of the CA and of client certificates. A node's clock may be wrong for years, so the
// period is fixed and long. A client certificate ends by being withdrawn.
var (
	validFrom  = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	validUntil = time.Date(2049, 12, 31, 0, 0, 0, 0, time.UTC)
)

// oidCredential identifies the extension that holds the user and the secret. It is a UUID split
// into several arcs, under Microsoft's arc for that purpose, because some libraries cannot read an
// arc of more than 28 bits. Releases 1 and 2 issued oidLegacyCredential.
var (
	oidCredential       = asn1.ObjectIdentifier{1, 2, 840, 113556, 1, 8000, 2554, 49064, 42056, 44532, 18544, 34685, 1236768, 16051442}
	oidLegacyCredential = asn1.ObjectIdentifier{2, 25, 1_947_213_885}
)

// ErrRefused means that a certificate does not, or no longer, unlock a user.
var ErrRefused = errors.New("atak: this certificate is not accepted here; ask the operator for a new one (outrider atak enroll)")

// A Credential is the content of a client certificate: the user for whom it was issued, and the
// secret that unlocks that user's keys.
type Credential struct {
	Serial string // of the certificate, 32 hexadecimal digits
	User   board.PersonID
	Secret [32]byte
}

// A CA issues the certificates of one node's bridge. It is used for nothing
// else.
type CA struct {
	cert   *x509.Certificate
	key    *rsa.PrivateKey
	server *serverCerts

	indirectHost string // the host name or forwarded address that its clients dial, or ""
}

// Certificate returns the CA's certificate, which clients trust.
func (ca *CA) Certificate() *x509.Certificate { return ca.cert }

// ID returns eight hexadecimal digits that distinguish this CA from those of other nodes.
func (ca *CA) ID() string { return hex.EncodeToString(ca.cert.SerialNumber.Bytes()[:4]) }

const (
	caCert = "ca.crt"
	caKey  = "ca.key"
)

// OpenCA loads the CA from dir, or creates it on first use.
func OpenCA(dir string) (*CA, error) {
	certPEM, err := os.ReadFile(filepath.Join(dir, caCert))
	if errors.Is(err, fs.ErrNotExist) {
		return makeCA(dir)
	}
	keyPEM, kerr := os.ReadFile(filepath.Join(dir, caKey))
	if err = errors.Join(err, kerr); err != nil {
		return nil, fmt.Errorf("atak: read CA: %w", err)
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("atak: read CA: damaged (%v); restore %s from a backup, or remove it and enrol every client again", err, dir)
	}
	key, ok := pair.PrivateKey.(*rsa.PrivateKey)
	cert, err := x509.ParseCertificate(pair.Certificate[0])
	if err != nil || !ok {
		return nil, fmt.Errorf("atak: read CA: %s is not a TAK bridge CA", dir)
	}
	return &CA{cert: cert, key: key, server: newServerCerts(dir)}, nil
}

// makeCA creates a CA. It writes the key first, so that a crash never leaves a certificate without
// its key.
func makeCA(dir string) (*CA, error) {
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	ca := &CA{server: newServerCerts(dir), cert: &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: "Outrider TAK CA " + hex.EncodeToString(serial.Bytes()[:4])},
		NotBefore: validFrom, NotAfter: validUntil, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}}
	if ca.key, err = newCAKey(); err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, ca.cert, ca.cert, &ca.key.PublicKey, ca.key)
	if err != nil {
		return nil, fmt.Errorf("atak: make CA: %w", err)
	}
	if ca.cert, err = x509.ParseCertificate(der); err != nil {
		return nil, fmt.Errorf("atak: make CA: %w", err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(ca.key)
	if err != nil {
		return nil, fmt.Errorf("atak: make CA: %w", err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("atak: make CA: %w", err)
	}
	for _, f := range []struct {
		name, kind string
		der        []byte
	}{{caKey, "PRIVATE KEY", keyDER}, {caCert, "CERTIFICATE", der}} {
		if err := depot.WriteFile(filepath.Join(dir, f.name), pem.EncodeToMemory(&pem.Block{Type: f.kind, Bytes: f.der})); err != nil {
			return nil, err
		}
	}
	return ca, nil
}

// newSerial returns a random 16-byte serial number that always has 32 hexadecimal digits.
func newSerial() (*big.Int, error) {
	b := make([]byte, 16)
	if _, err := rand.Read(b); err != nil {
		return nil, fmt.Errorf("atak: make certificate: %w", err)
	}
	b[0] = b[0]&0x7f | 0x40
	return new(big.Int).SetBytes(b), nil
}

// issue signs a certificate for key from the template t.
func (ca *CA) issue(t *x509.Certificate, key crypto.PublicKey) (cert *x509.Certificate, err error) {
	t.BasicConstraintsValid = true
	der, err := x509.CreateCertificate(rand.Reader, t, ca.cert, key, ca.key)
	if err == nil {
		cert, err = x509.ParseCertificate(der)
	}
	if err != nil {
		return nil, fmt.Errorf("atak: make certificate: %w", err)
	}
	return cert, nil
}

// NewCredential generates the serial number and secret for a new client certificate.
func NewCredential(user board.PersonID) (Credential, error) {
	serial, err := newSerial()
	if err != nil {
		return Credential{}, err
	}
	c := Credential{Serial: hex.EncodeToString(serial.Bytes()), User: user}
	if _, err := rand.Read(c.Secret[:]); err != nil {
		return Credential{}, fmt.Errorf("atak: make certificate: %w", err)
	}
	return c, nil
}

// credentialDER is the extension's value.
type credentialDER struct {
	User   string `asn1:"utf8"`
	Secret []byte
	Host   string `asn1:"optional,utf8"` // see HostOf; earlier releases skip it
}

// client generates a client's key and its certificate.
func (ca *CA) client(c Credential) (*x509.Certificate, *rsa.PrivateKey, error) {
	key, err := newClientKey()
	if err != nil {
		return nil, nil, err
	}
	cert, err := ca.Sign(c, key.Public())
	return cert, key, err
}

// Sign issues a client certificate for a public key. The certificate's subject names no user,
// because TLS 1.2 sends certificates unencrypted.
func (ca *CA) Sign(c Credential, key crypto.PublicKey) (*x509.Certificate, error) {
	value, err := asn1.Marshal(credentialDER{string(c.User), c.Secret[:], ca.indirectHost})
	serial, ok := new(big.Int).SetString(c.Serial, 16)
	if err != nil || !ok {
		return nil, errors.New("atak: make certificate: no such credential")
	}
	return ca.issue(&x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: "outrider-" + c.Serial[:8]}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}, ExtraExtensions: []pkix.Extension{{Id: oidCredential, Value: value}},
		NotBefore: validFrom, NotAfter: validUntil,
	}, key)
}

// CredentialOf extracts the credential from a verified client certificate.
func CredentialOf(cert *x509.Certificate) (Credential, error) {
	v, ok := parseCredential(cert)
	if !ok {
		return Credential{}, ErrRefused
	}
	return Credential{Serial: hex.EncodeToString(cert.SerialNumber.Bytes()), User: board.PersonID(v.User), Secret: [32]byte(v.Secret)}, nil
}

// HostOf returns the host name or forwarded address for which a verified client certificate was issued.
// It returns "" if the client was given one of the node's own addresses, and for a certificate of release 4
// or earlier.
func HostOf(cert *x509.Certificate) string {
	v, _ := parseCredential(cert)
	return v.Host
}

func parseCredential(cert *x509.Certificate) (v credentialDER, ok bool) {
	for _, x := range cert.Extensions {
		if x.Id.Equal(oidCredential) || x.Id.Equal(oidLegacyCredential) {
			rest, err := asn1.Unmarshal(x.Value, &v)
			return v, err == nil && len(rest) == 0 && len(v.Secret) == 32
		}
	}
	return v, false
}

// TLSConfig returns a server configuration that requires a client certificate from this CA.
func (ca *CA) TLSConfig(hosts []string, tls12 bool) (*tls.Config, error) {
	if _, err := ca.serverCertificate(hosts, tls12); err != nil { // do it now: generating keys takes seconds on a small board
		return nil, err
	}
	own, _ := net.InterfaceAddrs() // on error, each certificate names all hosts
	pool := x509.NewCertPool()
	pool.AddCert(ca.cert)
	c := &tls.Config{
		GetCertificate: ca.certificateFor(hosts, own, tls12), ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: pool, MinVersion: tls.VersionTLS13,
		SessionTicketsDisabled: true, // every connection presents its certificate, so a withdrawal takes effect at once
		NextProtos:             nil,
	}
	if tls12 {
		c.MinVersion = tls.VersionTLS12
		c.CipherSuites = []uint16{
			tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
			tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA, tls.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA,
			// ATAK offers no ECDHE for file transfers. These suites are the last choice, and use a
			// key that exists only in this process's memory.
			tls.TLS_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_RSA_WITH_AES_256_GCM_SHA384,
		}
	}
	return c, nil
}

// Password is the key store password that TAK tools expect. It is public and protects nothing.
const Password = "atakatak"

// KeyStores returns the two PKCS#12 files of a connection package, in the legacy format that every
// client reads.
func (ca *CA) KeyStores(c Credential) (trust, client []byte, err error) {
	cert, key, err := ca.client(c)
	if err != nil {
		return nil, nil, err
	}
	if trust, err = ca.trustStore(); err == nil {
		client, err = pkcs12.LegacyDES.Encode(key, cert, []*x509.Certificate{ca.cert}, Password)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("atak: make key store: %v", err)
	}
	return trust, client, nil
}

func (ca *CA) trustStore() ([]byte, error) {
	return pkcs12.LegacyDES.EncodeTrustStore([]*x509.Certificate{ca.cert}, Password)
}
