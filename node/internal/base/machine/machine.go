// Package machine asks Linux how much memory this process may have, and gives back what it does
// not need. Start with [MemoryCap] and [Trim].
package machine

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// MemoryCap is the lowest limit of the process's control groups in bytes, and at most three
// quarters of the machine's memory.
func MemoryCap() int64 {
	var info unix.Sysinfo_t
	_ = unix.Sysinfo(&info) // it fails only for a bad address
	limit := uint64(info.Totalram) * uint64(info.Unit) / 4 * 3
	if strconv.IntSize == 32 {
		limit = min(limit, 2<<30) // addresses run out first
	}
	for _, g := range Groups("/proc", "/sys", "self") {
		limit = min(limit, g.Limit)
	}
	return int64(limit)
}

// A Group is a control group with a limit.
type Group struct {
	Name        string
	Limit, Used uint64 // bytes
}

// Groups lists the control groups with a memory limit that a process is in,
// of either version (cgroups(7)).
func Groups(proc, sys, pid string) (out []Group) {
	raw, err := os.ReadFile(filepath.Join(proc, pid, "cgroup"))
	if err != nil {
		return nil
	}
	for line := range strings.Lines(string(raw)) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) != 3 {
			continue
		}
		switch {
		case f[0] == "0":
			for _, root := range []string{"fs/cgroup", "fs/cgroup/unified"} {
				out = append(out, limits(filepath.Join(sys, root), f[2], "memory.max", "memory.current")...)
			}
		case strings.Contains(","+f[1]+",", ",memory,"):
			out = append(out, limits(filepath.Join(sys, "fs/cgroup/memory"), f[2], "memory.limit_in_bytes", "memory.usage_in_bytes")...)
		}
	}
	return out
}

// limits walks up from a group to the root. Inactive pages of files can be
// had back, so they do not count as used.
func limits(root, name, limitFile, usedFile string) (out []Group) {
	const none = 1 << 60 // version 1 writes a huge number for "no limit"
	for at := filepath.Clean("/" + name); ; at = filepath.Dir(at) {
		limit, ok := Number(filepath.Join(root, at, limitFile))
		used, ok2 := Number(filepath.Join(root, at, usedFile))
		if ok && ok2 && limit < none {
			used -= min(used, statNumber(filepath.Join(root, at, "memory.stat"), "inactive_file"))
			out = append(out, Group{at, limit, used})
		}
		if at == "/" {
			return out
		}
	}
}

// Number reads a kernel file that holds one number.
func Number(path string) (uint64, bool) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return 0, false
	}
	n, err := strconv.ParseUint(strings.TrimSpace(string(raw)), 10, 64)
	return n, err == nil // "max" is no number
}

func statNumber(path, key string) uint64 {
	raw, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(raw)) {
		if v, ok := strings.CutPrefix(line, key+" "); ok {
			n, _ := strconv.ParseUint(strings.TrimSpace(v), 10, 64)
			return n
		}
	}
	return 0
}
