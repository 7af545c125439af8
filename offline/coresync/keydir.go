package coresync

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/nats-io/nkeys"

	"outrider/store/keep"
)

// certYears is how long certificates of a core are valid.
const certYears = 10

// A keyDir is a directory that holds a core's keys and certificates. Its methods take file
// names relative to it.
type keyDir struct{ dir string }

func (d keyDir) path(name string) string { return filepath.Join(d.dir, name) }

// write replaces a file atomically.
func (d keyDir) write(name string, data []byte, mode fs.FileMode) error {
	if err := keep.ReplaceMode(d.path(name), data, mode); err != nil {
		return fmt.Errorf("coresync: %w", err)
	}
	return nil
}

// mkdir durably creates a directory below d, with its parents.
func (d keyDir) mkdir(name string) error {
	err := os.MkdirAll(d.path(name), 0o700)
	for ; err == nil && name != filepath.Dir(name); name = filepath.Dir(name) {
		err = keep.SyncDir(d.path(filepath.Dir(name)))
	}
	if err != nil {
		return fmt.Errorf("coresync: %w", err)
	}
	return nil
}

func newKey() (*ecdsa.PrivateKey, error) {
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("coresync: make a key: %v", err)
	}
	return k, nil
}

// certTemplate returns the template of a client and server certificate that is valid for hosts,
// which are DNS names or IP addresses.
func certTemplate(name string, hosts ...string) *x509.Certificate {
	serial, _ := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
	c := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: name},
		// Valid from long ago, for computers whose clock was never set.
		NotBefore: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Now().AddDate(certYears, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, h)
		}
	}
	return c
}

// makeCA creates a self-signed CA with the given common name, in the files ca+".crt" and ca+".key".
func (d keyDir) makeCA(ca, name string) error {
	key, err := newKey()
	if err != nil {
		return err
	}
	tmpl := certTemplate(name)
	tmpl.IsCA = true
	tmpl.BasicConstraintsValid = true
	tmpl.KeyUsage = x509.KeyUsageCertSign
	raw, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, &key.PublicKey, key)
	if err != nil {
		return fmt.Errorf("coresync: make the CA: %v", err)
	}
	return d.writePair(ca, raw, key)
}

// certify creates a key and a certificate, in file+".key" and file+".crt". The CA in ca+".crt"
// and ca+".key" signs the certificate.
func (d keyDir) certify(ca, file, name string, hosts ...string) error {
	cert, caKey, err := d.readCA(ca)
	if err != nil {
		return err
	}
	key, err := newKey()
	if err != nil {
		return err
	}
	raw, err := x509.CreateCertificate(rand.Reader, certTemplate(name, hosts...), cert, &key.PublicKey, caKey)
	if err != nil {
		return fmt.Errorf("coresync: make a certificate: %v", err)
	}
	return d.writePair(file, raw, key)
}

// makeBackup writes a spare key for a future server and returns its pin, the hash of its public
// key. Nodes accept that pin in advance, so that a server's key can be replaced.
func (d keyDir) makeBackup(file string) (pin string, err error) {
	key, err := newKey()
	if err != nil {
		return "", err
	}
	spki, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		return "", fmt.Errorf("coresync: make the backup key: %v", err)
	}
	return PinOf(&x509.Certificate{RawSubjectPublicKeyInfo: spki}), d.writeKey(file, key)
}

func (d keyDir) readCA(ca string) (*x509.Certificate, *ecdsa.PrivateKey, error) {
	cert, err := d.readCert(ca + ".crt")
	if err != nil {
		return nil, nil, err
	}
	file := d.path(ca + ".key")
	raw, err := os.ReadFile(file)
	if err != nil {
		return nil, nil, fmt.Errorf("coresync: %w", err)
	}
	block, _ := pem.Decode(raw)
	if block == nil {
		return nil, nil, fmt.Errorf("coresync: %s holds no key", file)
	}
	key, err := x509.ParseECPrivateKey(block.Bytes)
	if err != nil {
		return nil, nil, fmt.Errorf("coresync: %s: %v", file, err)
	}
	return cert, key, nil
}

func (d keyDir) readCert(name string) (*x509.Certificate, error) {
	raw, err := os.ReadFile(d.path(name))
	if err != nil {
		return nil, fmt.Errorf("coresync: %w", err)
	}
	block, _ := pem.Decode(raw)
	if block == nil {
		return nil, fmt.Errorf("coresync: %s holds no certificate", d.path(name))
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("coresync: %s: %v", d.path(name), err)
	}
	return cert, nil
}

func (d keyDir) writePair(file string, cert []byte, key *ecdsa.PrivateKey) error {
	if err := d.write(file+".crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o644); err != nil {
		return err
	}
	return d.writeKey(file+".key", key)
}

func (d keyDir) writeKey(name string, key *ecdsa.PrivateKey) error {
	raw, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return fmt.Errorf("coresync: encode a key: %v", err)
	}
	return d.write(name, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: raw}), 0o600)
}

// writeSeed creates a NATS user nkey, writes its private seed, and returns its public key.
func (d keyDir) writeSeed(name string) (public string, err error) {
	pair, err := nkeys.CreateUser()
	if err != nil {
		return "", fmt.Errorf("coresync: make an nkey: %v", err)
	}
	defer pair.Wipe()
	seed, err := pair.Seed()
	if err != nil {
		return "", fmt.Errorf("coresync: make an nkey: %v", err)
	}
	if public, err = pair.PublicKey(); err != nil {
		return "", fmt.Errorf("coresync: make an nkey: %v", err)
	}
	return public, d.write(name, append(seed, '\n'), 0o600)
}
