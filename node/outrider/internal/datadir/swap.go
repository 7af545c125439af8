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
	"outrider/node/internal/machine"
)

// swapLook is the time between two looks whether there is swap: it can be turned on
// at any time.
const swapLook = time.Minute

// KeepFromSwap keeps unlocked keys out of unencrypted swap until stop is called. Where there is
// such swap, the process locks its memory, or logs that it may not.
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
	told := ""
	for {
		swap := strings.Join(doctor.OpenSwap("/proc", "/sys", os.Getpid()), ", ")
		if swap != "" && !lockMemory() && swap != told {
			log.Warn("unlocked keys may be swapped to disk: memory cannot be locked, and swap is neither zram nor encrypted; see outrider doctor", "swap", swap)
		}
		told = swap
		if doctor.Locked("/proc", "self") {
			machine.UnlockFiles() // also those that the store has mapped since
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(swapLook):
		}
	}
}

// enoughLocked is a limit of locked memory, in bytes, that a node never comes near. It
// counts addresses, of which Go reserves some gigabytes; above the limit the process
// would get no memory at all.
const enoughLocked = 64 << 30

// lockMemory keeps all memory of this process where it is, from its first use on.
func lockMemory() bool {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit); err != nil || limit.Cur < enoughLocked && !mayLock() {
		return false
	}
	return unix.Mlockall(unix.MCL_CURRENT|unix.MCL_FUTURE|unix.MCL_ONFAULT) == nil
}

// mayLock reports whether no limit counts for this process.
func mayLock() bool {
	head := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	return unix.Capget(&head, &data[0]) == nil && data[0].Effective&(1<<unix.CAP_IPC_LOCK) != 0
}
