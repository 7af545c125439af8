//go:build field

package smallboard

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

const capMB = 256

// newGroup returns a command that runs its arguments under the cap, or nil if that is not possible here.
func newGroup(t *testing.T) []string {
	for _, g := range []struct{ root, limit, swap, events string }{
		{"/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.swappiness", "memory.oom_control"},
		{"/sys/fs/cgroup", "memory.max", "memory.swap.max", "memory.events"},
	} {
		dir := filepath.Join(g.root, fmt.Sprintf("outrider-smallboard-%d", os.Getpid()))
		if _, err := os.Stat(filepath.Join(g.root, "cgroup.procs")); err != nil || os.Mkdir(dir, 0o755) != nil {
			continue
		}
		t.Cleanup(func() {
			if n := field(filepath.Join(dir, g.events), "oom_kill "); n > 0 {
				t.Errorf("the kernel killed %.0f processes for memory", n)
			}
			os.Remove(dir)
		})
		if os.WriteFile(filepath.Join(dir, g.limit), fmt.Append(nil, capMB*1_000_000), 0o644) == nil {
			_ = os.WriteFile(filepath.Join(dir, g.swap), []byte("0"), 0o644) // absent in a kernel without swap
			return []string{"sh", "-c", `echo $$ > "$0/cgroup.procs" && exec "$@"`, dir}
		}
	}
	return nil
}

// field reads the number behind a name, or 0 if the process has ended.
func field(path, name string) (n float64) {
	raw, _ := os.ReadFile(path)
	_, rest, _ := strings.Cut(string(raw), name)
	_, _ = fmt.Sscan(rest, &n)
	return n
}

// resident returns one kind of memory of a process and its ffmpeg, in MB.
func resident(pid int, kind string) float64 {
	kB := field(fmt.Sprintf("/proc/%d/status", pid), kind)
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for child := range strings.FieldsSeq(string(children)) {
			if name, _ := os.ReadFile("/proc/" + child + "/comm"); string(name) == "ffmpeg\n" { // before exec it shares the node's
				kB += field("/proc/"+child+"/status", kind)
			}
		}
	}
	return kB * 1024 / 1e6
}

// sample measures until stop is called. Under a cap only anonymous memory
// counts: the kernel drops mapped files as it needs to, and enforces the rest.
func (u *unit) sample(every time.Duration) (stop func() []float64) {
	kind := "VmRSS:"
	if u.capped {
		kind = "RssAnon:"
	}
	var all []float64
	var wg sync.WaitGroup
	done := make(chan struct{})
	wg.Go(func() {
		for tick := time.Tick(every); ; {
			all = append(all, resident(u.board.Pid(), kind))
			select {
			case <-tick:
			case <-done:
				return
			}
		}
	})
	return func() []float64 {
		close(done)
		wg.Wait()
		return all
	}
}
