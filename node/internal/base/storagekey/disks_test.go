package storagekey

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestPartitionsAndVolumesOfOneDiskShareIt(t *testing.T) {
	sys := t.TempDir()
	for _, file := range []string{"card/boot/partition", "card/root/partition", "stick/first/partition"} {
		must(t, os.MkdirAll(filepath.Join(sys, filepath.Dir(file)), 0o755))
		must(t, os.WriteFile(filepath.Join(sys, file), nil, 0o644))
	}
	for link, target := range map[string]string{
		"dev/block/179:1": "card/boot", "dev/block/179:2": "card/root", "dev/block/8:0": "stick", "dev/block/8:1": "stick/first",
		"dev/block/254:0": "volume", "volume/slaves/root": "card/root",
	} {
		must(t, os.MkdirAll(filepath.Join(sys, filepath.Dir(link)), 0o755))
		must(t, os.Symlink(filepath.Join(sys, target), filepath.Join(sys, link)))
	}
	boot, root, volume, stick, overlay := unix.Mkdev(179, 1), unix.Mkdev(179, 2), unix.Mkdev(254, 0), unix.Mkdev(8, 1), unix.Mkdev(0, 40)
	for name, c := range map[string]struct {
		a, b uint64
		want bool
	}{
		"two partitions":           {boot, root, true},
		"a volume and a partition": {boot, volume, true},
		"a stick":                  {stick, root, false},
		"a stick and a volume":     {unix.Mkdev(8, 0), volume, false},
		"no block device":          {overlay, root, false},
		"one file system":          {overlay, overlay, true},
	} {
		if got := shareDisk(sys, c.a, c.b); got != c.want {
			t.Errorf("%s: shareDisk = %v, want %v", name, got, c.want)
		}
	}
}
