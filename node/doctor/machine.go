package doctor

import (
	"bufio"
	"context"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"

	"golang.org/x/sys/cpu"
	"golang.org/x/sys/unix"

	"outrider/node/internal/base/machine"
)

// Memory that a login needs: deriveBytes for password hashing, and headroomBytes for other work
// meanwhile. A node that is not running yet also needs nodeBytes.
const (
	deriveBytes   = 64 << 20
	headroomBytes = 16 << 20
	nodeBytes     = 48 << 20
)

// checkMemory checks that the machine and the node's control groups have enough memory for a
// login, and then checks swap.
func checkMemory(ctx context.Context, e Env) (out []Finding) {
	need := uint64(deriveBytes + headroomBytes)
	if !e.Running.Answers {
		need += nodeBytes
	}
	if free, ok := availableMemory(filepath.Join(e.Proc, "meminfo")); ok && free < need {
		out = append(out, found("memory-low", "free", formatBytes(free), "need", formatBytes(need)))
	}
	pid := "self"
	if e.Running.PID > 0 {
		pid = strconv.Itoa(e.Running.PID)
	}
	for _, g := range machine.Groups(e.Proc, e.Sys, pid) {
		if free := g.Limit - min(g.Used, g.Limit); free < need {
			out = append(out, found("memory-cgroup", "group", g.Name, "free", formatBytes(free), "need", formatBytes(need)))
		}
		if l := uint64(e.Config.MemoryLimit()); l > g.Limit {
			out = append(out, found("memory-setting", "setting", formatBytes(l), "limit", formatBytes(g.Limit), "group", g.Name))
		}
	}
	return append(out, checkSwap(ctx, e)...)
}

// availableMemory returns available memory plus free swap from a proc_meminfo(5) file.
func availableMemory(path string) (bytes uint64, ok bool) {
	f, err := os.Open(path)
	if err != nil {
		return 0, false
	}
	defer f.Close()
	for sc := bufio.NewScanner(f); sc.Scan(); {
		w := strings.Fields(sc.Text())
		if len(w) >= 2 && (w[0] == "MemAvailable:" || w[0] == "SwapFree:") {
			n, err := strconv.ParseUint(w[1], 10, 64)
			if err == nil {
				bytes, ok = bytes+n*1024, true
			}
		}
	}
	return bytes, ok
}

// checkCPU reports a processor on which crypto/aes cannot use hardware AES-GCM.
func checkCPU(context.Context, Env) []Finding {
	has := true
	switch runtime.GOARCH {
	case "amd64":
		has = cpu.X86.HasAES && cpu.X86.HasPCLMULQDQ
	case "arm64":
		has = cpu.ARM64.HasAES && cpu.ARM64.HasPMULL
	case "arm":
		has = false // Go has no hardware AES on 32-bit ARM, whatever the processor offers
	}
	if has {
		return nil
	}
	return []Finding{found("cpu-no-aes")}
}

// filesNeeded is how many file descriptors the web app, links, gossip, store and API socket may
// need at once.
const filesNeeded = 1024

// checkFiles checks the node's hard limit on open files.
func checkFiles(_ context.Context, e Env) []Finding {
	var lim unix.Rlimit
	pid := e.Running.PID // 0 selects this process, whose limits the node's will resemble
	if unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &lim) != nil || lim.Max >= filesNeeded {
		return nil
	}
	return []Finding{found("files-limit", "limit", number(lim.Max), "need", number(filesNeeded))}
}
