package stick

import (
	"strings"
	"testing"
)

func FuzzMounts(f *testing.F) {
	const table = "36 35 8:17 / /media/ann/MY\\040STICK rw - vfat /dev/sdb1 rw\n37 35 8:1 / /mediathek rw - ext4 /dev/sda1 rw\n"
	if got := mountsBelow(table, "/media"); len(got) != 1 || got[0].path != "/media/ann/MY STICK" {
		f.Errorf("%q", got)
	}
	f.Add(table)
	f.Fuzz(func(t *testing.T, table string) {
		for _, m := range mountsBelow(table, "/media") {
			if !strings.HasPrefix(m.path+"/", "/media/") {
				t.Fatalf("%q", m)
			}
		}
	})
}
