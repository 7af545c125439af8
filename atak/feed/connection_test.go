package feed

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	pkcs12 "software.sslmate.com/src/go-pkcs12"

	"outrider/atak/relay"
	"outrider/atak/stream"
)

// The files are from "openssl pkcs12 -export -nokeys -caname hq", with and without -legacy.
func TestTrustStoresOfOpenSSL(t *testing.T) {
	for _, name := range []string{"testdata/truststore-legacy.p12", "testdata/truststore-aes.p12"} {
		b := must(os.ReadFile(name))
		if list, err := trustedCertificates(b, usualPassword); len(list) != 1 || list[0].Subject.CommonName != "hq" {
			t.Errorf("%s: got %d certificates (%v), want that of hq", name, len(list), err)
		}
		if _, err := opensslTrustStore(b, "other"); !errors.Is(err, pkcs12.ErrIncorrectPassword) {
			t.Errorf("%s with another password: got %v, want %v", name, err, pkcs12.ErrIncorrectPassword)
		}
	}
}

func zipOf(files map[string][]byte) []byte {
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for name, content := range files {
		must(must(z.Create(name)).Write(content))
	}
	must(0, z.Close())
	return b.Bytes()
}

func preferencesFor(address string) []byte {
	return []byte(`<?xml version='1.0' encoding='ASCII' standalone='yes'?><preferences><preference version="1" name="cot_streams">
<entry key="connectString0">` + address + `:ssl</entry></preference><preference><entry key="clientPassword">own</entry></preference></preferences>`)
}

// enrolmentPort serves TAK Server's enrolment, which refuses a subject without its name entries.
func enrolmentPort(t *testing.T, ca, cert tls.Certificate) uint16 {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			fmt.Fprint(w, `<ns2:certificateConfig xmlns:ns2="com.bbn.marti.config"><nameEntries><nameEntry name="O" value="TAK"/></nameEntries></ns2:certificateConfig>`)
			return
		}
		request := must(x509.ParseCertificateRequest(must(io.ReadAll(base64.NewDecoder(base64.StdEncoding, r.Body)))))
		if _, password, _ := r.BasicAuth(); password != "right" || request.Subject.String() != "CN=unit,O=TAK" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		der := must(x509.CreateCertificate(rand.Reader, &x509.Certificate{Subject: request.Subject, NotAfter: ca.Leaf.NotAfter}, ca.Leaf, request.PublicKey, ca.PrivateKey))
		fmt.Fprintf(w, `{"signedCert":%q,"ca0":%q}`, base64.StdEncoding.EncodeToString(der), base64.StdEncoding.EncodeToString(ca.Leaf.Raw))
	}))
	s.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	s.StartTLS()
	t.Cleanup(s.Close)
	return uint16(s.Listener.Addr().(*net.TCPAddr).Port)
}

func TestConnectWithWhatAServerHandsOut(t *testing.T) {
	ca, other, pool := certificate(x509.ExtKeyUsageAny, nil), certificate(x509.ExtKeyUsageAny, nil), x509.NewCertPool()
	pool.AddCert(ca.Leaf)
	server, own := certificate(x509.ExtKeyUsageServerAuth, &ca), certificate(x509.ExtKeyUsageClientAuth, &ca)
	l := tls.NewListener(must(stream.Listen("127.0.0.1:0")), &tls.Config{Certificates: []tls.Certificate{server}, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert})
	running(t, func(ctx context.Context) { _ = new(relay.Relay).Serve(ctx, l) })
	at, port := l.Addr().String(), enrolmentPort(t, ca, server)
	trust := must(pkcs12.LegacyDES.EncodeTrustStore([]*x509.Certificate{ca.Leaf}, usualPassword))
	client := must(pkcs12.LegacyDES.Encode(own.PrivateKey, own.Leaf, nil, "own"))
	pkg := zipOf(map[string][]byte{"certs/a.p12": trust, "certs/b.p12": client, "a.pref": preferencesFor(at)})
	files := func(list ...[]byte) [][]byte { return list }
	for name, c := range map[string]struct {
		Setup
		want string
	}{
		"package":          {Setup{Files: files(pkg)}, "<nil>"},
		"nested package":   {Setup{Files: files(zipOf(map[string][]byte{"inner.zip": pkg}))}, "<nil>"},
		"two files":        {Setup{Files: files(client, trust), Address: at, FilePassword: "own"}, "<nil>"},
		"enrolment":        {Setup{Files: files(trust), Address: at, EnrollPort: port, Login: "unit", LoginPassword: "right"}, "<nil>"},
		"wrong login":      {Setup{Files: files(trust), Address: at, EnrollPort: port, Login: "unit"}, "status 401"},
		"no login":         {Setup{Files: files(trust), Address: at}, "no client certificate"},
		"no address":       {Setup{Files: files(trust)}, "give its address"},
		"no trust store":   {Setup{Files: files(client), FilePassword: "own"}, "no trust store"},
		"wrong password":   {Setup{Files: files(client, trust)}, "password"},
		"another file":     {Setup{Files: files([]byte("hello"))}, "neither"},
		"another pin":      {Setup{Files: files(pkg), Pin: pinOf(own.Leaf)}, "--pin " + pinOf(server.Leaf)},
		"another server":   {Setup{Files: files(must(pemOf(own)), appendPEM(nil, "CERTIFICATE", other.Leaf.Raw)), Address: at}, "no TLS connection"},
		"another client":   {Setup{Files: files(trust, must(pemOf(other))), Address: at}, "does not accept"},
		"two certificates": {Setup{Files: files(pkg, must(pemOf(other)))}, "several client certificates"},
	} {
		c.Pins = t.TempDir()
		if _, err := c.Connect(t.Context()); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func FuzzHandout(f *testing.F) {
	trust := must(os.ReadFile("testdata/truststore-legacy.p12"))
	f.Add(trust)
	f.Add(zipOf(map[string][]byte{"a.p12": trust, "a.pref": preferencesFor("hq.test:8089")}))
	f.Add([]byte(`{"signedCert":"AAAA"}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := readHandout([][]byte{b}, ""); err == nil && len(h.roots) == 0 {
			t.Error("got no trusted certificate, want one or an error")
		}
		new(handout).readPreferences(b)
		subjectOf(b, "unit")
		_, _ = chainOf(b)
	})
}
