package pki

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"outrider/field-tests/tier"
)

const hotspot = "10.42.7.1"

func interfaces(addrs ...string) (own []net.Addr) {
	for _, a := range addrs {
		own = append(own, &net.IPNet{IP: net.ParseIP(a)})
	}
	return own
}

func verify(leaf, anchor *x509.Certificate, host string) error {
	roots := x509.NewCertPool()
	roots.AddCert(anchor)
	_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: host})
	return err
}

func TestAClientsCACertifiesOnlyItsNode(t *testing.T) {
	tier.Needs(t, "openssl")
	for _, dialled := range []string{hotspot, "node.example", "alias.example", "203.0.113.9"} {
		t.Run(dialled, func(t *testing.T) { wantOnlyItsNode(t, dialled) })
	}
}

func wantOnlyItsNode(t *testing.T, dialled string) {
	ca, dir := open(t), t.TempDir()
	given := must(ca.constrainedFor(dialled, []string{hotspot, "node.example"}, interfaces(hotspot, "fd00::7")))
	if given.ID() != ca.ID() {
		t.Errorf("ID = %s, want %s", given.ID(), ca.ID())
	}
	save := func(name string, cert *x509.Certificate) string {
		path := filepath.Join(dir, name)
		must(0, os.WriteFile(path, pemFile(name, "CERTIFICATE", cert.Raw).Data, 0o600))
		return path
	}
	anyAddress := dialled != hotspot
	for host, want := range map[string]bool{
		dialled: true, hotspot: true, "fd00::7": true, "node.example": true,
		"10.42.8.1": anyAddress, "fd00::8": anyAddress, "outrider-abcdef.local": false, "hq.example": false,
	} {
		leaf := must(ca.ServerCertificate([]string{host})).Leaf
		if err := verify(leaf, given.cert, host); (err == nil) != want {
			t.Errorf("Go at %s: got %v, want trusted = %t", host, err, want)
		}
		out, err := exec.CommandContext(t.Context(), "openssl", "verify",
			"-CAfile", save("given", given.cert), "-untrusted", save("chain", ca.cert), save("leaf", leaf)).CombinedOutput()
		if (err == nil) != want {
			t.Errorf("OpenSSL at %s: got %s, want trusted = %t", host, out, want)
		}
	}
}

func TestClientsStayConnectedWhenOtherAddressesChange(t *testing.T) {
	dir := t.TempDir()
	shown := func(hosts []string, own []net.Addr, at, name string) *x509.Certificate {
		get := must(OpenCA(dir)).certificateFor(hosts, own, false)
		return must(get(&tls.ClientHelloInfo{Conn: dialled{ip: at}, ServerName: name})).Leaf
	}
	hosts, own := []string{"127.0.0.1", hotspot, "192.0.2.5"}, interfaces("127.0.0.1", hotspot, "192.0.2.5")
	before := shown(hosts, own, hotspot, "")
	direct := must(must(OpenCA(dir)).constrainedFor(hotspot, hosts, own))
	byName := must(must(OpenCA(dir)).constrainedFor("node.example", hosts, own))

	hosts, own = []string{"127.0.0.1", hotspot, "node.example", "203.0.113.9"}, interfaces("127.0.0.1", hotspot, "192.0.2.6")
	after := shown(hosts, own, hotspot, "")
	if err := verify(after, direct.cert, hotspot); err != nil || !after.Equal(before) {
		t.Errorf("at the hotspot: got %v and the same certificate = %t, want no error and true", err, after.Equal(before))
	}
	if err := verify(shown(hosts, own, "192.0.2.6", "node.example"), byName.cert, "node.example"); err != nil {
		t.Errorf("by name at a new address: got %v, want no error", err)
	}
	if err := verify(shown(hosts, own, "192.0.2.6", ""), byName.cert, ""); err != nil {
		t.Errorf("at a new address without a server name: got %v, want no error", err)
	}
	if err := verify(shown(hosts, own, "192.0.2.6", "alias.example"), direct.cert, ""); err != nil {
		t.Errorf("by an unknown name at an address that the CA excludes: got %v, want no error", err)
	}
}

func TestOnlyARefusalChangesWhetherTheAddressIsNamed(t *testing.T) {
	ca := open(t)
	get := ca.certificateFor([]string{"localhost"}, nil, false)
	connect := func(port int, want bool) net.Conn {
		t.Helper()
		conn := dialled{ip: hotspot, port: port}
		if got := must(get(&tls.ClientHelloInfo{Conn: conn})).Leaf.VerifyHostname(hotspot) == nil; got != want {
			t.Fatalf("connection %d: address named = %t, want %t", port, got, want)
		}
		return conn
	}
	alert := &net.OpError{Op: "remote error"}
	ca.HandshakeFailed(connect(1, true), &net.OpError{Op: "read"})
	first, parallel := connect(2, true), connect(3, true)
	ca.HandshakeFailed(first, alert)
	ca.HandshakeFailed(parallel, alert)
	ca.HandshakeFailed(connect(4, false), nil)
	ca.HandshakeFailed(connect(5, false), alert)
	connect(6, true)
}

// Names that are accepted from the file must fit into a CA certificate, or no package could be made.
func FuzzServerNames(f *testing.F) {
	for _, seed := range []string{"", "localhost\n127.0.0.1\n::1\n", "node.example ::ffff:10.0.0.1", "a..b", "\x00\x00", "fe80::1%eth0", "bücher.example"} {
		f.Add([]byte(seed))
	}
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	f.Fuzz(func(t *testing.T, file []byte) {
		names, valid := parseNames(file)
		if !valid {
			return
		}
		template := &x509.Certificate{IsCA: true, BasicConstraintsValid: true}
		permit(template, names)
		cert := must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))))
		if got := len(cert.PermittedDNSDomains) + len(cert.PermittedIPRanges); got != len(names) {
			t.Errorf("got %d constraints, want one for each of %q", got, names)
		}
	})
}
