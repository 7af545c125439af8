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

	"outrider/node/internal/machine"
)

// What a login needs: the derivation of a key (decisions 25), and room for
// what goes on beside it. A node that does not run yet needs its own, too.
const (
	deriveBytes = 64 << 20
	besideBytes = 16 << 20
	nodeBytes   = 48 << 20
)

func checkMemory(ctx context.Context, e Env) (out []Finding) {
	need := uint64(deriveBytes + besideBytes)
	if !e.Running.Answers {
		need += nodeBytes
	}
	if free, ok := available(filepath.Join(e.Proc, "meminfo")); ok && free < need {
		out = append(out, found("memory-low", "free", size(free), "need", size(need)))
	}
	pid := "self"
	if e.Running.PID > 0 {
		pid = strconv.Itoa(e.Running.PID)
	}
	for _, g := range machine.Groups(e.Proc, e.Sys, pid) {
		if free := g.Limit - min(g.Used, g.Limit); free < need {
			out = append(out, found("memory-cgroup", "group", g.Name, "free", size(free), "need", size(need)))
		}
		if l := uint64(e.Config.MemoryLimit()); l > g.Limit {
			out = append(out, found("memory-setting", "setting", size(l), "limit", size(g.Limit), "group", g.Name))
		}
	}
	return append(out, checkSwap(ctx, e)...)
}

// available reads how much memory can be had without swapping (proc_meminfo(5)).
func available(path string) (bytes uint64, ok bool) {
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

// checkCPU asks what crypto/aes would ask.
func checkCPU(context.Context, Env) []Finding {
	has := true
	switch runtime.GOARCH {
	case "amd64":
		has = cpu.X86.HasAES && cpu.X86.HasPCLMULQDQ
	case "arm64":
		has = cpu.ARM64.HasAES && cpu.ARM64.HasPMULL
	case "arm":
		has = false // Go has no AES of its own for it, whatever the processor has
	}
	if has {
		return nil
	}
	return []Finding{found("cpu-no-aes")}
}

// filesNeeded is what connections of page, links, gossip, store and socket may
// need at once.
const filesNeeded = 1024

func checkFiles(_ context.Context, e Env) []Finding {
	var lim unix.Rlimit
	pid := e.Running.PID // 0: this process, which the node's will resemble
	if unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &lim) != nil || lim.Max >= filesNeeded {
		return nil
	}
	return []Finding{found("files-limit", "limit", number(lim.Max), "need", number(filesNeeded))}
}
