package doctor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"outrider/node/internal/machine"
)

// checkSwap names swap that can take the open keys of a node.
func checkSwap(_ context.Context, e Env) []Finding {
	open := OpenSwap(e.Proc, e.Sys, e.Running.PID)
	if len(open) == 0 {
		return nil
	}
	return []Finding{found("swap-open", "swap", join(open))}
}

// OpenSwap names swap that writes what is in a process's memory to a disk as it is.
// The packaged service uses no swap at all, and a process that has locked its memory
// (mlockall(2)) none either. pid may be 0. proc and sys are where /proc and /sys lie.
func OpenSwap(proc, sys string, pid int) (open []string) {
	if pid > 0 && (swapless(proc, sys, strconv.Itoa(pid)) || Locked(proc, strconv.Itoa(pid))) {
		return nil
	}
	raw, err := os.ReadFile(filepath.Join(proc, "swaps"))
	if err != nil {
		return nil
	}
	for _, name := range swaps(string(raw)) {
		if !sealedSwap(sys, name) {
			open = append(open, name)
		}
	}
	return open
}

// Locked reports whether all of a process's memory stays where it is. What is locked
// is counted by address, so it is never less than what is there.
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

// swaps lists files and devices in the form of proc_swaps(5).
func swaps(text string) (out []string) {
	for line := range strings.Lines(text) {
		name, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		if name, _, _ = strings.Cut(name, "\t"); strings.HasPrefix(name, "/") {
			out = append(out, strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(name))
		}
	}
	return out
}

// sealedSwap reports whether what goes there is compressed in memory, or
// encrypted on its way to the disk.
func sealedSwap(sys, name string) bool {
	if base := filepath.Base(name); strings.HasPrefix(name, "/dev/zram") {
		back, err := os.ReadFile(filepath.Join(sys, "block", base, "backing_dev"))
		to := strings.TrimSpace(string(back))
		return err != nil || to == "none" || to == "" || sealedSwap(sys, to)
	}
	if real, err := filepath.EvalSymlinks(name); err == nil {
		name = real
	}
	if strings.HasPrefix(name, "/dev/") {
		return sealedDevice(filepath.Join(sys, "class/block", filepath.Base(name)), 0)
	}
	device, ok := deviceOf(sys, name)
	return ok && sealedDevice(device, 0)
}

// deviceOf returns the sysfs directory of the block device that holds a file.
func deviceOf(sys, name string) (string, bool) {
	var st unix.Stat_t
	err := unix.Stat(name, &st)
	return filepath.Join(sys, "dev/block", fmt.Sprintf("%d:%d", unix.Major(uint64(st.Dev)), unix.Minor(uint64(st.Dev)))), err == nil
}

// sealedDevice looks for dm-crypt in a block device, or below each part of it.
func sealedDevice(at string, depth int) bool {
	if uuid, err := os.ReadFile(filepath.Join(at, "dm/uuid")); err == nil && strings.HasPrefix(string(uuid), "CRYPT-") {
		return true
	}
	below, err := os.ReadDir(filepath.Join(at, "slaves"))
	if err != nil || len(below) == 0 || depth > 8 {
		return false
	}
	for _, d := range below {
		if !sealedDevice(filepath.Join(at, "slaves", d.Name()), depth+1) {
			return false
		}
	}
	return true
}

// swapless reports whether a process may not be swapped out (MemorySwapMax=0).
func swapless(proc, sys, pid string) bool {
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
