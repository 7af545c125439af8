package door

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"outrider/atak/datapkg"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
	"outrider/field-tests/wait"
)

// A boxedNode has an address of its own on this LAN, and nothing else yet.
type boxedNode struct {
	*scenario.Box
	t *testing.T
}

func unbox(t *testing.T, name, address string) boxedNode {
	return unboxWith(t, name, address, func(dir string) error { return os.Mkdir(dir, 0o750) })
}

func unboxWith(t *testing.T, name, address string, makeDir func(string) error) boxedNode {
	must(t, ip("addr", "add", address+"/32", "dev", "lan0"))
	t.Cleanup(func() { must(t, ip("addr", "del", address+"/32", "dev", "lan0")) })
	n := boxedNode{scenario.NewRig(t).Alone(name, scenario.Binary(t), address, nil), t}
	n.Launch = func(cmd *exec.Cmd) error {
		cmd.Args = append(cmd.Args, "--setup")
		return cmd.Start()
	}
	settings := fmt.Sprintf("[gossip]\nlisten = %[1]q\n[mesh]\nlisten = [%[1]q]\n[page]\nlisten = [%[1]q]\nmdns = false\n[atak]\ninterval_s = 1\nlisten = %[1]q\nlisten_https = %[1]q\n[store]\nfree_floor_mb = 16\n", address)
	must(t, errors.Join(makeDir(n.Dir), os.WriteFile(filepath.Join(n.Dir, "outrider.toml"), []byte(settings), 0o640)))
	redirect := exec.CommandContext(t.Context(), n.Bin, "--dir", n.Dir, "web", "redirect", address+":80")
	must(t, redirect.Start())
	t.Cleanup(func() { _ = redirect.Wait() })
	n.powerOn()
	return n
}

func (n boxedNode) powerOn() {
	started, cancel := context.WithCancel(n.t.Context())
	cancel()
	_ = n.Up(started) // it would wait for the node's socket
	wait.NoError(n.t, "the setup page", func() error {
		for _, port := range []string{":7481", ""} {
			resp, err := http.Get("http://" + n.IP + port)
			if err != nil {
				return err
			}
			resp.Body.Close()
		}
		return nil
	})
}

func (n boxedNode) ca() []byte { return get(n.t, "http://"+n.IP+":7481/outrider-ca.pem") }

func (n boxedNode) code() string { return cli[oneTimeCode](n.t, n.Box, "", "setup", "code").Code }

// A handset is a phone that may move between a node's ports.
type handset struct{ rig.Screen }

func newHandset(t *testing.T, ca []byte) handset {
	return handset{rig.Screen{Page: phone(t, ca, nil), TB: t}}
}

// open waits until the address has led to a page with that element.
func (h handset) open(address, selector string) {
	h.TB.Helper()
	rig.Eval[bool](h.Screen, `window.left = true, setTimeout(() => location.assign(`+strconv.Quote(address)+`)), true`)
	h.Must(h.Wait(selector, `!window.left && !!document.querySelector(`+strconv.Quote(selector)+`)`))
}

// submit fills pairs of field and text, and submits the form.
func (h handset) submit(form string, pairs ...string) {
	h.TB.Helper()
	for ; len(pairs) > 0; pairs = pairs[2:] {
		h.Shows("#"+pairs[0], "")
		h.Must(h.Fill("#"+pairs[0], pairs[1]))
	}
	h.Tap("#"+form+"-submit", "")
}

func (h handset) text(selector string) string {
	h.TB.Helper()
	h.Shows(selector, "")
	return rig.Eval[string](h.Screen, rig.Visible(selector, "")+`.textContent`)
}

// A printed invitation is a photo of its QR code, the text in that, and its password.
type printed struct{ photo, link, password string }

func (h handset) invite(name string) printed {
	h.TB.Helper()
	h.Tap("#start-invite", "")
	h.submit("invite", "invite-name", name)
	h.Shows("dialog .qr", "")
	h.Fits("invitation-made")
	h.Tap("#link-secret summary", "")
	v := printed{filepath.Join(h.TB.TempDir(), "photo.png"), h.Scan("dialog .qr"), h.text("#link-password")}
	shot, err := h.Photograph("dialog .qr")
	h.Must(errors.Join(err, os.WriteFile(v.photo, shot, 0o600)))
	h.Tap("dialog .close", "")
	h.Lacks("dialog", "")
	return v
}

func (h handset) scanInvitation(v printed) {
	h.TB.Helper()
	h.Tap("#invitation-scan", "")
	h.Shows("#scan-status", "")
	h.Fits("invitation-scanner")
	h.Must(h.Choose("#scan-photo", v.photo))
	h.Lacks("dialog", "")
}

func (h handset) passwords(form string, v printed) {
	h.TB.Helper()
	h.submit(form, "invitation-password", v.password, "door-password", scenario.UserPassword, "door-again", scenario.UserPassword)
}

func (h handset) takPackage() []byte {
	h.TB.Helper()
	rig.Eval[bool](h.Screen, `((create) => (URL.createObjectURL = (blob) => create(window.saved = blob), true))(URL.createObjectURL)`)
	h.Tap(`[data-nav="more"]`, "")
	h.Tap(`a[href="#/devices"]`, "")
	h.Tap("#more-tak", "")
	h.Shows("#tak-password", "")
	h.Must(h.Fill("#tak-password", scenario.UserPassword))
	h.Tap("dialog button", "Connect this device")
	h.Shows("#tak-package", "")
	raw, err := base64.StdEncoding.DecodeString(rig.Eval[string](h.Screen, `window.saved.arrayBuffer().then((b) => btoa(String.fromCharCode(...new Uint8Array(b))))`))
	h.Must(err)
	return raw
}

func (n boxedNode) importPackage(pkg []byte, callsign string) *takclient.Client {
	id, err := takclient.Import(pkg)
	must(n.t, err)
	c, err := takclient.Dial(n.t.Context(), takclient.Options{Identity: id, Stream: n.IP + ":8089", HTTPS: n.IP + ":8443", UID: "ANDROID-" + callsign, Callsign: callsign})
	must(n.t, err)
	n.t.Cleanup(c.Close)
	must(n.t, c.Position(48.2, 16.4))
	return c
}

// follow plays one function for each numbered step below a heading of the handbook's start page.
func follow(t *testing.T, heading string, target int, steps ...func()) {
	t.Helper()
	page, err := os.ReadFile("../../../node/handbook/start.md")
	must(t, err)
	_, section, _ := strings.Cut(string(page), "## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	written := 0
	for strings.Contains(section, fmt.Sprintf("\n%d. ", written+1)) {
		written++
	}
	if written != len(steps) || written > target {
		t.Fatalf("%s: the handbook has %d steps and the test %d; the target is %d", heading, written, len(steps), target)
	}
	for _, step := range steps {
		step()
	}
}

func TestFromBoxedNodesWithPhonesOnly(t *testing.T) {
	alpha, bravo := unbox(t, "alpha", "10.77.0.11"), unbox(t, "bravo", "10.77.0.12")
	var alice, bob, carol handset
	var forBob, forCarol, forDave printed
	var alicePackage, bobPackage []byte
	var aliceTAK, bobTAK *takclient.Client
	var first, second label
	var phrase string
	connect := func(n boxedNode) (handset, label) { // nobody types an address
		h := newHandset(t, nil)
		l := h.readLabel(n)
		n.checkConnectivity()
		h.open(l.address, "#open")
		return h, l
	}
	follow(t, "From two new nodes to the first message", 10,
		func() { alice, first = connect(alpha) },
		func() {
			alice.Tap("#systems > summary", "")
			alice.Tap("#systems details summary", "Android")
			rig.Eval[bool](alice.Screen, `document.querySelector('#systems .get').scrollIntoView(), true`)
			alice.Fits("certificate")
			alice = alice.trust(t, "#setup-code")
		},
		func() {
			alice.Judge("setup-code")
			alice.Tap("#setup-scan", "")
			alice.Shows("#scan-status", "")
			must(t, alice.Choose("#scan-photo", first.photo))
			alice.createNetwork(t)
		},
		func() { phrase = alice.writeDownPhrase() },
		func() {
			alice.Shows("#checklist", "0 of 7 done")
			alice.Judge("checklist")
			forBob, forCarol, forDave = alice.invite("bob"), alice.invite("carol"), alice.invite("dave")
		},
		func() { bob, second = connect(bravo) },
		func() { bob = bob.trust(t, "#setup-code") },
		func() {
			bob.open(second.link, "#setup-join") // with the camera app
			bob.Tap("#setup-join", "")
			bob.scanInvitation(forBob)
			bob.Judge("setup-join")
		},
		func() {
			bob.submit("setup", "invitation-password", forCarol.password)
			bob.Tap("#setup-atak", "")
			bob.submit("setup", "door-password", scenario.UserPassword, "door-again", scenario.UserPassword)
			bob.Shows("#setup-error", "invitation password is wrong")
			bob.submit("setup", "invitation-password", forBob.password)
			bob.Shows("#setup-submit", "Set up")
			bob.submit("setup")
		},
		func() {
			bob.Shows("#chat-list", "All hands")
			bob.Fits("first-chats")
			bob.Tap("#chat-list a", "All hands")
			bob.Shows("#chat h1", "All hands")
			must(t, bob.Send("radio check"))
		},
	)
	alice.finishChecklist(phrase)
	alice.Shows("#chat-list", "radio check")
	alice.open("/c/?setup", "#shell") // the setup page is gone
	must(t, bob.Go("#/chats"))

	follow(t, "From there to a file in ATAK", 5,
		func() { alicePackage = alice.takPackage() },
		func() { aliceTAK = alpha.importPackage(alicePackage, "RAVEN") },
		func() { bobPackage = bob.takPackage() },
		func() { bobTAK = bravo.importPackage(bobPackage, "HERON") },
		func() { sendBetweenTAKClients(t, aliceTAK, bobTAK) },
	)

	// At bravo, which has no admin key.
	follow(t, "From an invitation to the first message", 6,
		func() { carol = newHandset(t, nil) },
		func() { carol.open("http://"+bravo.IP, "#open") },
		func() {
			carol = carol.trust(t, "#login-invitation")
			carol.Fits("invitation-login")
		},
		func() {
			carol.Tap("#login-invitation", "")
			carol.scanInvitation(forCarol)
			carol.Judge("invitation")
		},
		func() { carol.passwords("door-form", forCarol) },
		func() {
			must(t, carol.Wait("the chats", insideScreen))
			must(t, errors.Join(carol.OpenChat("alice"), carol.Send("first light")))
		},
	)
	alice.open("/", "#shell")
	alice.Shows("#chat-list", "first light")

	// A phone's own camera leads to the node that issued the invitation.
	alice.open(forCarol.link, "#invitation-password")
	alice.passwords("door-form", forCarol)
	alice.Shows("#door-form-error", "was used")
	alice.Fits("invitation-used")
	alice.open(strings.Replace(forDave.link, "https:", "http:", 1), "#invitation-password")
	alice.passwords("door-form", forDave)
	must(t, alice.Wait("dave's chats", insideScreen))
}

func sendBetweenTAKClients(t *testing.T, from, to *takclient.Client) {
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	defer cancel()
	var pkg bytes.Buffer
	must(t, datapkg.Make(&pkg, datapkg.Manifest{UID: "p1", Name: "overlay"}, []datapkg.File{{Path: "o/o.txt", Data: []byte(rand.Text())}}))
	contact, err := from.Wait(ctx, "the other client", takclient.Located)
	must(t, err)
	_, err = from.Share(ctx, "overlay.zip", pkg.Bytes(), contact.Callsign())
	must(t, err)
	offer, err := to.Wait(ctx, "the package", takclient.Is("b-f-t-r"))
	must(t, err)
	if got, err := to.Fetch(ctx, offer); err != nil || !bytes.Equal(got, pkg.Bytes()) {
		t.Fatalf("the package came with %d bytes: %v", len(got), err)
	}
}

func TestPowerCutInTheMiddleOfSetup(t *testing.T) {
	const password = "passphrase of this backup"
	r := scenario.NewRig(t)
	old, id := r.Node("old", "127.0.0.1")
	r.Found(old, "eagle", "alice")
	drive := t.TempDir()
	file := filepath.Join(drive, "outrider-setup", "old.backup")
	must(t, os.Mkdir(filepath.Dir(file), 0o700))
	cli[struct{}](t, old, password+"\n", "backup", file, "--password-file", "-")
	backup, err := os.ReadFile(file)
	must(t, err)

	n := unbox(t, "new", "10.77.0.13")
	h, code := newHandset(t, n.ca()), n.code()
	h.open("http://"+n.IP+":7443", "#setup-code")
	h.submit("setup-check", "setup-code", "7KQ2-M4XT-RB01")
	h.Shows("#setup-check-error", "not the device code")
	h.submit("setup-check", "setup-code", code)
	h.Tap("#setup-restore", "")
	must(t, h.Choose("#setup-backup", file))
	h.submit("setup", "setup-backup-password", "another passphrase")
	h.Shows("#setup-error", "password is wrong")
	h.Judge("setup-restore")

	// An upload that lacks its last byte holds the node in the middle of a restore.
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(n.ca())
	conn, err := tls.Dial("tcp", n.IP+":7443", &tls.Config{RootCAs: roots})
	must(t, err)
	defer conn.Close()
	body := fmt.Sprintf("{\"action\":\"restore\",\"code\":%q,\"backup_password\":%q}\n%s", code, password, backup)
	_, err = fmt.Fprintf(conn, "POST /v1/setup HTTP/1.1\r\nHost: %s\r\nX-Outrider: 1\r\nContent-Length: %d\r\n\r\n%s", n.IP, len(body), body[:len(body)-1])
	must(t, err)
	wait.NoError(t, "the restore to begin", func() error { _, err := os.Stat(filepath.Join(n.Dir, "setup", "work")); return err })
	h.submit("setup", "setup-backup-password", password)
	h.Shows("#setup-error", "in progress")
	n.Kill()
	h.submit("setup")
	h.Shows("#setup-error", "does not answer")

	n.powerOn() // with the same code and CA, so the phone only has to try again
	h.submit("setup")
	h.Shows("main", "backup is restored")
	r.Login(n.Box, "alice")
	h.submit("setup-restored")
	h.Shows("#open", "") // the restored node's CA is new to this phone

	// The same backup, unattended.
	must(t, os.WriteFile(filepath.Join(filepath.Dir(file), "a.toml"), fmt.Appendf(nil, "action = \"restore\"\nbackup = \"old.backup\"\nbackup_password = %q\n", password), 0o600))
	spare := unbox(t, "spare", "10.77.0.14")
	must(t, n.Stop())
	if got := cli[struct{ Node string }](t, spare.Box, "", "setup", "drive", drive); got.Node != id {
		t.Errorf("the drive restored %s, want %s", got.Node, id)
	}
	r.Login(spare.Box, "alice")
}

func TestSetupPageListsWhatABackupLacks(t *testing.T) {
	const password, lost = "passphrase of this backup", "db/payload/00000001.seg"
	r := scenario.NewRig(t)
	old, _ := r.Node("old", "127.0.0.1")
	r.Found(old, "eagle", "alice")
	payload := make([]byte, 1<<20)
	rand.Read(payload)
	must(t, os.MkdirAll(filepath.Join(old.Dir, filepath.Dir(lost)), 0o700))
	must(t, os.WriteFile(filepath.Join(old.Dir, lost), payload, 0o600))
	file := filepath.Join(t.TempDir(), "old.backup")
	cli[struct{}](t, old, password+"\n", "backup", file, "--password-file", "-")
	must(t, os.Truncate(file, 700_000))

	n := unbox(t, "new", "10.77.0.15")
	h := newHandset(t, n.ca())
	h.open("http://"+n.IP+":7443", "#setup-code")
	h.submit("setup-check", "setup-code", n.code())
	h.Tap("#setup-restore", "")
	must(t, h.Choose("#setup-backup", file))
	h.submit("setup", "setup-backup-password", password)
	h.Shows("main", "The restore is incomplete")
	h.Shows("#setup-lost", "Messages in transit are lost")
	h.Shows("#setup-lost", lost)
	h.Judge("setup-incomplete")
	r.Login(n.Box, "alice")
}
