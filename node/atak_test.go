package node

import (
	"archive/zip"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	pkcs12 "software.sslmate.com/src/go-pkcs12"

	"outrider/atak"
	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/config"
)

// withBridge turns the bridge on.
func withBridge(t *testing.T) config.Config {
	c := onLoopback(t)
	c.ATAK.Enabled, c.ATAK.Listen, c.ATAK.ListenHTTPS = true, freeAddr(t), freeAddr(t)
	if err := c.Validate(); err != nil {
		t.Fatal(err)
	}
	return c
}

// post sends a body and returns status and answer.
func (r *running) post(path, body string) (int, []byte) {
	r.t.Helper()
	resp, err := r.http.Post("http://node"+path, "application/json", strings.NewReader(body))
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	return resp.StatusCode, b
}

// certificateIn takes the client's certificate out of a connection package.
func certificateIn(t *testing.T, pkg []byte) tls.Certificate {
	t.Helper()
	z, err := zip.NewReader(bytes.NewReader(pkg), int64(len(pkg)))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range z.File {
		if !strings.HasSuffix(f.Name, ".p12") || strings.HasSuffix(f.Name, "-ca.p12") {
			continue
		}
		r, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		store, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		key, cert, _, err := pkcs12.DecodeChain(store, atak.Password)
		if err != nil {
			t.Fatal(err)
		}
		return tls.Certificate{Certificate: [][]byte{cert.Raw}, PrivateKey: key}
	}
	t.Fatal("the package has no certificate")
	return tls.Certificate{}
}

// connected opens an event stream and waits until the bridge offers its protocols.
func (r *running) connected(cert tls.Certificate) (*tls.Conn, error) {
	stream, _ := r.cfg.ATAKAddrs()
	wait.NoError(r.t, "the bridge to listen", func() error { // a node is up without it
		probe, err := net.Dial("tcp", stream.String())
		if err != nil {
			return err
		}
		return probe.Close()
	})
	conn, err := tls.Dial("tcp", stream.String(), &tls.Config{Certificates: []tls.Certificate{cert}, InsecureSkipVerify: true}) // as node-tak does
	if err != nil {
		return nil, err
	}
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return nil, err
	}
	var first string
	for b := make([]byte, 1); err == nil && !strings.HasSuffix(first, "</event>"); first += string(b) {
		_, err = io.ReadFull(conn, b)
	}
	if err != nil || !strings.Contains(first, "t-x-takp-v") { // who is refused is told so in its place
		return nil, errors.Join(err, fmt.Errorf("first word %q", first), conn.Close())
	}
	return conn, nil
}

func (r *running) wantUnlocked(user identity.UserID, want bool) {
	r.t.Helper()
	wait.NoError(r.t, fmt.Sprintf("unlocked to be %v", want), func() error {
		var s struct {
			Users []struct {
				ID       identity.UserID
				Unlocked bool
			}
		}
		if err := r.do("GET", "/v1/status", nil, &s); err != nil {
			return err
		}
		if len(s.Users) != 1 || s.Users[0].ID != user || s.Users[0].Unlocked != want {
			return fmt.Errorf("%+v", s.Users)
		}
		return nil
	})
}

// L03: the certificate opens its user, also after a restart and beside the
// page, and opens nobody once it is withdrawn.
func TestL03CertificateOpensItsUser(t *testing.T) {
	h, alice, _ := founded(t)
	r := up(t, h, withBridge(t))
	var code int
	var pkg []byte
	wait.NoError(t, "the user's name", func() error {
		code, pkg = r.post("/v1/atak/clients", `{"name":"`+aliceName+`","password":"`+alicePassword+`","host":"127.0.0.1"}`)
		if code != http.StatusCreated {
			return fmt.Errorf("%d %s", code, pkg)
		}
		return nil
	})
	for body, want := range map[string]int{
		`{"name":"` + aliceName + `","password":"wrong"}`: 401, `{"name":"nobody","password":"x"}`: 404, `{"name":"","password":"x"}`: 400,
		`{"name":"` + aliceName + `","password":"` + alicePassword + `","host":"0.0.0.0"}`:     400,
		`{"name":"` + aliceName + `","password":"` + alicePassword + `","host":"bad host:99"}`: 400, `{"name":"` + aliceName + `","password":"` + alicePassword + `","host":"::1"}`: 400,
	} {
		if code, answer := r.post("/v1/atak/clients", body); code != want {
			t.Errorf("%s: %d %s", body, code, answer)
		}
	}
	cert := certificateIn(t, pkg)
	r.wantUnlocked(alice, false)
	if err := r.down(); err != nil {
		t.Fatal(err)
	}
	h = reopened(t, h)
	r = up(t, h, r.cfg)
	conn, err := r.connected(cert)
	if err != nil {
		t.Fatal(err)
	}
	r.wantUnlocked(alice, true)
	r.login(alice, alicePassword)
	if err := r.do("DELETE", "/v1/session", nil, new(any)); err != nil && !strings.Contains(err.Error(), "JSON") {
		t.Fatal(err)
	}
	r.token = ""
	r.wantUnlocked(alice, true) // the client still needs them

	var list struct{ Clients []struct{ ID, Name string } }
	if err := r.do("GET", "/v1/atak/clients", nil, &list); err != nil || len(list.Clients) != 1 || list.Clients[0].Name != aliceName {
		t.Fatalf("%+v, %v", list, err)
	}
	if err := r.do("DELETE", "/v1/atak/clients/"+list.Clients[0].ID, nil, new(any)); err != nil && !strings.Contains(err.Error(), "JSON") {
		t.Fatal(err)
	}
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the stream is open after the withdrawal")
	}
	conn.Close()
	r.wantUnlocked(alice, false)
	if _, err := r.connected(cert); err == nil {
		t.Error("a withdrawn certificate connects")
	}
	if err := r.down(); err != nil {
		t.Error(err)
	}
}

// reopened opens a folder again, as a new process would.
func reopened(t *testing.T, h *Home) *Home {
	t.Helper()
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
	again, err := OpenHome(h.Dir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { again.Close() })
	return again
}

// Off is the default, says so, and opens no port.
func TestL03BridgeIsOffByDefault(t *testing.T) {
	h, _, _ := founded(t)
	r := up(t, h, onLoopback(t))
	if code, answer := r.post("/v1/atak/clients", `{"name":"x","password":"x"}`); code != 409 || !strings.Contains(string(answer), "atak_off") {
		t.Errorf("%d %s", code, answer)
	}
	for _, p := range r.cfg.Ports() {
		if strings.HasPrefix(p.Name, "atak") {
			t.Errorf("%+v is in the port table", p)
		}
	}
	if _, err := os.Stat(h.Path("atak")); err == nil {
		t.Error("a CA was made for a bridge that is off")
	}
	if err := r.down(); err != nil {
		t.Error(err)
	}
}
