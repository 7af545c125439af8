package atak

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"outrider/atak/cot"
	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
)

// withOwnCA starts the bridge again with a new CA, and returns that CA's directory.
func (n *node) withOwnCA() string {
	n.t.Helper()
	dir := n.t.TempDir()
	ca, err := OpenCA(dir)
	if err != nil {
		n.t.Fatal(err)
	}
	n.stop()
	n.ca, n.cfg.CA = ca, ca
	n.start()
	return dir
}

// release4CA writes the CA in dir as release 4 gave it out for a host name while the node had another address.
func release4CA(t *testing.T, dir string) (path string) {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key"))
	if err != nil {
		t.Fatal(err)
	}
	ca := pair.Leaf
	ca.PermittedDNSDomains = []string{"localhost", "node.example"}
	ca.PermittedIPRanges = []*net.IPNet{{IP: net.IP{192, 0, 2, 1}, Mask: net.CIDRMask(32, 32)}}
	der, err := x509.CreateCertificate(rand.Reader, ca, ca, ca.PublicKey, pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	path = filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Like ATAK, the client verifies the chain with OpenSSL, sends no server name, and tries again.
func TestAPackageOfRelease4SurvivesANewAddress(t *testing.T) {
	tier.Needs(t, "openssl")
	n := world(t, "alpha")[0]
	n.cfg.Hosts = []string{"localhost"}
	ca := release4CA(t, n.withOwnCA())
	events, files := n.srv.Addrs()
	for _, addr := range []net.Addr{events, files} {
		accepts := func() (bool, error) {
			out, _ := exec.CommandContext(t.Context(), "openssl", "s_client", "-connect", addr.String(), "-noservername", "-verify_return_error", "-CAfile", ca).CombinedOutput()
			return bytes.Contains(out, []byte("Verify return code: 0")), fmt.Errorf("%s", out)
		}
		if ok, _ := accepts(); ok {
			t.Fatalf("%v: the CA accepts the first certificate, want it to exclude the address", addr)
		}
		wait.Within(t, patience, "a certificate that the CA permits", accepts)
		if ok, out := accepts(); !ok {
			t.Errorf("%v: got %v at the next connection, want the accepted certificate again", addr, out)
		}
	}
	cert, _ := n.enrol()
	wait.NoError(t, "a certificate for a client that checks the address", func() error {
		conn, err := tls.Dial("tcp", events.String(), n.tls(cert))
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

func TestAFirstOfferNamesTheHostOfThePackage(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "node.example", "203.0.113.9"} {
		t.Run(host, func(t *testing.T) {
			n := world(t, "alpha", "bravo")
			n[1].withOwnCA()
			ca, err := n[1].ca.ConstrainedFor(host, n[1].cfg.Hosts)
			if err != nil {
				t.Fatal(err)
			}
			n[1].ca = ca
			a, b := n[0].device("ANDROID-aa", "alpha"), n[1].device("ANDROID-bb", "bravo")
			data, _ := zipped(t, "x")
			a.offerTo(data, cot.E("dest", "callsign", "bravo"))
			_, files := n[1].srv.Addrs()
			want := fmt.Sprintf("https://%s:%d/", host, files.(*net.TCPAddr).Port)
			if got := new(b.waitType("b-f-t-r")).Find("fileshare").Attr("senderUrl"); !strings.HasPrefix(got, want) {
				t.Errorf("got URL %s, want it below %s", got, want)
			}
		})
	}
}
