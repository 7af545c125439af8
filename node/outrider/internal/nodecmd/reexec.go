package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// errReexec is the cause with which a node's context ends after a passing disk error.
var errReexec = errors.New("restart after a disk error")

func stoppedForReexec(ctx context.Context) bool { return errors.Is(context.Cause(ctx), errReexec) }

// execSelf starts this program afresh in this process, and returns only if it cannot.
//
// An exit would need a service manager, and an update's supervisor would take it for a crash.
// Reopening the store would not do either: an index that has failed may never release its files.
func execSelf(args []string, supervised bool) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if supervised { // the node must still die with its supervisor, and only this thread's setting survives
		if err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0); err != nil {
			return fmt.Errorf("%w: %w", errReexec, err)
		}
	}
	argv := append([]string{os.Args[0]}, args...)
	if path, err := os.Executable(); err == nil {
		_ = unix.Exec(path, argv, os.Environ())
	}
	// The file is gone, or out of reach since root was given up. This way renames the process.
	return fmt.Errorf("%w: %w", errReexec, unix.Exec("/proc/self/exe", argv, os.Environ()))
}
