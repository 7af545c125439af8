package pki

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"outrider/field-tests/tier"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type dialled struct {
	net.Conn
	ip   string
	port int // the client's
}

func (d dialled) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 99), Port: d.port}
}

func (d dialled) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(d.ip)} }

func TestServerCertificateOutlastsRestartsWithinApplesLimit(t *testing.T) {
	const wifi = "192.0.2.1"
	dir, first := t.TempDir(), time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	now := first
	start := func(addrs ...string) (shown func() *x509.Certificate) {
		ca := must(OpenCA(dir))
		ca.SetClock(func() time.Time { return now })
		var own []net.Addr
		for _, a := range addrs {
			own = append(own, &net.IPNet{IP: net.ParseIP(a)})
		}
		get := ca.certificateFor(append(addrs, "node.example"), own, false)
		return func() *x509.Certificate { return must(get(&tls.ClientHelloInfo{Conn: dialled{ip: wifi}})).Leaf }
	}
	running := start(wifi)
	original := running()
	for _, now = range []time.Time{first.Add(365 * day), first.Add(-7 * day), time.Unix(0, 0)} {
		if !start("198.51.100.7", wifi)().Equal(original) || !start()().Equal(original) {
			t.Errorf("another certificate after a restart at %v", now)
		}
	}
	roots := x509.NewCertPool()
	roots.AddCert(must(OpenCA(dir)).cert)
	check := func(cert *x509.Certificate) {
		for name, clients := range map[string]time.Time{wifi: now.Add(-55 * day), "node.example": now.Add(365 * day)} {
			if _, err := cert.Verify(x509.VerifyOptions{Roots: roots, DNSName: name, CurrentTime: clients}); err != nil || cert.NotAfter.Sub(cert.NotBefore) >= 825*day {
				t.Fatalf("at %v, valid from %v to %v: %v", now, cert.NotBefore, cert.NotAfter, err)
			}
		}
	}
	for now = first.AddDate(-2, 0, 0); now.Year() < 2036; now = now.Add(23 * day) {
		check(running())
	}
	if err := os.Truncate(filepath.Join(dir, serverKeyFile), 100); err != nil {
		t.Fatal(err)
	}
	check(start()())
}

func TestTheStoredKeyDecryptsNoRecording(t *testing.T) {
	dir := t.TempDir()
	conf := must(must(OpenCA(dir)).TLSConfig([]string{"node.example"}, true))
	conf.ClientAuth = tls.NoClientCert
	stored, _ := parseServerKey(must(os.ReadFile(filepath.Join(dir, serverKeyFile))))
	for suite, want := range map[uint16]bool{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: true, tls.TLS_RSA_WITH_AES_128_GCM_SHA256: false} {
		a, b := net.Pipe()
		go func() { _ = tls.Server(a, conf).Handshake(); a.Close() }()
		c := tls.Client(b, &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{suite}})
		if err := c.Handshake(); err != nil || stored.PublicKey.Equal(c.ConnectionState().PeerCertificates[0].PublicKey) != want {
			t.Errorf("%s: want the stored key: %v; %v", tls.CipherSuiteName(suite), want, err)
		}
		b.Close()
	}
}

func TestCertificatesOfEarlierReleasesAreRead(t *testing.T) {
	ca, cred := open(t), must(NewCredential("id-alpha"))
	template := must(ca.Sign(cred, ca.key.Public()))
	template.ExtraExtensions = []pkix.Extension{{Id: asn1.ObjectIdentifier{2, 25, 1947213885}, Value: must(asn1.Marshal(credentialDER{User: "id-alpha", Secret: cred.Secret[:]}))}}
	if got, err := CredentialOf(must(ca.issue(template, ca.key.Public()))); err != nil || got != cred {
		t.Errorf("another credential, or %v", err)
	}
}

// pytak reads key stores with this library. Debian 12 has version 38, which limits an OID's arcs to 28 bits.
func TestDebiansPythonReadsTheKeyStore(t *testing.T) {
	tier.Needs(t, "python3")
	for _, arc := range oidCredential {
		if arc >= 1<<28 {
			t.Errorf("arc %d is too large", arc)
		}
	}
	_, store, err := open(t).KeyStores(must(NewCredential("id-alpha")))
	if err != nil {
		t.Fatal(err)
	}
	python := exec.CommandContext(t.Context(), "/usr/bin/python3", "-c", `import sys
from cryptography.hazmat.primitives.serialization import pkcs12
key, cert, chain = pkcs12.load_key_and_certificates(sys.stdin.buffer.read(), b"atakatak")
print([e.oid.dotted_string for c in [cert] + chain for e in c.extensions])`)
	python.Stdin = bytes.NewReader(store)
	if out, err := python.CombinedOutput(); err != nil || !bytes.Contains(out, []byte(oidCredential.String())) {
		t.Errorf("%v (make setup installs python3-cryptography): %s", err, out)
	}
}

func FuzzServerKey(f *testing.F) {
	f.Add([]byte("-----BEGIN RSA PRIVATE KEY-----\nEpoch: 2026-01-30\n\nMAMCAQA=\n-----END RSA PRIVATE KEY-----\n"))
	f.Fuzz(func(t *testing.T, file []byte) {
		if key, _ := parseServerKey(file); key != nil && key.Validate() != nil {
			t.Error("a key that cannot sign")
		}
	})
}
