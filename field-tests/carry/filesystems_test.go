//go:build field

package carry

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
)

// TestSticksOfEveryFileSystem takes a file of over half a stick from one node to another, on
// an image of each file system. It needs root, and Debian's dosfstools, exfatprogs and ntfs-3g.
// Where the kernel has no driver, fusefat and exfat-fuse stand in.
func TestSticksOfEveryFileSystem(t *testing.T) {
	for kind, how := range map[string]struct{ format, mount string }{
		"fat32": {"mkfs.vfat -F 32", `mount -t vfat $D "$AT" || fusefat -o rw+ $D "$AT"`},
		"exfat": {"mkfs.exfat", `mount -t exfat $D "$AT" || mount -t exfat-fuse $D "$AT"`},
		"ntfs":  {"mkfs.ntfs -Q", `mount -t ntfs3 $D "$AT" || mount -t ntfs-3g $D "$AT"`},
		"ext4":  {"mkfs.ext4 -m 0", `mount -t ext4 $D "$AT"`},
	} {
		t.Run(kind, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			alpha, bravo := two(t, ctx)
			at, device := t.TempDir(), ""
			sh := func(script string) string {
				t.Helper()
				cmd := exec.Command("sh", "-ec", script)
				cmd.Env = append(os.Environ(), "D="+device, "AT="+at, "OUTRIDER_ACCOUNT=root", "OUTRIDER_DIR="+bravo.Dir, "PATH="+filepath.Dir(scenario.Binary(t))+":"+os.Getenv("PATH"))
				out, err := cmd.CombinedOutput()
				if err != nil {
					t.Fatalf("%s: %v\n%s", script, err, out)
				}
				return strings.TrimSpace(string(out))
			}
			image := filepath.Join(t.TempDir(), "stick")
			device = sh("truncate -s 64M " + image + "; losetup --find --show " + image)
			defer sh(`umount "$AT" || true; losetup -d $D`)
			sh(how.format + " $D; " + how.mount)
			carry(t, ctx, alpha, at)
			carry(t, ctx, bravo, at)
			login(t, ctx, alpha, "alice")
			login(t, ctx, bravo, "bob")
			introduce(t, ctx, alpha, bravo, at)
			send := func(size int64) string {
				m, err := alpha.API.SendFile(ctx, "bob", fmt.Sprint("sheet-", size), io.LimitReader(rand.NewChaCha8([32]byte{byte(size >> 20)}), size))
				if err != nil {
					t.Fatal(err)
				}
				return m.ID
			}
			id := send(40 << 20)
			carry(t, ctx, alpha, at)
			sh(`umount "$AT"`)

			want := "a file does not fit"
			if kind == "fat32" && !strings.Contains(sh("cat /proc/filesystems"), "vfat") {
				want = "writing the drive failed" // fusefat tells no size, and when it is full says "not permitted"
			} else { // the package leaves FAT to the kernel
				if said := sh(`../../node/dist/carry-plugged $D "$AT"; findmnt "$AT" || echo unmounted`); !strings.HasSuffix(said, "can be removed.\nunmounted") {
					t.Errorf("plugged in: %s", said)
				}
			}
			sh(how.mount)
			confirmed(t, ctx, alpha, bravo, at, id)
			if in, err := bravo.API.Inbox(ctx); err != nil || !slices.ContainsFunc(in, func(m scenario.Message) bool { return m.File != nil && m.File.Complete }) {
				t.Errorf("bob has %+v: %v", in, err)
			}

			send(70 << 20)
			_, err := alpha.CLI(ctx, "", "carry", at)
			if t.Log(err); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "free some space") {
				t.Errorf("a file that is larger than the stick: %v", err)
			}
		})
	}
}
