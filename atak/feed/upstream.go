package feed

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	pkcs12 "software.sslmate.com/src/go-pkcs12"

	"outrider/atak/cot"
	"outrider/atak/internal/uplink"
	"outrider/atak/stream"
	"outrider/mesh/egress"
)

const dialTime = 20 * time.Second

// upstream runs the feed as a client of another TAK server. The feed's outlet imports and
// exports the events. Exports wait in memory while the server is unreachable.
func (f *Feed) upstream(ctx context.Context) {
	o := f.newOutlet()
	o.open(func(w Word) {
		if j, ok := o.prepareExport(w); ok {
			o.export(j, false)
		}
	})
	var workers sync.WaitGroup
	defer o.group.Close()
	defer workers.Wait()
	o.emergencies = o.newEmergencies()
	f.running.Store(o.emergencies)
	defer f.running.Store(nil)
	if g := o.newGateway(); g != nil {
		f.people.Store(g)
		workers.Go(func() { g.Run(ctx) })
	}
	workers.Go(func() { o.emergencies.Run(ctx) })
	workers.Go(func() { o.run(ctx) })
	workers.Go(func() { // keeps the gateway user's session open, or no events would arrive
		follow(ctx, o.group, func() error {
			_, _, err := o.group.Look(ctx)
			o.emergencies.Wake()
			return err
		})
	})
	name := f.serverName()
	var conn *uplink.Conn
	f.persist(ctx, func(ctx context.Context) error {
		conn = o.newConn(ctx, name, conn)
		if g := o.people.Load(); g != nil {
			defer g.Disconnected()
		}
		defer o.emergencies.Disconnected()
		return conn.Run()
	})
}

// newConn prepares the feed's next connection to the server.
func (o *outlet) newConn(ctx context.Context, name string, previous *uplink.Conn) *uplink.Conn {
	up := func(*uplink.Conn) {}
	if g := o.people.Load(); g != nil {
		up = g.Connected
	}
	return uplink.New(ctx, uplink.Config{
		Dial: o.dial, Hello: uplink.Hello(ourUID+".feed."+name, "Outrider-"+name), Previous: previous, Up: up, Serve: o.serve,
		ClockAhead: func() time.Duration { return time.Until(o.now()).Round(time.Second) },
		Hear:       func(e cot.Event, size int) { o.fromServer(ctx, job{Event: e, size: size}) },
		Drop:       func(kind stream.Kind, reason stream.Reason) { o.Losses.Add(kind, reason, 1) },
	})
}

// serverName returns the pseudonym under which the feed announces itself. It differs between nodes.
// If the Node has a method ID, it outlasts a restart, because OpenTAKServer keeps a record of each name.
func (f *Feed) serverName() string {
	id := rand.Text()
	if node, ok := f.Node.(interface{ ID() string }); ok {
		id = node.ID()
	}
	return fmt.Sprintf("%08x", uint32(digestOf(id, f.Name)))
}

// serve exports events over a connection that the server has accepted, until ctx ends with it.
func (o *outlet) serve(ctx context.Context, conn *uplink.Conn) {
	var workers sync.WaitGroup
	defer workers.Wait()
	o.emergencies.Connected(conn)
	workers.Go(func() { o.reportFaults(ctx, o.group) })
	workers.Go(func() {
		o.repeatAlerts(ctx, func(alerts []job) {
			for _, j := range alerts {
				o.export(j, true)
			}
		})
	})
	o.out.runPaced(ctx, conn.Backlog, func(j job) {
		if ctx.Err() == nil && !o.mayExport(context.WithoutCancel(ctx), j) {
			return
		}
		if ctx.Err() != nil || !conn.Write(withoutDevice(j.Event)) {
			o.queue(j) // for the next connection
		}
	})
}

// withoutDevice removes the element by which taky takes a position for the connection's own. It would
// then send that user's direct messages to the feed.
func withoutDevice(e cot.Event) cot.Event {
	e.Detail = slices.DeleteFunc(slices.Clone(e.Detail), func(d cot.Element) bool { return d.Name == "takv" })
	return e
}

func (f *Feed) dial(ctx context.Context) (net.Conn, error) {
	return f.dialAt(ctx, net.Dialer{}, f.Remote)
}

// dialAt connects to one of the server's ports.
func (f *Feed) dialAt(ctx context.Context, dialer net.Dialer, address string) (net.Conn, error) {
	dialer.Timeout = dialTime
	plain := egress.Dialer(dialer)
	if f.Way == PlainServer {
		return plain.DialContext(ctx, "tcp", address)
	}
	pin, err := f.pin()
	if err != nil {
		return nil, err
	}
	conf, err := f.clientTLS(pin)
	if err != nil {
		return nil, err
	}
	conn, err := (&tls.Dialer{NetDialer: plain, Config: conf}).DialContext(ctx, "tcp", address)
	if err != nil || pin != "" {
		return conn, err
	}
	// Only the finished handshake proves that the server has the key of its certificate.
	if err := f.keepPin(pinOf(conn.(*tls.Conn).ConnectionState().PeerCertificates[0])); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// credentials reads the certificate files on each call, so that they can be renewed while the node runs.
func (f *Feed) credentials() (own, trust []byte, password string, failed error) {
	if c := f.Connection; c != nil {
		return c.Cert, c.Trust, "", nil
	}
	read := func(path string) []byte {
		if !filepath.IsAbs(path) {
			path = filepath.Join(f.Dir, path)
		}
		b, err := os.ReadFile(path)
		failed = errors.Join(failed, err)
		return b
	}
	own = read(f.Cert)
	trust = read(f.Trust)
	password = usualPassword
	if f.PasswordFile != "" {
		password = strings.TrimRight(string(read(f.PasswordFile)), "\r\n")
	}
	return own, trust, password, failed
}

func (f *Feed) clientTLS(pin string) (*tls.Config, error) {
	own, trust, password, err := f.credentials()
	if err != nil {
		return nil, err
	}
	cert, err := keyPair(own, password)
	if err != nil {
		return nil, fmt.Errorf("%s holds no certificate with its key: %w", f.Cert, err)
	}
	roots, err := trustedCertificates(trust, password)
	if err != nil {
		return nil, fmt.Errorf("%s holds no certificates: %w", f.Trust, err)
	}
	return f.serverTLS(cert, roots, pin), nil
}

// serverTLS returns the configuration that verifies the server, and presents cert.
func (f *Feed) serverTLS(cert tls.Certificate, trusted []*x509.Certificate, pin string) *tls.Config {
	roots := x509.NewCertPool()
	for _, c := range trusted {
		roots.AddCert(c)
	}
	return &tls.Config{
		MinVersion:           tls.VersionTLS12,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil },
		// OpenTAKServer decodes each record as UTF-8, and fails if one ends within a character.
		DynamicRecordSizingDisabled: true,
		// A TAK server's certificate seldom names the address at which the server is reached.
		// So, as in ATAK, the chain is verified and the name is not. The same CA also signs the
		// server's clients, so the pin (the hash of the server's public key) keeps a client
		// from posing as the server.
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			between := x509.NewCertPool()
			for _, c := range s.PeerCertificates[1:] {
				between.AddCert(c)
			}
			if _, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, CurrentTime: f.certificateTime()}); err != nil {
				return err
			}
			if shown := pinOf(s.PeerCertificates[0]); pin != "" && shown != pin && (f.Pin != "" || !onlyForServers(s.PeerCertificates[0])) {
				if f.Connection != nil {
					return fmt.Errorf("%w; if its admin confirms the new key, connect again with --pin %s", errOtherKey, shown)
				}
				return fmt.Errorf("%w; if its admin confirms the new key, set pin=%s on the feed", errOtherKey, shown)
			}
			return nil
		},
	}
}

func isPEM(b []byte) bool { return bytes.Contains(b, []byte("-----BEGIN ")) }

func keyPair(b []byte, password string) (tls.Certificate, error) {
	if isPEM(b) {
		return tls.X509KeyPair(b, b)
	}
	key, leaf, chain, err := pkcs12.DecodeChain(b, password)
	if err != nil {
		return tls.Certificate{}, err
	}
	cert := tls.Certificate{PrivateKey: key, Certificate: [][]byte{leaf.Raw}}
	for _, c := range chain {
		cert.Certificate = append(cert.Certificate, c.Raw)
	}
	return cert, nil
}
