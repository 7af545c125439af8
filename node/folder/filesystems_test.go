//go:build field

package folder

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestRealFilesystems unpacks odd names on an image of each. It needs root, and Debian's
// dosfstools, exfatprogs and ntfs-3g. Where the kernel has no driver, fusefat and exfat-fuse stand in.
func TestRealFilesystems(t *testing.T) {
	names := []string{"Map.png", "map.png", "D/x", "d/x", "a:b", "a?b", `a\b`, "dot.", "dot", "space ", "nul.txt", "Київ", "latin\xe9", ".hidden", strings.Repeat("n", 255)}
	for kind, mount := range map[string]string{
		"fat32": `mkfs.vfat -F 32 $D; mount -t vfat $D "$AT" || fusefat -o rw+ $D "$AT"`,
		"exfat": `mkfs.exfat $D; mount -t exfat $D "$AT" || mount -t exfat-fuse $D "$AT"`,
		"ntfs":  `mkfs.ntfs -Q $D; mount -t ntfs-3g -o windows_names $D "$AT"`,
	} {
		t.Run(kind, func(t *testing.T) {
			at, device := t.TempDir(), ""
			sh := func(script string) string {
				cmd := exec.Command("sh", "-ec", script)
				cmd.Env = append(os.Environ(), "D="+device, "AT="+at)
				out, err := cmd.CombinedOutput()
				if err != nil {
					t.Fatalf("%s: %v\n%s", script, err, out)
				}
				return strings.TrimSpace(string(out))
			}
			image := filepath.Join(t.TempDir(), "stick")
			device = sh("truncate -s 64M " + image + "; losetup --find --show " + image)
			defer sh(`umount "$AT" || true; losetup -d $D`)
			sh(mount)

			dir, b := filepath.Join(at, "got"), archive(t, append(names, "link -> D/x")...)
			report, _, err := Unpack(bytes.NewReader(b), dir, false)
			if errors.Is(err, errRenaming) && kind == "fat32" { // fusefat still shows what FAT does to names
				check(t, os.Mkdir(dir, 0o700))
				report, err = fill(dir, bytes.NewReader(b))
			}
			check(t, err)
			t.Logf("%q, %v", report.Renamed, report.LeftOut)
			got, as := tree(t, dir), map[string]string{}
			for _, r := range report.Renamed {
				as[r.Path] = r.As
			}
			for _, name := range names {
				place := name
				if top, rest, _ := strings.Cut(name, "/"); as[top] != "" {
					place = filepath.Join(as[top], rest)
				}
				if got[place] != name {
					t.Errorf("%q is not at %q: %q", name, place, got)
				}
			}
			if (got["link"] == "-> D/x") == (len(report.LeftOut) == 1) {
				t.Errorf("the link is %q, and left out are %v", got["link"], report.LeftOut)
			}
			if info, err := os.Stat(filepath.Join(dir, "Map.png")); err != nil || !info.ModTime().Equal(noon) {
				t.Errorf("its time: %v, %v", info, err)
			}
			one, other := filepath.Join(dir, "Map.png"), filepath.Join(dir, "dot")
			if err := Rename(one, filepath.Join(dir, ".hidden")); !errors.Is(err, fs.ErrExist) {
				t.Errorf("over another file: %v", err)
			}
			check(t, Rename(one, other+"ted"))
		})
	}
}
