package datadir

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"outrider/node/doctor"
	"outrider/node/internal/base/machine"
	"outrider/node/internal/base/sleep"
)

// swapCheckInterval is how often swap is checked, since it can be enabled at any time.
const swapCheckInterval = time.Minute

// KeepFromSwap keeps unlocked keys out of unencrypted swap until stop is called. If there is
// such swap, the process locks its memory, or logs a warning if it is not permitted to.
func KeepFromSwap(log *slog.Logger) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var watch sync.WaitGroup
	watch.Go(func() { watchSwap(ctx, log) })
	return func() {
		cancel()
		watch.Wait()
	}
}

func watchSwap(ctx context.Context, log *slog.Logger) {
	previous := ""
	for {
		swap := strings.Join(doctor.OpenSwap("/proc", "/sys", os.Getpid()), ", ")
		if swap != "" && !lockMemory() && swap != previous {
			log.Warn("unlocked keys may be swapped to disk: memory cannot be locked, and swap is neither zram nor encrypted; see outrider doctor", "swap", swap)
		}
		previous = swap
		if doctor.Locked("/proc", "self") {
			machine.UnlockFiles() // including files that the store has mapped since the last check
		}
		if !sleep.For(ctx, swapCheckInterval) {
			return
		}
	}
}

// enoughLocked is the smallest limit on locked memory, in bytes, under which the process locks
// its memory. A node never approaches it. It must be this high because the limit counts address
// space, of which Go reserves several gigabytes, and a locked process that exceeds the limit
// can allocate nothing.
const enoughLocked = 64 << 30

// lockMemory locks each page of this process into RAM from its first use, and reports whether
// it succeeded.
func lockMemory() bool {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit); err != nil || limit.Cur < enoughLocked && !mayLock() {
		return false
	}
	return unix.Mlockall(unix.MCL_CURRENT|unix.MCL_FUTURE|unix.MCL_ONFAULT) == nil
}

// mayLock reports whether the process has CAP_IPC_LOCK, which exempts it from the limit.
func mayLock() bool {
	head := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	return unix.Capget(&head, &data[0]) == nil && data[0].Effective&(1<<unix.CAP_IPC_LOCK) != 0
}
