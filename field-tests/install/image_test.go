//go:build field

package install_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/install"
)

// makeImage is the command under test. It takes the stock image and the output.
const makeImage = "release/outrider-1.0.0 setup image --packages release --packages packages --country de "

func shell(t *testing.T, dir, script string) string {
	t.Helper()
	return strings.TrimSpace(output(t, dir, nil, "sh", "-ec", script))
}

// stockAndRelease returns a folder with what makeImage needs.
func stockAndRelease(t *testing.T, board install.Board) string {
	dir := t.TempDir()
	if err := install.Stock(t.Context(), board, dir); err != nil {
		t.Fatal(err)
	}
	if _, err := install.CheapPackage(t.Context(), filepath.Join(dir, "release"), "1.0.0", board.Arch); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestImage(t *testing.T) {
	dir := stockAndRelease(t, install.X86)
	before := shell(t, dir, "cksum stock.img")
	t.Log(shell(t, dir, makeImage+"--grow 1024 stock.img node.img"))
	if got := shell(t, dir, "cksum stock.img"); got != before {
		t.Errorf("checksum of the stock image = %s, want %s", got, before)
	}
	t.Run("refusals", func(t *testing.T) { imageRefusals(t, dir) })
	if t.Run("contents", func(t *testing.T) { imageContents(t, dir) }) {
		t.Run("boot", func(t *testing.T) { threeCards(t, dir) })
	}
}

// The image is made as for a Raspberry Pi: by the PC's program, with the arm64 package.
func TestARMImage(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 4*limit)
	defer cancel()
	dir := stockAndRelease(t, install.ARM)
	shell(t, dir, "mv release/*.deb packages") // the next package has the same name
	if _, err := install.CheapPackage(ctx, filepath.Join(dir, "release"), "1.0.0", install.X86.Arch); err != nil {
		t.Fatal(err)
	}
	t.Log(shell(t, dir, makeImage+"--grow 1024 stock.img node.img"))
	imageContents(t, dir)

	alice := newCard(ctx, t, install.ARM, filepath.Join(dir, "node.img"), new(install.Air), 1, "alice")
	powerOn(alice)
	alice.run("test $(uname -m) = aarch64")
	alice.readLabel()
	alice.connectPhone()
	alice.fetchCA()
	alice.foundNetwork()
	alice.run("test -s /var/lib/outrider/encrypted/storage-key")
	alice.run(fmt.Sprintf("printf '%s\\n%s\\n' | outrider user add bob --here --admin-password-file - --password-file -", adminPassword, userPassword))
	bob := *alice
	bob.user = "bob"
	bob.logIn()
	alice.flash(&bob, "from an ARM board")
}

func imageContents(t *testing.T, dir string) {
	const root = " 'node.img?offset=34603008' "
	shell(t, dir, "e2fsck -fn"+root)
	read := func(request string) string { return "debugfs -R '" + request + "'" + root + "2>&1" }
	for script, want := range map[string]string{
		"mdir -b -i node.img@@1M":                              "::/outrider-hotspot.txt",
		"mtype -i node.img@@1M ::config.txt":                   "arm_64bit=1",
		"! mtype -i node.img@@1M ::outrider-code.txt 2>&1":     "not found",
		read("cat /etc/machine-id"):                            "uninitialized",
		read("cat /etc/modprobe.d/outrider-wifi.conf"):         "regdom=DE",
		read("stat /usr/sbin/dnsmasq"):                         "regular",
		read("features"):                                       " encrypt",
		read("cat /var/lib/outrider-wifi/settings"):            `"links":true`,
		read("stat /var/lib/outrider/setup"):                   "not found",
		read("stat /var/lib/dbus/machine-id"):                  "not found",
		read("stat /var/lib/systemd/random-seed"):              "not found",
		read("stat /usr/sbin/policy-rc.d"):                     "not found",
		read("ls /etc/systemd/system/multi-user.target.wants"): "outrider-setup.service",
	} {
		if got := shell(t, dir, script); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
}

func imageRefusals(t *testing.T, dir string) {
	for script, want := range map[string]string{
		"head -c 1M /dev/zero >blank; " + makeImage + "blank":              "no partition table",
		"head -c 1M stock.img | xz >cut.xz; " + makeImage + "cut.xz":       "truncated",
		"release/outrider-1.0.0 setup image --packages release stock.img":  "network-manager",
		"release/outrider-1.0.0 setup image --packages packages stock.img": "outrider_VERSION_amd64.deb",
		makeImage + "stock.img": "--grow",
		"cp node.img used; debugfs -w -R 'mkdir /var/lib/outrider/setup' 'used?offset=34603008'; " + makeImage + "used": "already run",
	} {
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script+" refused.img")
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		t.Logf("%s", out)
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: got %v and the output above, want a failure with %q", script, err, want)
		}
		partial, _ := filepath.Glob(filepath.Join(dir, "*.partial"))
		if os.Remove(filepath.Join(dir, "refused.img")) == nil || len(partial) > 0 {
			t.Errorf("%s: got an output file, want none", script)
		}
	}
}
