// Package enrol is the certificate enrolment listener for TAK clients: a client generates a key,
// presents a one-time password, and receives a certificate. Start with [Door.Invite].
//
// Guarantees:
//
//   - The port is open only while a password is valid.
//   - A password signs one key. The same key gets the same certificate again, for a
//     client whose answer was lost.
//   - Passwords and their invitations are kept in memory only.
//   - Only the public key is taken from a certificate request. The issuer sets all other
//     fields.
package enrol

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"outrider/atak/stream"
)

// Limits of a Door.
const (
	Life           = 15 * time.Minute // of a password
	usedLife       = 2 * time.Minute  // of a used password, so that the client can fetch its profile
	maxConns       = 32
	maxSourceConns = 8 // connections per source address
	maxRequest     = 16 << 10
	requestTimeout = 15 * time.Second // for a request and its answer
)

// ErrVoid means that a password is not valid. Invitation.Issue returns it if the invitation no
// longer holds.
var ErrVoid = errors.New("the one-time password is wrong, used or expired; get a new one in the web app")

// An Invitation allows one client to enrol.
type Invitation struct {
	For    string          // whom it is for; a newer invitation with the same value replaces this one if it is unused
	Server tls.Certificate // the certificate that the listener presents from now on
	// ServerFor, if not nil, replaces Server and chooses a certificate for each connection.
	ServerFor func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	// CA, if not nil, is what the client gets in place of Door.CA.
	CA *x509.Certificate
	// Issue creates and activates the client's certificate. It is not called again after it has
	// succeeded.
	Issue func(crypto.PublicKey) (*x509.Certificate, error)
	// Profile makes the data package that configures the client afterwards. It may be nil.
	Profile func() ([]byte, error)
}

// A Door is the enrolment listener. It listens on Addr only while an invitation is pending.
type Door struct {
	Addr   string
	CA     *x509.Certificate
	Losses *stream.Losses
	Log    *slog.Logger

	mu            sync.Mutex
	by            map[[32]byte]*pending // by the hash of the password
	certFor       func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	server        *http.Server // nil while the port is closed
	closeListener func() error
	at            net.Addr
	served        sync.WaitGroup
}

// A pending is an invitation whose password is still valid.
type pending struct {
	Invitation
	timer  *time.Timer       // ends the invitation
	issued *x509.Certificate // nil until the password has been used
}

// Invite opens the port, and returns an 80-bit password that is valid for Life.
func (d *Door) Invite(inv Invitation) (password string, at net.Addr, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.certFor = inv.ServerFor
	if server := inv.Server; d.certFor == nil {
		d.certFor = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &server, nil }
	}
	if err := d.open(); err != nil {
		return "", nil, err
	}
	maps.DeleteFunc(d.by, func(_ [32]byte, p *pending) bool {
		older := p.For == inv.For && p.issued == nil
		if older {
			p.timer.Stop()
		}
		return older
	})
	letters := strings.ToLower(rand.Text())
	password = letters[:4] + "-" + letters[4:8] + "-" + letters[8:12] + "-" + letters[12:16]
	key := keyOf(password)
	d.by[key] = &pending{Invitation: inv, timer: time.AfterFunc(Life, func() { d.end(key) })}
	return password, d.at, nil
}

// keyOf hashes a password, ignoring case, separators, and 0 and 1 typed for o and l.
func keyOf(password string) [32]byte {
	return sha256.Sum256([]byte(strings.NewReplacer("-", "", " ", "", "0", "o", "1", "l").Replace(strings.ToLower(password))))
}

func (d *Door) open() error {
	if d.server != nil {
		return nil
	}
	l, err := stream.Listen(d.Addr)
	if err != nil {
		return err
	}
	conf := &tls.Config{
		MinVersion: tls.VersionTLS12, // clients send no certificate here, and both versions encrypt the rest
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			d.mu.Lock()
			defer d.mu.Unlock()
			return d.certFor(hello)
		},
	}
	server := &http.Server{
		Handler: d.routes(), ReadTimeout: requestTimeout, WriteTimeout: requestTimeout, IdleTimeout: requestTimeout, MaxHeaderBytes: maxRequest,
		ErrorLog: slog.NewLogLogger(d.Log.Handler(), slog.LevelDebug),
	}
	d.server = server
	d.at = l.Addr()
	d.by = make(map[[32]byte]*pending)
	guarded := stream.Guard(l, maxConns, maxSourceConns, func() { d.Losses.Add(stream.Enrolment, stream.TooMany, 1) })
	d.closeListener = l.Close
	d.served.Go(func() { _ = server.Serve(tls.NewListener(guarded, conf)) }) // until it is closed
	return nil
}

// end removes an invitation, and closes the port if it was the last one.
func (d *Door) end(key [32]byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.by, key)
	if len(d.by) == 0 {
		d.shut()
	}
}

func (d *Door) shut() {
	if d.server != nil {
		_ = d.closeListener() // Serve may not have registered the listener yet
		d.server.Close()
	}
	for _, p := range d.by {
		p.timer.Stop()
	}
	d.server, d.by = nil, nil
}

// Close cancels all invitations and closes the port. Invite opens it again.
func (d *Door) Close() {
	d.mu.Lock()
	d.shut()
	d.mu.Unlock()
	d.served.Wait()
}

// knows reports whether a password is currently valid.
func (d *Door) knows(password string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.by[keyOf(password)] != nil
}

func (d *Door) profileOf(password string) func() ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if p := d.by[keyOf(password)]; p != nil && p.issued != nil {
		return p.Profile
	}
	return nil
}

// caOf returns the CA certificate for the client that has a password.
func (d *Door) caOf(password string) *x509.Certificate {
	d.mu.Lock()
	defer d.mu.Unlock()
	if p := d.by[keyOf(password)]; p != nil && p.CA != nil {
		return p.CA
	}
	return d.CA
}

// sign issues the certificate for a password. A repeated request for the same key gets the same
// certificate.
func (d *Door) sign(password string, req *x509.CertificateRequest) (*x509.Certificate, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.by[keyOf(password)]
	switch {
	case p == nil, p.issued != nil && !bytes.Equal(p.issued.RawSubjectPublicKeyInfo, req.RawSubjectPublicKeyInfo):
		return nil, ErrVoid
	case p.issued != nil:
		return p.issued, nil
	}
	cert, err := p.Issue(req.PublicKey)
	if err == nil {
		p.issued, p.Issue = cert, nil
		p.timer.Reset(usedLife)
	}
	return cert, err
}
