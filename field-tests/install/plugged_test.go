//go:build field

package install_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/install"
	"outrider/field-tests/scenario"
)

func init() { prepare = append(prepare, install.PreparePC) }

// twoNodes sets up the service with bob, and alice on a node that it cannot reach.
const twoNodes = `cd /srv
dpkg -i outrider.deb
echo '` + adminPassword + `' >admin.pw; echo '` + userPassword + `' >user.pw
printf '#!/bin/sh\nexec outrider --dir /srv/far "$@"\n' >/usr/local/bin/far; chmod +x /usr/local/bin/far
far init
far network create eagle --password-file admin.pw
far user add alice --here --admin-password-file admin.pw --password-file user.pw
far --json user add bob --admin-password-file admin.pw --address 127.0.0.99:7410 >invitation
sed 's/.*"password":"\([^"]*\)".*/\1/' invitation >link.pw
outrider init
sed 's/.*"link":"\([^"]*\)".*/\1/' invitation | outrider join - --password-file link.pw --user-password-file user.pw
systemctl start outrider
systemd-run -p Type=notify -p PrivateNetwork=yes outrider up --dir /srv/far
far login alice --password-file user.pw`

// A socket is a PC and the stick that goes in and out of it.
type socket struct {
	*testing.T
	ctx   context.Context
	pc    *install.PC
	image string
}

func (s socket) run(script string) string {
	s.Helper()
	out, err := s.pc.Run(script)
	s.must(err)
	return out
}

func (s socket) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s socket) await(script string) {
	s.Helper()
	s.run("timeout 120 sh -c 'until { " + script + "; } >/tmp/said 2>&1; do sleep 0.5; done' || { cat /tmp/said; journalctl -n 20 -u 'outrider-carry@*'; false; }")
}

// replug takes the stick out and puts it in again, and returns what its service has said.
func (s socket) replug() string {
	s.Helper()
	s.must(s.pc.Pull(s.ctx))
	s.await("test ! -e /dev/sda")
	journal := `journalctl -o cat -u "outrider-carry@*" --since @` + s.run("date +%s.%6N")
	s.must(s.pc.Plug(s.image))
	s.await(journal + ` | grep -E "^(Finished|Failed to start) |was skipped"`)
	return s.run(journal)
}

// The package's rule, unit and script, with Debian's kernel and udev: a stick that is
// plugged in brings a file. It needs qemu-system-x86.
func TestAStickInAUSBSocket(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*limit)
	defer cancel()
	dir := t.TempDir()
	s := socket{T: t, ctx: ctx, image: filepath.Join(dir, "stick")}
	deb, err := install.Package(ctx, dir, "1.0.0")
	s.must(err)
	s.pc, err = install.BootPC(ctx, dir, deb)
	s.must(err)
	defer s.pc.PowerCut()
	s.run(twoNodes)
	s.must(os.WriteFile(s.image, make([]byte, 128<<20), 0o600))
	s.must(s.pc.Plug(s.image))
	s.await("test -b /dev/sda")
	s.run("echo ,,c | sfdisk -q /dev/sda; udevadm settle; mkfs.vfat -F 32 /dev/sda1")
	plugged := func(want string) {
		t.Helper()
		if said := s.replug(); !strings.Contains(said, want) {
			t.Fatalf("want %q:\n%s", want, said)
		}
	}
	const atFar, done = "mount /dev/sda1 /mnt; far carry /mnt; umount /mnt", "can be removed"

	plugged("unmet condition")
	s.run("mkdir -p /etc/outrider; touch /etc/outrider/carry-when-plugged")
	plugged("is left alone")
	s.run(`mount /dev/sda1 /mnt; test -z "$(ls -A /mnt)"; umount /mnt; ` + atFar)
	plugged(done) // the node meets its network
	s.await("outrider login bob --password-file /srv/user.pw")
	s.must(scenario.Poll(ctx, "bob's keys to come to alice", func() (bool, error) {
		plugged(done)
		return strings.Count(s.run(atFar+"; far --json user list"), `"has_keys":true`) == 2, nil
	}))

	for _, format := range []string{"mkfs.vfat -F 32", "mkfs.exfat", "mkfs.ntfs -Q", "mkfs.ext4 -F"} {
		name := strings.Fields(format)[0]
		s.run(fmt.Sprintf("cd /srv; wipefs -a /dev/sda1; %s /dev/sda1; head -c 3M /dev/urandom >%[2]s; far file send bob %[2]s; %s", format, name, atFar))
		plugged(done)
		s.await(`outrider file list | grep "` + name + `.*complete"`)
		s.run(fmt.Sprintf(`outrider file get $(outrider file list | awk '/%s/ { print $NF }') --output - | cmp - /srv/%[1]s`, name))
		if left := s.run("grep -ls sda1 /proc/[0-9]*/mountinfo || true"); left != "" {
			t.Errorf("%s: the stick is still mounted: %s", name, left)
		}
	}

	s.run("cd /srv; mkfs.vfat -F 32 /dev/sda1; head -c 140M /dev/urandom >large; far file send bob large")
	if _, err := s.pc.Run(atFar); err == nil || !strings.Contains(err.Error(), "a file does not fit") {
		t.Errorf("a file that is larger than the stick: %v", err)
	}
}
