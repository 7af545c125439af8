// Package tak tests connecting a TAK client through the web app, with a real node.
package tak

import (
	"archive/zip"
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path"
	"strings"
	"testing"

	pkcs12 "software.sslmate.com/src/go-pkcs12"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
)

func TestMain(m *testing.M) { rig.Main(m) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// trusted returns the CA of the package behind the page's link.
func trusted(s rig.Screen) *x509.CertPool {
	raw := must(base64.StdEncoding.DecodeString(rig.Eval[string](s,
		`fetch(document.querySelector('#tak-trust').href).then((r) => r.arrayBuffer()).then((b) => btoa(String.fromCharCode(...new Uint8Array(b))))`)))
	pool := x509.NewCertPool()
	for _, f := range must(zip.NewReader(bytes.NewReader(raw), int64(len(raw)))).File {
		if path.Ext(f.Name) == ".p12" {
			pool.AddCert(must(pkcs12.DecodeTrustStore(must(io.ReadAll(must(f.Open()))), "atakatak"))[0])
		}
	}
	return pool
}

func TestAPhoneEnrolsFromThePage(t *testing.T) {
	alice, _ := rig.Two(t)
	open := func() rig.Screen {
		s := alice.Phone()
		s.Tap(`[data-nav="more"]`, "")
		s.Tap(`a[href="#/devices"]`, "")
		s.Tap("#more-tak", "ATAK")
		return s
	}
	ports := must(scenario.FreePorts("127.0.0.1", 2))
	rig.Must(t, alice.Stop())
	rig.Must(t, alice.Append(fmt.Sprintf("[atak]\nlisten = \"127.0.0.1:%d\"\nlisten_https = \"127.0.0.1:0\"\nlisten_enroll = \"127.0.0.1:%d\"\n", ports[0], ports[1])))
	rig.Must(t, alice.Up(alice.Ctx))
	s := open()
	s.Shows("#tak-devices", "None is enrolled")
	press := func(password, button string) {
		rig.Eval[string](s, fmt.Sprintf(`document.querySelector('#tak-password').value = %q`, password))
		s.Tap("dialog button", button)
	}

	// With the bridge still off, one password and one tap bring a package that connects.
	s.Shows("#tak-starts", "turns on the TAK bridge")
	s.Judge("tak-off")
	rig.Eval[bool](s, `((make) => {
		URL.createObjectURL = (blob) => { window.offered = blob; return make(blob); };
		addEventListener('click', (e) => { if (e.target.id === 'tak-package') window.saved = window.offered; });
		return true;
	})(URL.createObjectURL)`)
	press(scenario.UserPassword, "Connect this device")
	s.Shows("#tak-result", "127.0.0.1")
	s.Lacks("#tak-starts", "")
	saved := must(base64.StdEncoding.DecodeString(rig.Eval[string](s, `window.saved.arrayBuffer().then((b) => btoa(String.fromCharCode(...new Uint8Array(b))))`)))
	device := must(takclient.Dial(alice.Ctx, takclient.Options{Identity: must(takclient.Import(saved)), Stream: fmt.Sprint("127.0.0.1:", ports[0]), UID: "ANDROID-a", Callsign: "alice"}))
	defer device.Close()
	rig.Must(t, device.Ping(alice.Ctx))
	if got := alice.Run("config", "get", "atak.enabled"); strings.TrimSpace(got) != "true" {
		t.Errorf("after a restart the bridge would be %s", got)
	}
	s.Tap("#tak-devices button", "Withdraw")
	s.Shows("#tak-devices", "None is enrolled")

	press("not hers", "Get a one-time password")
	s.Shows(".tak-problem", "not your password")
	press(scenario.UserPassword, "Get a one-time password")
	s.Shows("#tak-link", "Open in ATAK")
	s.Judge("tak-invitation")

	link := must(url.Parse(s.Scan("#tak-qr")))
	asked := link.Query()
	if link.Scheme != "tak" || asked.Get("host") != fmt.Sprint("127.0.0.1:", ports[0]) || asked.Get("username") != "alice" {
		t.Fatalf("the code says %s", link)
	}
	s.Shows("#tak-token", asked.Get("token"))
	csr := must(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))))
	req := must(http.NewRequest("POST", fmt.Sprintf("https://127.0.0.1:%d/Marti/api/tls/signClient/v2", ports[1]), strings.NewReader(base64.StdEncoding.EncodeToString(csr))))
	req.SetBasicAuth(asked.Get("username"), asked.Get("token"))
	resp := must((&http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted(s)}, DisableKeepAlives: true}).RoundTrip(req))
	if resp.Body.Close(); resp.StatusCode != http.StatusOK {
		t.Fatal(resp.Status)
	}
	s.Shows("#tak-result", "Your device is enrolled")
	s.Tap("#tak-devices button", "Withdraw")
	s.Shows("#tak-devices", "None is enrolled")

	s.Tap("dialog label", "iTAK")
	press(scenario.UserPassword, "Connect this device")
	s.Shows(`#tak-package[download="outrider-itak.zip"]`, "Save")
	s.Shows("#tak-devices", "since")

	// Another user of the node neither sees nor withdraws it, and cannot enrol in her name.
	hers := strings.Fields(strings.Split(alice.Run("atak", "list"), "\n")[1])[0]
	rig.Must(t, alice.HostUser(alice.Ctx, "carol"))
	carol := alice
	carol.User = "carol"
	s = carol.Phone()
	ask := func(method, path, body string) string {
		return rig.Eval[string](s, fmt.Sprintf(`fetch('/v1/atak/%s', {method: %q, headers: {'X-Outrider': '1', 'Content-Type': 'application/json'}, body: %q || undefined}).then(async (r) => r.status + await r.text())`, path, method, body))
	}
	asAlice := fmt.Sprintf(`{"name": "alice", "password": %q}`, scenario.UserPassword)
	for want, got := range map[string]string{
		`"clients":[]`: ask("GET", "devices", ""), "404": ask("DELETE", "devices/"+hers, ""), `"name":"carol"`: ask("POST", "devices/invite", asAlice), "403": ask("PUT", "gateway", asAlice),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %s in %.200s", want, got)
		}
	}

	// Only the operator turns it off, and then no member turns it on.
	if got := ask("PUT", "bridge", `{"enabled": false}`); !strings.Contains(got, "operator_only") {
		t.Errorf("a member turns it off: %s", got)
	}
	alice.Run("atak", "off")
	if got := ask("PUT", "bridge", `{"enabled": true}`); !strings.Contains(got, "atak_off") {
		t.Errorf("a member overrules the operator: %s", got)
	}
	s.Tap(`[data-nav="more"]`, "")
	s.Tap(`a[href="#/devices"]`, "")
	s.Tap("#more-tak", "ATAK")
	s.Shows("dialog", "bridge of this node is off")
	taken := must(net.Listen("tcp", fmt.Sprint("127.0.0.1:", ports[0])))
	alice.Refused("cannot start", "atak", "on")
	taken.Close()
	alice.Run("atak", "on")
	if list := alice.Run("atak", "list"); !strings.Contains(list, hers) {
		t.Errorf("the certificate is gone: %s", list)
	}
}
