package feed

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	pkcs12 "software.sslmate.com/src/go-pkcs12"

	"outrider/atak/relay"
	"outrider/atak/stream"
)

func TestAnotherClientOfTheServerIsNoServer(t *testing.T) {
	ca, dir := certificate(x509.ExtKeyUsageAny, nil), t.TempDir()
	own, real, phone := certificate(x509.ExtKeyUsageAny, &ca), certificate(x509.ExtKeyUsageAny, &ca), certificate(x509.ExtKeyUsageAny, &ca)
	must(0, os.WriteFile(filepath.Join(dir, "own.p12"), must(pkcs12.LegacyDES.Encode(own.PrivateKey, own.Leaf, nil, "atakatak")), 0o600))
	must(0, os.WriteFile(filepath.Join(dir, "ca.p12"), must(pkcs12.LegacyDES.EncodeTrustStore([]*x509.Certificate{ca.Leaf}, "atakatak")), 0o600))
	var shown atomic.Pointer[tls.Certificate]
	l := must(stream.Listen("127.0.0.1:0"))
	conf := &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return shown.Load(), nil }}
	running(t, func(ctx context.Context) { _ = new(relay.Relay).Serve(ctx, tls.NewListener(l, conf)) })
	var f *Feed
	dial := func(cert tls.Certificate, more string) error {
		shown.Store(&cert)
		f, _ = new(room).feed(t, "server://"+l.Addr().String()+"?cert=own.p12&trust=ca.p12"+more) // as after a restart
		f.Dir = dir
		conn, err := f.dial(t.Context())
		if err == nil {
			conn.Close()
		}
		return err
	}

	if err := dial(phone, "&pin="+pinOf(real.Leaf)); !errors.Is(err, errOtherKey) {
		t.Errorf("the first connection, with a pin given: %v", err)
	}
	if dial(tls.Certificate{Certificate: phone.Certificate, PrivateKey: own.PrivateKey}, "") == nil {
		t.Error("a certificate without its key is accepted")
	}
	must(0, dial(real, ""))
	if err := dial(phone, ""); !errors.Is(err, errOtherKey) {
		t.Errorf("after the first connection: %v", err)
	}
	must(0, dial(real, ""))
	renewed := certificate(x509.ExtKeyUsageServerAuth, &ca)
	must(0, dial(renewed, ""))
	if err := dial(renewed, "&pin="+pinOf(real.Leaf)); !errors.Is(err, errOtherKey) {
		t.Errorf("another server, with a pin given: %v", err)
	}
	must(0, dial(phone, "&pin="+pinOf(phone.Leaf)))
	must(0, os.WriteFile(f.pinFile(), nil, 0o600))
	if dial(phone, "") == nil {
		t.Error("a corrupt pin accepts any server")
	}
	if _, err := Parse("server://hq:8089?name=a&group=G&cert=c&trust=t&pin=abc"); err == nil {
		t.Error("a short pin is accepted")
	}
}

// A confirmedNode is a fastNode whose time is not provisional.
type confirmedNode struct{ fastNode }

func (n confirmedNode) CertificateTime() time.Time { return n.Now() }

func TestAServersCertificateExpiresByTheConfirmedTime(t *testing.T) {
	ca := certificate(x509.ExtKeyUsageAny, nil)
	state := tls.ConnectionState{PeerCertificates: []*x509.Certificate{certificate(x509.ExtKeyUsageServerAuth, &ca).Leaf}}
	for name, c := range map[string]struct {
		feed  *Feed
		valid bool
	}{
		"provisional": {&Feed{Node: fastNode{}}, true},
		"confirmed":   {&Feed{Node: confirmedNode{}}, false},
		"setup":       {&Feed{setupTime: fastNode{}.Now}, false},
	} {
		err := c.feed.serverTLS(tls.Certificate{}, []*x509.Certificate{ca.Leaf}, "").VerifyConnection(state)
		if (err == nil) != c.valid {
			t.Errorf("%s: error = %v, want valid = %v", name, err, c.valid)
		}
	}
}
