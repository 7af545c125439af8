package hosthelper

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/node/api/wire"
	"outrider/node/chat"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const record = `echo "${0##*/} $*" >>"$PATH/calls"` + "\n"

// fakes stand in for every program that would change the machine.
var fakes = map[string]string{
	"date":          record,
	"carry-plugged": record + `echo "mount: a remark"; echo '{"took":3,"gave":2,"complete":true}'`,
	"outrider": record + `case $* in
*=bad*) echo '{"error":{"message":"no Wi-Fi interface is free"}}' >&2; exit 9 ;;
*wifi*) head -n 1 ;;
*password-file*) head -n 1 >>"$PATH/calls" ;;
esac`,
	"lsblk": `printf '%s\n' 'sda block:scsi:usb:pci   9000 ' 'sda1 block:scsi:usb:pci vfat  8000 MY\x20DRIVE' 'sdb1 block:scsi:usb ext4  7000 ' \
'sdc1 block:scsi:usb:pci ext4 / 6000 root' 'sdd1 block:scsi:pci ext4  5000 internal' 'sde1 block:scsi:usb:pci btrfs  4000 other'`,
}

// serve runs the package's script for each connection, as systemd does. The script's PATH has
// only the fakes and text tools. calls returns and forgets what the fakes were asked.
func serve(t *testing.T) (_ Socket, calls func() string) {
	dir := t.TempDir()
	script, err := os.ReadFile("../../../dist/host-helper")
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "host-helper"), script, 0o700))
	for name, body := range fakes {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+body+"\n"), 0o700))
	}
	for _, tool := range []string{"cut", "dirname", "flock", "grep", "head", "sed"} {
		path, err := exec.LookPath(tool)
		must(t, err)
		must(t, os.Symlink(path, filepath.Join(dir, tool)))
	}
	listener, err := net.Listen("unix", filepath.Join(dir, "s"))
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			cmd := exec.Command(filepath.Join(dir, "host-helper"), dir)
			cmd.Env, cmd.Stdin, cmd.Stdout = []string{"PATH=" + dir, "OUTRIDER_DIR=data"}, conn, conn
			_ = cmd.Run() // the client sees a failure
			conn.Close()
		}
	}()
	return Socket(listener.Addr().String()), func() string {
		raw, _ := os.ReadFile(filepath.Join(dir, "calls"))
		must(t, os.RemoveAll(filepath.Join(dir, "calls")))
		return strings.ReplaceAll(strings.TrimSpace(string(raw)), dir, "MOUNT")
	}
}

func TestJobsRunTheCommands(t *testing.T) {
	s, calls := serve(t)
	ctx := t.Context()
	check := func(err error, want string) {
		t.Helper()
		if got := calls(); err != nil || got != want {
			t.Errorf("got calls %q and error %v, want %q", got, err, want)
		}
	}
	check(s.SetClock(ctx, time.Unix(1_800_000_000, 0)), "date -u -s @1800000000")
	check(s.HotspotOn(ctx, "", ""), "outrider --dir data --json hotspot on --ssid=")
	check(s.HotspotOn(ctx, "truck *", "a $secret"), "outrider --dir data --json hotspot on --ssid=truck * --password-file=-\na $secret")
	check(s.HotspotOff(ctx), "outrider --dir data --json hotspot off")
	var echoed map[string]string
	long := strings.Repeat("a $key\\\n", 600)
	check(s.WiFi(ctx, map[string]string{"keys": long}, &echoed), "outrider --json wifi request")
	if echoed["keys"] != long {
		t.Errorf("the Wi-Fi service got %q, want the request unchanged", echoed)
	}

	drives, err := s.Drives(ctx)
	if want := []wire.NodeDrive{{Name: "sda1", Label: "MY DRIVE", Bytes: 8000}, {Name: "sdb1", Bytes: 7000}}; err != nil || !slices.Equal(drives, want) {
		t.Errorf("got drives %v and error %v, want %v", drives, err, want)
	}
	result, err := s.Sync(ctx, "sda1")
	check(err, "carry-plugged /dev/sda1 MOUNT sync")
	if want := (wire.NodeSync{Took: 3, Gave: 2, Complete: true}); result != want {
		t.Errorf("got result %+v, want %+v", result, want)
	}
	if err, want := s.HotspotOn(ctx, "bad", ""), "no Wi-Fi interface is free"; err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got error %v, want %q", err, want)
	}
}

func TestHelperRefusesAllElse(t *testing.T) {
	s, calls := serve(t)
	for job, arguments := range map[string][]string{
		"clock":      {"", "0", "tomorrow", "1800000000 x", "18000000000"},
		"sync":       {"", "sda", "sdc1", "sdd1", "sde1", "../sda1", "sda.", "-v", "sda1\nsdb1"},
		"hotspot-on": {"two\nlines", strings.Repeat("x", maxArgument+1)},
		"other":      {""},
	} {
		for _, argument := range arguments {
			_, err := s.run(t.Context(), job, argument, "")
			if got := calls(); err == nil || got != "" {
				t.Errorf("%s %q: got calls %q and error %v, want only an error", job, argument, got, err)
			}
		}
	}
	if err := Socket("").HotspotOff(t.Context()); !errors.Is(err, chat.ErrState) {
		t.Errorf("without a helper: got %v, want %v", err, errNoHelper)
	}
}

func FuzzResponse(f *testing.F) {
	f.Add("0\nsda1 8000 MY\\x20DRIVE\n")
	f.Add("9\n{\"error\":{\"message\":\"no\"}}\n")
	f.Fuzz(func(t *testing.T, response string) {
		output, err := parseResponse(response)
		if got, want := err == nil, strings.HasPrefix(response+"\n", "0\n"); got != want {
			t.Errorf("got success %v, want %v", got, want)
		}
		parseDrives(output)
	})
}
