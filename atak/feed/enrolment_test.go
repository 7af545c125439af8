package feed

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestEnrolmentChecksTheNameOfAPubliclyTrustedCertificate(t *testing.T) {
	ca, public, unknown := certificate(x509.ExtKeyUsageAny, nil), certificate(x509.ExtKeyUsageAny, nil), certificate(x509.ExtKeyUsageAny, nil)
	publicRoots = x509.NewCertPool()
	publicRoots.AddCert(public.Leaf)
	t.Cleanup(func() { publicRoots = nil })
	named := func(issuer tls.Certificate, name string) tls.Certificate {
		cert := certificate(x509.ExtKeyUsageServerAuth, &issuer)
		cert.Leaf.DNSNames = []string{name}
		der := must(x509.CreateCertificate(rand.Reader, cert.Leaf, issuer.Leaf, cert.Leaf.PublicKey, issuer.PrivateKey))
		return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: cert.PrivateKey}
	}
	streamPin := pinOf(certificate(x509.ExtKeyUsageServerAuth, &ca).Leaf)
	for name, c := range map[string]struct {
		shown           tls.Certificate
		host, pin, want string
	}{
		"its name":            {named(public, "localhost"), "localhost", "", "<nil>"},
		"beside a pin":        {named(public, "localhost"), "localhost", streamPin, "without --pin"},
		"another name":        {named(public, "other.test"), "localhost", "", "valid for other.test"},
		"by address":          {named(public, "localhost"), "127.0.0.1", "", "give the server's host name"},
		"unknown CA":          {named(unknown, "localhost"), "localhost", "", "unknown authority"},
		"own CA, any name":    {named(ca, "other.test"), "localhost", "", "<nil>"},
		"own CA, another key": {named(ca, "localhost"), "localhost", streamPin, "not the pinned one"},
	} {
		s := Setup{Address: c.host, Pin: c.pin, EnrollPort: enrolmentPort(t, ca, c.shown), Login: "unit", LoginPassword: "right"}
		f := &Feed{Spec: must(Parse(s.entry())), Pins: t.TempDir()}
		must(0, os.WriteFile(f.pinFile(), []byte(streamPin), 0o600)) // as after an earlier connection
		if _, err := f.enrol(t.Context(), s, []*x509.Certificate{ca.Leaf}); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
