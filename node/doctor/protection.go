package doctor

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"outrider/node/internal/base/machine"
	"outrider/node/internal/base/sandbox"
	"outrider/node/internal/base/storagekey"
)

func checkSandbox(context.Context, Env) []Finding { return unconfined(sandbox.Gaps()) }

func unconfined(gaps []string) []Finding {
	if _, err := exec.LookPath("ffmpeg"); err != nil || len(gaps) == 0 {
		return nil
	}
	return []Finding{found("ffmpeg-unconfined", "gaps", strings.Join(gaps, ", and "))}
}

// checkFlash tells where overwriting a key does not erase it.
func checkFlash(_ context.Context, e Env) []Finding {
	if device, ok := deviceOf(e.Sys, e.Dir); ok && !isEncryptedDevice(device, 0) && isFlash(device, 0) && storagekey.Method(e.Dir) == storagekey.None {
		return []Finding{found("flash-unencrypted", "dir", e.Dir)}
	}
	return nil
}

// isFlash counts every USB disk, because sticks claim to rotate. Of a virtual disk nothing is known.
func isFlash(device string, depth int) bool {
	device, err := filepath.EvalSymlinks(device)
	if err != nil || depth > 8 {
		return false
	}
	on := func(bus string) bool { return strings.Contains(device, "/"+bus) }
	solid := func(disk string) bool {
		rotates, ok := machine.Number(filepath.Join(disk, "queue/rotational"))
		return ok && rotates == 0
	}
	below, _ := os.ReadDir(filepath.Join(device, "slaves")) // only LVM and RAID have any
	return on("mmc") || on("usb") || on("nvme") || on("ata") && (solid(device) || solid(filepath.Dir(device))) ||
		slices.ContainsFunc(below, func(d os.DirEntry) bool { return isFlash(filepath.Join(device, "slaves", d.Name()), depth+1) })
}
