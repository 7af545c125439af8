package pageca

import (
	"crypto/x509"
	"testing"
	"time"
)

// A phone that moves between nodes has both CAs installed.
func TestWithTwoCAsANameStillHasOneNode(t *testing.T) {
	phone, now := x509.NewCertPool(), caNotBefore.Add(time.Hour)
	var nodes []*CA
	for i, name := range []string{"alpha", "bravo"} {
		ca, err := NewOwn([32]byte{byte(i)}, name, Scope{Names: []string{name + ".local"}})
		if err != nil {
			t.Fatal(err)
		}
		phone.AddCert(ca.cert)
		nodes = append(nodes, ca)
	}
	for i, ca := range nodes {
		cert, err := ca.issue(ca.key.PrivateKey, Names{Hosts: []string{"alpha.local"}}, now)
		if err == nil {
			_, err = cert.Leaf.Verify(x509.VerifyOptions{Roots: phone, DNSName: "alpha.local", CurrentTime: now})
		}
		if (err == nil) != (i == 0) {
			t.Errorf("%s as alpha.local: %v", ca.Name(), err)
		}
	}
}
