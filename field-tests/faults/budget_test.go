package faults

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
	"outrider/field-tests/wait"
)

// With 6 MB left above the floor, each of these writes would fit on the disk. All are refused,
// and messages still go.
func TestEveryWriterLeavesSpaceForMessages(t *testing.T) {
	t.Parallel()
	if !private(t) {
		return
	}
	d := newDuo(t)
	disk := newSmallDisk(t, 120) // too small for the store's reserve file
	d.a = copyBox(t, disk.dir, d.a)
	ports, err := scenario.FreePorts("127.0.0.1", 2)
	d.must(err)
	tak := takclient.Options{Stream: fmt.Sprint("127.0.0.1:", ports[0]), HTTPS: fmt.Sprint("127.0.0.1:", ports[1]), UID: "phone", Callsign: "RAVEN"}
	d.must(configure(d.a, fmt.Sprintf("[store]\nfree_floor_mb = 40\n[atak]\nenabled = true\nlisten = %q\nlisten_https = %q\n", tak.Stream, tak.HTTPS), d.b.GossipAddr()))
	d.up(d.a)
	d.login(d.a, "alice")
	cli := func(args ...string) error {
		_, err := d.a.CLI(d.ctx, scenario.UserPassword+"\n", args...)
		return err
	}
	pkg := filepath.Join(t.TempDir(), "phone.zip")
	d.must(cli("login", "alice", "--password-file", "-"))
	d.must(cli("atak", "enroll", "alice", "--address", "127.0.0.1", "--to", pkg, "--password-file", "-"))
	raw, err := os.ReadFile(pkg)
	d.must(err)
	tak.Identity, err = takclient.Import(raw)
	d.must(err)
	var phone *takclient.Client
	wait.NoError(t, "the bridge to listen", func() error { phone, err = takclient.Dial(d.ctx, tak); return err })
	defer phone.Close()
	file := make([]byte, 2*mb)
	rand.Read(file)
	before, err := d.a.API.SendFile(d.ctx, "bob", "before.bin", bytes.NewReader(file))
	d.must(err)

	disk.fill(46 * mb)
	refused := func(writer, why string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v, want %q", writer, err, why)
		}
	}
	const reserved = "reserved for messages"
	_, err = phone.Share(d.ctx, "video.zip", file[:1000], "bob")
	refused("a TAK upload", "507", err)
	_, err = d.a.API.SendFile(d.ctx, "bob", "after.bin", bytes.NewReader(file))
	refused("a file", "store_full", err)
	refused("a resumable upload", "no_room_for_upload", d.a.API.Do(d.ctx, "POST", "/v1/uploads/u?size=4&at=0", strings.NewReader("4711"), nil))
	refused("a download", reserved, cli("file", "get", before.ID, "--output", filepath.Join(disk.dir, "got")))
	refused("a backup", reserved, cli("backup", filepath.Join(disk.dir, "backup"), "--password-file", "-"))
	drive := filepath.Join(disk.dir, "drive")
	d.must(os.Mkdir(drive, 0o700))
	refused("a drive that is not mounted", "full", cli("carry", drive))

	d.must(cli("backup", filepath.Join(t.TempDir(), "backup"), "--password-file", "-"))
	d.send(d.a, "bob", "contact north")
}
