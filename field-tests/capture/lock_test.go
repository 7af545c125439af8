package capture

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/card"
	"outrider/field-tests/scenario"
	"outrider/node/home"
)

func TestCardGivesNothingAway(t *testing.T) {
	u := newUnit(t)
	u.admin("policy", "set", "scouts", "--new", "--member", "alice", "--room", "OP Nightjar", "--tak-callsign", "alice=VIPER6")
	u.send("planted before")
	u.shows(u.bravo, "scouts", "policy", "list")
	u.refused(u.bravo, "must be stopped", passphrase, "storage", "lock", "--passphrase-file", "-")
	u.Must(u.bravo.Stop())
	notes := filepath.Join(u.bravo.Dir, "notes.txt")
	u.Must(os.WriteFile(notes, nil, 0o600))
	u.refused(u.bravo, "--with-other-files", passphrase, "storage", "lock", "--passphrase-file", "-")
	u.Must(os.Remove(notes))
	h, err := home.Open(u.bravo.Dir)
	u.Must(err)
	seed, secret := h.Key().Seed(), h.Network().Secrets[0].Secret
	u.Must(h.Close())
	exposed := []string{"eaglenet", "scouts", "Nightjar", "VIPER6", string(seed[:]), string(secret[:])}
	if got := u.card.Find(append(exposed, "planted")...); !slices.Equal(got, exposed) {
		t.Errorf("without a lock the card shows %q, want %q", got, exposed)
	}

	u.lock()
	u.card.Trim()
	u.admin("policy", "set", "kestrel", "--new", "--member", "alice")
	u.send("planted after")
	u.shows(u.bravo, "kestrel", "policy", "list")
	key, err := os.ReadFile(u.bravo.Dir + "/encrypted/storage-key")
	u.Must(err)
	u.reboot()
	if got := u.card.Find(append(exposed, "planted", "kestrel", passphrase, string(key))...); got != nil {
		t.Errorf("with a lock the card shows %q, want nothing", got)
	}
	for _, path := range []string{"/v1/status", "/v1/login", "/v1/network/people"} {
		u.wantStatus(path, u.web("GET", path, ""), "503")
	}
	u.refused(u.bravo, "storage is locked", "", "status")
	u.wantStatus("a user's password", u.try(scenario.UserPassword), "401")
	u.wantStatus("the passphrase", u.try(passphrase), "204")
	u.Login(u.bravo, "bravo")
	u.has("planted before")
	u.has("planted after")
	u.send("and it goes on")
	if _, err := os.Stat(u.bravo.Dir + "/encrypted/restored"); err == nil {
		t.Error("got a node that takes itself for a restored copy, want the original")
	}
}

func TestPhonesTrustTheLockedPage(t *testing.T) {
	u := newUnit(t)
	lan := fmt.Sprintf("192.168.77.1:%d", u.bravo.Page)
	u.Must(exec.Command("ip", "addr", "replace", "192.168.77.1/32", "dev", "lan0").Run()) // lan0 exists only in a test's namespace
	u.run(u.bravo, "", "config", "set", "page.listen", fmt.Sprintf("127.0.0.1:%d", u.bravo.Page), lan)
	u.lock()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(strings.TrimPrefix(u.web("GET", "/install/outrider-ca.pem", ""), "200 ")))
	u.reboot()
	for _, name := range []string{"", "outrider-" + u.bravoID[:6] + ".local"} {
		conn, err := tls.Dial("tcp", lan, &tls.Config{RootCAs: roots, ServerName: name})
		u.Must(err)
		conn.Close()
	}
}

func TestLockedPageLimitsGuesses(t *testing.T) {
	u := newUnit(t)
	u.lock()
	u.reboot()
	got := ""
	for i := 0; i < 12 && !strings.HasPrefix(got, "429"); i++ {
		got = u.try("a wrong guess")
	}
	u.wantStatus("twelve guesses", got, "429")
	u.run(u.bravo, passphrase, "storage", "unlock", "--passphrase-file", "-") // the operator still gets in
	u.Login(u.bravo, "bravo")
}

func TestAdminRecoversALockedNode(t *testing.T) {
	u := newUnit(t)
	request := func() string { return u.field(u.run(u.bravo, "", "storage", "status", "--json"), "request") }
	u.lock()
	u.reboot()
	words := u.field(u.admin("storage", "recover", request(), "--json"), "words")
	u.run(u.bravo, words, "storage", "unlock", "--words-file", "-")
	u.Login(u.bravo, "bravo")
	u.reboot()
	u.refused(u.bravo, "does not unlock", words, "storage", "unlock", "--words-file", "-")
	u.admin("node", "lost", u.bravoID, "--yes")
	u.refused(u.hq, "revoked node", scenario.AdminPassword, "storage", "recover", request(), "--admin-password-file", "-")
}

func TestUSBKeyUnlocksWhenPluggedIn(t *testing.T) {
	u := newUnit(t)
	drive := filepath.Join(u.Dir, "usb")
	u.Must(os.Mkdir(drive, 0o700))
	u.Must(os.Chown(drive, 65534, 65534))
	u.lock()
	u.wantIn(u.run(u.bravo, "", "storage", "lock", "--usb", drive), "no duress passphrase")
	u.Must(os.Rename(drive, drive+"2"))
	u.reboot()
	u.wantStatus("the former passphrase", u.try(passphrase), "401")
	u.run(u.bravo, "", "storage", "unlock", "--usb", drive+"2")
	u.Login(u.bravo, "bravo")
	u.reboot()
	u.Must(os.Rename(drive+"2", drive))
	u.Login(u.bravo, "bravo")

	u.run(u.bravo, "", "destroy", "--yes")
	u.awaitErased()
	u.bravo.Kill()
	if left, _ := filepath.Glob(drive + "/*/*"); left != nil {
		t.Errorf("after destroy the drive holds %q, want no key", left)
	}
}

func TestRootLocksThePackagedNodeWithoutNamingItsDirectory(t *testing.T) {
	rig, c := scenario.NewRig(t), card.New(t, "256M")
	hq, _ := rig.Node("hq", "127.0.0.1")
	const script = `mount --bind "$1" /var/lib
install -d -o 65534 -g 65534 -m 750 /var/lib/outrider
"$0" init
"$0" storage lock --passphrase-file -
exec 3</var/lib/outrider/encrypted/state
"$0" storage close || true
"$0" --json storage status`
	cmd := exec.CommandContext(rig.Step(), "unshare", "--mount", "sh", "-ec", script, hq.Bin, c.Dir)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()}
	cmd.Stdin = strings.NewReader(passphrase + "\n")
	out, err := cmd.CombinedOutput()
	if want := `"method":"passphrase","locked":false,"partly_open":true`; err != nil || !strings.Contains(string(out), want) {
		t.Errorf("got %v and %s, want %s", err, out, want)
	}
}

func TestPolicyRequiresALock(t *testing.T) {
	u := newUnit(t)
	u.admin("policy", "set", "default", "--require-lock", "on")
	u.shows(u.bravo, "storage-lock-missing", "doctor", "--json")
	u.lock()
	if got := u.run(u.bravo, "", "status", "--json"); strings.Contains(got, "storage_lock_required") {
		t.Errorf("status with a lock = %s, want no such warning", got)
	}
	u.admin("node", "ask")
	u.shows(u.hq, `"storage_lock":"passphrase"`, "node", "list", "--json")
}

func TestBackupOfALockedNode(t *testing.T) {
	u := newUnit(t)
	u.send("kept")
	u.lock()
	u.run(u.bravo, "", "silent", "--for", "1h")
	file := filepath.Join(u.Dir, "backup")
	u.run(u.bravo, passphrase, "backup", file, "--password-file", "-")
	u.Must(u.bravo.Stop())

	spare := u.Blank("spare", u.hq.Bin, "127.0.0.3")
	u.wantIn(u.run(spare, passphrase, "restore", file, "--password-file", "-"), "no storage lock")
	for name, want := range map[string]bool{"outrider.toml": true, "silence": true, "db": true, "storage-key": false, "unlock": false} {
		if _, err := os.Stat(filepath.Join(spare.Dir, name)); (err == nil) != want {
			t.Errorf("%s in the restored directory: got %v, want it there: %v", name, err, want)
		}
	}

	u.wantIn(u.run(u.bravo, passphrase, "restore", file, "--password-file", "-", "--replace"), "storage lock (passphrase)")
	u.reboot()
	u.shows(u.bravo, `"for_s":3`, "silent", "--json")
	u.wantStatus("the passphrase", u.try(passphrase), "204")
	u.Login(u.bravo, "bravo")
	u.has("kept")
}
