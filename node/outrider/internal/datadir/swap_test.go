package datadir

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"outrider/node/doctor"
	"outrider/node/internal/base/machine"
)

const lockEnv = "OUTRIDER_TEST_LOCK"

// TestMemoryIsLocked in a process of its own, if it may: then no swap can take
// anything of it, what it gets later included.
func TestMemoryIsLocked(t *testing.T) {
	if os.Getenv(lockEnv) != "" {
		AllowLocking()
		var limit unix.Rlimit
		if err := unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit); err != nil {
			t.Fatal(err)
		}
		may := mayLock() || limit.Cur >= enoughLocked
		if lockMemory() != may {
			t.Fatalf("may lock: %v, and did not act by it", may)
		}
		machine.UnlockFiles()
		later := make([]byte, 32<<20)
		for i := 0; i < len(later); i += 4096 {
			later[i] = 1
		}
		if locked := doctor.Locked("/proc", "self"); locked != may {
			t.Errorf("locked: %v, may lock: %v", locked, may)
		}
		heap := statusKB(t, "RssAnon:")
		runtime.KeepAlive(later)
		debug.FreeOSMemory()
		if now := statusKB(t, "RssAnon:"); now > heap-16<<10 {
			t.Errorf("locked memory is not given back: %d kB, then %d", heap, now)
		}
		if locked := doctor.Locked("/proc", "self"); locked != may {
			t.Errorf("locked afterwards: %v, may lock: %v", locked, may)
		}
		return
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestMemoryIsLocked$", "-test.v")
	cmd.Env = append(os.Environ(), lockEnv+"=1")
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS") {
		t.Errorf("%v\n%s", err, out)
	}
}

func statusKB(t *testing.T, field string) (n int) {
	status, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(status), field)
	if _, err := fmt.Sscan(rest, &n); err != nil {
		t.Fatal(err)
	}
	return n
}
