package atak

import (
	"archive/zip"
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"image/color"
	"image/png"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
	"outrider/node/api/wire"
	"outrider/node/maps/mapstest"
)

// A profiledDevice makes the HTTPS requests by which ATAK configures itself.
type profiledDevice struct {
	*scenario.Rig
	t    *testing.T
	base string
	conf *tls.Config
}

func (d profiledDevice) try(method, url, body string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(d.Step(), method, url, strings.NewReader(body))
	d.Must(err)
	return (&http.Client{Transport: &http.Transport{TLSClientConfig: d.conf, DisableKeepAlives: true}}).Do(req)
}

func (d profiledDevice) call(want int, method, url, body string) []byte {
	d.t.Helper()
	resp, err := d.try(method, url, body)
	d.Must(err)
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != want {
		d.t.Fatalf("%s: %s, want %d: %.200q, %v", url, resp.Status, want, got, err)
	}
	return got
}

func (d profiledDevice) profile(want, syncedSecondsAgo int) []byte {
	d.t.Helper()
	return d.call(want, "GET", fmt.Sprint(d.base, "/device/profile/connection?clientUid=a&syncSecago=", syncedSecondsAgo), "")
}

var prefEntry = regexp.MustCompile(`<entry key="(.*?)" class="class java.lang.(\w+)">(.*?)</entry>`)

// expect returns a package's text, with preferences as KEY:CLASS=VALUE; and checks it. !x must be absent.
func (d profiledDevice) expect(pkg []byte, parts ...string) (text string) {
	d.t.Helper()
	z, err := zip.NewReader(bytes.NewReader(pkg), int64(len(pkg)))
	d.Must(err)
	for _, f := range z.File {
		r, err := f.Open()
		d.Must(err)
		raw, err := io.ReadAll(r)
		if d.Must(err); filepath.Ext(f.Name) != ".p12" {
			text += prefEntry.ReplaceAllString(string(raw), "$1:$2=$3;")
		}
	}
	for _, part := range parts {
		if what, absent := strings.CutPrefix(part, "!"); strings.Contains(text, what) == absent {
			d.t.Fatalf("want %s in %s", part, text)
		}
	}
	return text
}

func (d profiledDevice) activeChannels() (names string) {
	var list struct {
		Data []struct {
			Name, Direction string
			Active          bool
		}
	}
	d.Must(json.Unmarshal(d.call(200, "GET", d.base+"/groups/all", ""), &list))
	for _, c := range list.Data {
		if c.Active && c.Direction == "IN" {
			names += c.Name + ";"
		}
	}
	return names
}

func (d profiledDevice) serverCertificate() (raw []byte) {
	d.Await("the bridge", func() (bool, error) {
		resp, err := d.try("GET", d.base+"/version", "")
		if err == nil {
			raw = resp.TLS.PeerCertificates[0].Raw
			resp.Body.Close()
		}
		return err == nil, err
	})
	return raw
}

func TestAPolicyLinkConfiguresTheDevice(t *testing.T) {
	ctx, r := t.Context(), scenario.NewRig(t)
	a, b := pairWith(t, ctx, map[string]string{"bravo": "listen_enroll = \"127.0.0.1:0\"\n"})
	enrol := func() []byte {
		file := filepath.Join(t.TempDir(), "bob.zip")
		if out := b.asUser(t, r.Step(), "atak", "enroll", "bob", "--to", file); !strings.Contains(out, "connects to 127.0.0.1") {
			t.Errorf("no address in %q", out)
		}
		pkg, err := os.ReadFile(file)
		r.Must(err)
		return pkg
	}
	byLink := func(options ...string) {
		link, err := a.CLI(ctx, scenario.AdminPassword+"\n", append([]string{"policy", "export", "default", "--admin-password-file", "-"}, options...)...)
		r.Must(err)
		_, err = b.CLI(ctx, link, "policy", "apply", "-")
		r.Must(err)
	}
	pkg := enrol()
	id, err := takclient.Import(pkg)
	r.Must(err)
	d := profiledDevice{r, t, fmt.Sprintf("https://127.0.0.1:%d/Marti/api", b.https), &tls.Config{RootCAs: id.CA, Certificates: []tls.Certificate{id.Cert}}}
	shown := d.serverCertificate()
	d.expect(pkg, "deviceProfileEnableOnConnect:Boolean=true;", "prefs_enable_channels:String=true;", "locationCallsign:String=bob;")
	d.expect(d.profile(200, -1), "prefs_enable_channels_host-127.0.0.1:String=true;", "!location", "!customMapSource")
	d.profile(204, 0)

	byLink("--tak-callsign", "A-{name}", "--tak-callsign", "alice=SIX", "--tak-team", "dark blue", "--tak-role", "Medic", "--room", "Ops", "--room", "Rest", "--tak-channel", "Ops",
		"--tak-pref", "coord_display_pref=MGRS", "--tak-pref", "map_scale_visible=false", "--tak-pref", "size:int=3")
	set := []string{"locationCallsign:String=A-bob;", "locationTeam:String=Dark Blue;", "atakRoleType:String=Medic;",
		"coord_display_pref:String=MGRS;", "map_scale_visible:Boolean=false;", "size:Integer=3;", "!SIX"}
	d.expect(d.profile(200, 0), set...)
	d.expect(d.profile(200, 86400), set...) // that response was lost
	d.expect(enrol(), set...)
	r.Await("the policy's channels", func() (bool, error) { return d.activeChannels() == "Ops;", nil })
	d.call(200, "PUT", d.base+"/groups/active", `[{"name": "__ANON__", "active": true}, {"name": "Ops", "active": false}]`)

	var inv wire.TAKInvitation
	r.Must(json.Unmarshal([]byte(b.asUser(t, r.Step(), "atak", "invite", "bob", "--for", "pem", "--json")), &inv))
	_, _, err = b.enrolByPassword(t, ctx, inv)
	r.Must(err)
	const first = "https://bob:%s@127.0.0.1:%d/Marti/api/tls/profile/enrollment"
	d.call(204, "GET", fmt.Sprintf(first, "wrong", inv.Port), "")
	d.expect(d.call(200, "GET", fmt.Sprintf(first, inv.Token, inv.Port), ""), set...)

	r.Must(os.MkdirAll(filepath.Join(b.Dir, "maps"), 0o700))
	r.Must(os.WriteFile(filepath.Join(b.Dir, "maps", "sheet #7.pmtiles"), mapstest.Raster(color.White), 0o600))
	r.Must(os.WriteFile(filepath.Join(b.Dir, "maps", "vector.pmtiles"), mapstest.Vector(), 0o600))
	withMap := d.profile(200, 0)
	t.Logf("a profile with one map has %d B", len(withMap))
	source := regexp.MustCompile(`<url>(.*)</url>`).FindStringSubmatch(d.expect(withMap, "<maxZoom>14<", "<tileType>png<", "!vector"))[1]
	tile := strings.NewReplacer("{$z}", "14", "{$x}", "8692", "{$y}", "5695").Replace(source)
	_, err = png.Decode(bytes.NewReader(d.call(200, "GET", tile, "")))
	r.Must(err)
	stranger := profiledDevice{r, t, d.base, &tls.Config{RootCAs: id.CA}}
	if resp, err := stranger.try("GET", tile, ""); err == nil {
		t.Errorf("a tile without a certificate: %s", resp.Status)
	}

	r.Must(b.Stop())
	r.Must(b.Up(ctx))
	if !bytes.Equal(d.serverCertificate(), shown) {
		t.Error("another server certificate after a restart")
	}
	if got := d.activeChannels(); got != "__ANON__;" {
		t.Errorf("the user's own choice became %s", got)
	}
	byLink("--tak-callsign", "Bob=DOC", "--tak-maps", "off", "--tak-channel", "none")
	d.expect(d.profile(200, 0), "locationCallsign:String=DOC;", "atakRoleType:String=Medic;", "!customMapSource")
	d.call(404, "GET", tile, "")
	if got := d.activeChannels(); !strings.Contains(got, "Ops;") || !strings.Contains(got, "__ANON__;") {
		t.Errorf("without a selection only %s is on", got)
	}
}
