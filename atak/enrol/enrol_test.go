package enrol

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"io"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	pkcs12 "software.sslmate.com/src/go-pkcs12"

	"outrider/atak/stream"
	"outrider/field-tests/wait"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newKey() crypto.Signer { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

func request(key crypto.Signer) []byte {
	return must(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key))
}

func armoured(der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))
}

type bench struct {
	*Door
	t      *testing.T
	key    crypto.Signer
	at     string
	issued int
	void   bool
}

func newBench(t *testing.T) *bench {
	b := &bench{t: t, key: newKey(), Door: &Door{Addr: "127.0.0.1:0", Losses: new(stream.Losses), Log: slog.New(slog.DiscardHandler)}}
	self := &x509.Certificate{SerialNumber: big.NewInt(1), IPAddresses: []net.IP{{127, 0, 0, 1}}, NotAfter: time.Now().Add(time.Hour)}
	b.CA = must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, self, self, b.key.Public(), b.key))))
	t.Cleanup(b.Close)
	return b
}

func (b *bench) invite(user string) string {
	password, at, err := b.Invite(Invitation{For: user, Server: tls.Certificate{Certificate: [][]byte{b.CA.Raw}, PrivateKey: b.key}, Issue: func(key crypto.PublicKey) (*x509.Certificate, error) {
		if b.void {
			return nil, ErrVoid
		}
		b.issued++
		return x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, &x509.Certificate{SerialNumber: big.NewInt(2)}, b.CA, key, b.key)))
	}})
	if err != nil {
		b.t.Fatal(err)
	}
	b.at = at.String()
	return password
}

func (b *bench) ask(want int, call, password, accept, body string) []byte {
	b.t.Helper()
	method, path, _ := strings.Cut(call, " ")
	req := must(http.NewRequest(method, "https://"+b.at+path, strings.NewReader(body)))
	req.SetBasicAuth("a:name", password)
	if strings.HasPrefix(password, "Bearer ") {
		req.Header.Set("Authorization", password)
	}
	req.Header.Set("Accept", accept)
	pool := x509.NewCertPool()
	pool.AddCert(b.CA)
	resp := must((&http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool, MaxVersion: tls.VersionTLS12}, DisableKeepAlives: true}).RoundTrip(req))
	defer resp.Body.Close()
	got := must(io.ReadAll(resp.Body))
	if resp.StatusCode != want {
		b.t.Fatalf("%s: %d, not %d: %s", call, resp.StatusCode, want, got)
	}
	return got
}

const v2 = "POST /Marti/api/tls/signClient/v2?clientUid=a"

func TestAPasswordSignsOneKey(t *testing.T) {
	b := newBench(t)
	replaced, password, own := b.invite("alice"), b.invite("alice"), request(newKey())
	for _, wrong := range []string{"", "aaaa-aaaa-aaaa-aaaa", replaced, "Bearer x.y.z"} {
		b.ask(401, v2, wrong, "", armoured(own))
	}
	forged := bytes.Clone(own)
	forged[len(forged)-1]++
	for _, bad := range []string{"", "no request", armoured(forged), armoured(request(must(rsa.GenerateKey(rand.Reader, 1024)))), strings.Repeat("A", maxRequest+4)} {
		b.ask(400, v2, password, "", bad) // and spends nothing
	}
	var answer struct{ SignedCert, CA0 []byte }
	if err := json.Unmarshal(b.ask(200, v2, password, "*/*", armoured(own)), &answer); err != nil || !bytes.Equal(answer.CA0, b.CA.Raw) {
		t.Fatalf("%+v, %v", answer, err)
	}
	b.ask(401, v2, password, "", armoured(request(newKey())))

	// The same key again, as each kind of client asks.
	bare, cert := base64.StdEncoding.EncodeToString(own), base64.StdEncoding.EncodeToString(answer.SignedCert)
	if got := b.ask(200, v2, strings.ToUpper(strings.ReplaceAll(password, "-", " ")), "application/xml", bare); !bytes.Contains(got, []byte("<signedCert>"+cert+"</signedCert><ca>")) {
		t.Errorf("%s", got)
	}
	var login map[string]string
	_ = json.Unmarshal(b.ask(200, "POST /oauth/token?password="+password, "", "", ""), &login)
	store := must(pkcs12.DecodeTrustStore(b.ask(200, "POST /Marti/api/tls/signClient", "Bearer "+login["access_token"], "", bare), "atakatak"))
	if len(store) != 2 || !bytes.Equal(store[0].Raw, answer.SignedCert) || b.issued != 1 {
		t.Errorf("%d certificates in the store, %d issued", len(store), b.issued)
	}
	b.ask(204, "GET /Marti/api/tls/profile/enrollment?clientUid=a", password, "", "")
	b.ask(401, "POST /oauth/token?password=wrong", "", "", "")
	b.void = true
	b.ask(401, v2, b.invite("bob"), "", bare)
	if wrong, bad := b.Losses.Of(stream.Enrolment, stream.Password), b.Losses.Of(stream.Enrolment, stream.Malformed); wrong != 7 || bad != 5 {
		t.Errorf("counted %v", b.Losses.All())
	}
}

func TestThePortIsOpenOnlyWhileAPasswordIsGood(t *testing.T) {
	b := newBench(t)
	expire := func(password string) {
		b.mu.Lock()
		b.by[keyOf(password)].timer.Reset(0)
		b.mu.Unlock()
		wait.Until(t, "the password to expire", func() bool { return !b.knows(password) })
	}
	first, second := b.invite("alice"), b.invite("bob")
	expire(first)
	b.ask(401, v2, first, "", armoured(request(newKey())))
	expire(second)
	if conn, err := net.Dial("tcp", b.at); err == nil {
		conn.Close()
		t.Error("the port is open")
	}
	b.ask(200, v2, b.invite("alice"), "", armoured(request(newKey())))
}

func TestLink(t *testing.T) {
	link := Link("192.0.2.1", 8089, "Anna B&token=x", "p")
	if q := must(url.Parse(link)).Query(); q.Get("host") != "192.0.2.1:8089" || q.Get("username") != "Anna B&token=x" || q.Get("token") != "p" || strings.Contains(link, "+") {
		t.Error(link)
	}
}

func FuzzParseRequest(f *testing.F) {
	f.Add([]byte(armoured(request(newKey()))))
	f.Fuzz(func(t *testing.T, b []byte) {
		if req, err := parseRequest(b); err == nil && req.CheckSignature() != nil {
			t.Error("a request that nobody has signed")
		}
	})
}
