package kv_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"outrider/store/internal/kv"
)

// Another program can fill the disk after the store has checked its free space.
func TestWriteSurvivesADiskThatHasJustFilled(t *testing.T) {
	const diskEnv = "OUTRIDER_KV_DISK"
	disk := os.Getenv(diskEnv)
	if disk == "" {
		cmd := exec.CommandContext(t.Context(), "unshare", "--map-root-user", "--mount", os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), diskEnv+"="+t.TempDir())
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("in a mount namespace: %v\n%.2000s", err, out)
		}
		return
	}
	must(t, unix.Mount("none", disk, "tmpfs", 0, "size=16m"))
	d := open(t, filepath.Join(disk, "index"))
	filler := filepath.Join(disk, "filler")
	for round := range 6 { // all in one log
		if err := os.WriteFile(filler, make([]byte, 16<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
			t.Fatalf("fill the disk: %v", err)
		}
		var b kv.Batch
		for i := range kv.MaxBatch / kv.MaxValue {
			b.Set(fmt.Append(nil, round, i), make([]byte, kv.MaxValue))
		}
		must(t, d.Write(&b))
		must(t, os.Remove(filler))
		must(t, d.Write(batch("after", "space was freed")))
	}
	must(t, d.Close())
}
