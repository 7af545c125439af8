package page

import (
	"crypto/tls"
	"crypto/x509"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func TestANewCACoversOnlyItsNodesAddresses(t *testing.T) {
	n := newNode(t)
	p := n.page(outside)
	keeper, _, _, _, err := p.cas.state()
	if err != nil {
		t.Fatal(err)
	}
	if trusted(t, p, first, keeper.CA()) {
		t.Error("a CA from before the node had an address certifies it, want a refusal")
	}
	installed := own(t, p)
	// The node is captured, and takes the addresses of others.
	for host, want := range map[string]bool{"192.168.7.2": false, "10.42.0.1": false, "fd00::7": false, pageHost: true} {
		if got := trustedAt(t, p, first, host, installed); got != want {
			t.Errorf("a phone trusts the node at %s: %t, want %t", host, got, want)
		}
	}
	renewed := own(t, p)
	p = n.page(outside)
	if got, want := own(t, p).Fingerprint(), renewed.Fingerprint(); got != want {
		t.Errorf("fingerprint after a restart = %s, want %s", got, want)
	}
	for path, want := range map[string]string{"/": `href="first/"`, "/first/": keeper.CA().Thumbprint(), "/first/outrider-ca.pem": string(keeper.CA().PEM())} {
		w := httptest.NewRecorder()
		p.install(w, httptest.NewRequest("GET", path, nil))
		if got := w.Body.String(); !strings.Contains(got, want) {
			t.Errorf("%s = %s, want it to contain %s", path, got, want)
		}
	}
	if before, now := trusted(t, p, first, installed), trustedAt(t, p, first, "10.42.0.1", renewed); !before || !now {
		t.Errorf("the first certificate works at the first address: %t, the new one at a new address: %t; want both", before, now)
	}
}

// The hotspot may be down at the last moment before a power cut.
func TestTheLockedPageHasACertificateForAnAddressThatIsDown(t *testing.T) {
	const hotspot, link = "10.89.76.1", "10.77.31.4"
	p := newNode(t).page(outside)
	trustedAt(t, p, first, hotspot, own(t, p))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(own(t, p).PEM())
	trustedAt(t, p, first, link, own(t, p))
	certs, _, err := p.Certificates()
	if err != nil {
		t.Fatal(err)
	}
	serves := func(c tls.Certificate) bool {
		_, err := c.Leaf.Verify(x509.VerifyOptions{DNSName: hotspot, Roots: roots, CurrentTime: p.d.Now()})
		return err == nil
	}
	if !slices.ContainsFunc(certs, serves) {
		t.Errorf("none of %d certificates is valid for a phone on the hotspot", len(certs))
	}
}

func TestACAOfRelease3StaysAsItIs(t *testing.T) {
	n := newNode(t)
	if err := n.page(outside).cas.save(record{Seed: make([]byte, 32)}); err != nil {
		t.Fatal(err)
	}
	p := n.page(outside)
	installed := own(t, p)
	if !trustedAt(t, p, first, "10.42.0.1", installed) {
		t.Error("a new address is refused, want it trusted")
	}
	if got, want := own(t, p).Fingerprint(), installed.Fingerprint(); got != want {
		t.Errorf("fingerprint = %s, want %s", got, want)
	}
}
