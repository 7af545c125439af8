package doctor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"outrider/node/internal/base/machine"
)

// checkSwap reports swap through which users' unlocked keys could reach a disk.
func checkSwap(_ context.Context, e Env) []Finding {
	open := OpenSwap(e.Proc, e.Sys, e.Running.PID)
	if len(open) == 0 {
		return nil
	}
	return []Finding{found("swap-open", "swap", join(open))}
}

// OpenSwap lists the swap areas that could write the memory of process pid to a disk
// unencrypted. It returns none if the process cannot swap, because its control group forbids it
// (as in the packaged service) or it has locked its memory (mlockall(2)). pid is 0 if there is
// no process. proc and sys are the mount points of procfs and sysfs.
func OpenSwap(proc, sys string, pid int) (open []string) {
	if pid > 0 && (cgroupForbidsSwap(proc, sys, strconv.Itoa(pid)) || Locked(proc, strconv.Itoa(pid))) {
		return nil
	}
	raw, err := os.ReadFile(filepath.Join(proc, "swaps"))
	if err != nil {
		return nil
	}
	for _, name := range parseSwaps(string(raw)) {
		if !isSafeSwap(sys, name) {
			open = append(open, name)
		}
	}
	return open
}

// Locked reports whether a process has locked all its memory. VmLck counts address space, so in
// that case it is at least the resident size.
func Locked(proc, pid string) bool {
	raw, err := os.ReadFile(filepath.Join(proc, pid, "status"))
	if err != nil {
		return false
	}
	kB := map[string]int{}
	for line := range strings.Lines(string(raw)) {
		if f := strings.Fields(line); len(f) == 3 && f[2] == "kB" {
			kB[f[0]], _ = strconv.Atoi(f[1])
		}
	}
	return kB["VmLck:"] > 0 && kB["VmLck:"] >= kB["VmRSS:"]
}

// parseSwaps returns the files and devices listed in the text of proc_swaps(5).
func parseSwaps(text string) (out []string) {
	for line := range strings.Lines(text) {
		name, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		name, _, _ = strings.Cut(name, "\t")
		if strings.HasPrefix(name, "/") {
			out = append(out, strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(name))
		}
	}
	return out
}

// isSafeSwap reports whether a swap area stays in RAM (zram) or is encrypted before it reaches
// a disk.
func isSafeSwap(sys, name string) bool {
	if base := filepath.Base(name); strings.HasPrefix(name, "/dev/zram") {
		back, err := os.ReadFile(filepath.Join(sys, "block", base, "backing_dev"))
		to := strings.TrimSpace(string(back))
		return err != nil || to == "none" || to == "" || isSafeSwap(sys, to)
	}
	if real, err := filepath.EvalSymlinks(name); err == nil {
		name = real
	}
	if strings.HasPrefix(name, "/dev/") {
		return isEncryptedDevice(filepath.Join(sys, "class/block", filepath.Base(name)), 0)
	}
	device, ok := deviceOf(sys, name)
	return ok && isEncryptedDevice(device, 0)
}

// deviceOf returns the sysfs directory of the block device that holds a file.
func deviceOf(sys, name string) (string, bool) {
	var st unix.Stat_t
	err := unix.Stat(name, &st)
	return filepath.Join(sys, "dev/block", fmt.Sprintf("%d:%d", unix.Major(uint64(st.Dev)), unix.Minor(uint64(st.Dev)))), err == nil
}

// isEncryptedDevice reports whether the block device with the given sysfs directory is a
// dm-crypt device, or is built only from such devices.
func isEncryptedDevice(at string, depth int) bool {
	if uuid, err := os.ReadFile(filepath.Join(at, "dm/uuid")); err == nil && strings.HasPrefix(string(uuid), "CRYPT-") {
		return true
	}
	below, err := os.ReadDir(filepath.Join(at, "slaves"))
	if err != nil || len(below) == 0 || depth > 8 {
		return false
	}
	for _, d := range below {
		if !isEncryptedDevice(filepath.Join(at, "slaves", d.Name()), depth+1) {
			return false
		}
	}
	return true
}

// cgroupForbidsSwap reports whether a control group of the process has a swap limit of zero
// (MemorySwapMax=0).
func cgroupForbidsSwap(proc, sys, pid string) bool {
	raw, err := os.ReadFile(filepath.Join(proc, pid, "cgroup"))
	if err != nil {
		return false
	}
	for line := range strings.Lines(string(raw)) {
		name, ok := strings.CutPrefix(strings.TrimSpace(line), "0::")
		for at := filepath.Clean("/" + name); ok && at != "/"; at = filepath.Dir(at) {
			for _, root := range []string{"fs/cgroup", "fs/cgroup/unified"} {
				if most, ok := machine.Number(filepath.Join(sys, root, at, "memory.swap.max")); ok && most == 0 {
					return true
				}
			}
		}
	}
	return false
}
