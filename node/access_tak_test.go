package node

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/atak"
	"outrider/atak/enrol"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// A takDevice has a user's credentials for the three TAK ports.
type takDevice struct {
	node     *running
	cert     tls.Certificate
	password string    // for enrolment, not used yet
	stream   *tls.Conn // opened before any restriction
}

func newTAKDevice(t *testing.T, node *running, user *apiClient) takDevice {
	ask := wire.NewTAKClient{Password: alicePassword, Host: "127.0.0.1"}
	var pkg wire.TAKPackage
	var invitation wire.TAKInvitation
	user.must(t, "POST /v1/atak/devices", ask, &pkg)
	user.must(t, "POST /v1/atak/devices/invite", ask, &invitation)
	cert := certificateIn(t, pkg.Package)
	stream, err := node.connected(cert)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stream.Close() })
	return takDevice{node, cert, invitation.Token, stream}
}

func (d takDevice) walk(t *testing.T, p persona) {
	admitted := p.kind.Has(httpd.Active) && p.off != "atak"
	d.checkStream(t, admitted)
	d.walkHTTPS(t, p, admitted)
	d.walkEnrolment(t, admitted)
}

func (d takDevice) checkStream(t *testing.T, admitted bool) {
	conn, err := d.node.connected(d.cert)
	if err == nil {
		conn.Close()
	}
	if (err == nil) != admitted {
		t.Errorf("a new stream: %v", err)
	}
	if !admitted && d.stream != nil {
		_ = d.stream.SetDeadline(time.Now().Add(patience))
		if _, err := io.Copy(io.Discard, d.stream); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("the stream from before stays open")
		}
	}
}

func (d takDevice) walkHTTPS(t *testing.T, p persona, admitted bool) {
	addr := d.node.cfg.ATAK.ListenHTTPS
	for _, route := range atak.Routes() {
		status, body := d.call(t, addr, route.Pattern, "")
		byPolicy := status == http.StatusForbidden && strings.Contains(body, "policy of group "+p.name)
		var ok bool
		switch {
		case p.kind == httpd.Anonymous:
			ok = status == 0
		case p.kind == httpd.Revoked:
			ok = status == http.StatusForbidden && strings.Contains(body, atak.ErrRefused.Error())
		case !admitted || slices.Contains(route.Needs, p.off):
			ok = byPolicy
		default:
			ok = status != 0 && status < 500 && !byPolicy && !strings.Contains(body, atak.ErrRefused.Error())
		}
		if !ok {
			t.Errorf("%s: %d %s", route.Pattern, status, body)
		}
	}
	if !admitted {
		return
	}
	if status, body := d.call(t, addr, "POST /Marti/sync/upload?name=a.txt", "text"); (status == http.StatusOK) == (p.off == "files") {
		t.Errorf("an upload: %d %s", status, body)
	}
	if _, body := d.call(t, addr, "GET /Marti/api/contacts/all", ""); p.off != "guests" && strings.Contains(body, "no-guests") == (p.kind == httpd.Guest) {
		t.Errorf("contacts: %s", body)
	}
	if p.off == "files" {
		if status, body := d.call(t, addr, "PUT /Marti/api/missions/recon?group=Ops", ""); status >= 300 {
			t.Fatalf("a new mission: %d %s", status, body)
		}
		if status, body := d.call(t, addr, "PUT /Marti/api/missions/recon/contents/missionpackage", "zip"); !strings.Contains(body, "forbids files") {
			t.Errorf("a mission package: %d %s", status, body)
		}
	}
}

func (d takDevice) walkEnrolment(t *testing.T, admitted bool) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		t.Fatal(err)
	}
	for _, route := range enrol.Routes() {
		// The token is the password in another form, and is judged when it is used.
		want := route.Public || admitted || route.Pattern == "POST /oauth/token" && d.password != ""
		status, body := d.call(t, d.node.cfg.ATAK.ListenEnroll, route.Pattern+"?password="+d.password, base64.StdEncoding.EncodeToString(csr))
		if want && status/100 != 2 || !want && status != http.StatusUnauthorized {
			t.Errorf("%s: %d %s", route.Pattern, status, body)
		}
	}
}

// call returns status 0 if the connection fails.
func (d takDevice) call(t *testing.T, addr, pattern, body string) (int, string) {
	method, path := requestFor(pattern)
	r, err := http.NewRequestWithContext(t.Context(), method, "https://"+addr+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.SetBasicAuth("user", d.password)
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{Certificates: []tls.Certificate{d.cert}, InsecureSkipVerify: true}}
	resp, err := transport.RoundTrip(r)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(answer)
}
