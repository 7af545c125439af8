package nodecmd

import (
	"context"
	"log/slog"
	"os"
	"runtime"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"outrider/node/config"
	"outrider/node/internal/base/layout"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
)

// selfEraser returns the function with which a running node erases itself. That function does
// not return: it replaces the process with "outrider destroy", which in one step stops all
// writers and drops the keys in memory.
func selfEraser(dir, settingsFile string, c config.Config, log *slog.Logger) func() {
	return sync.OnceFunc(func() {
		// Destroy kills the update supervisor, whose death would otherwise kill this process.
		runtime.LockOSThread()
		_ = unix.Prctl(unix.PR_SET_PDEATHSIG, 0, 0, 0, 0) // cannot fail with these arguments
		// With --json nothing is printed before the end, so a closed output cannot stop it.
		args := []string{os.Args[0], "destroy", "--yes", "--json", "--dir", layout.Root(dir), "--config", settingsFile}
		err := syscall.Exec("/proc/self/exe", args, os.Environ())
		provision.EraseSilently(context.Background(), dir, c)
		log.Error("the node was erased while it ran; run `outrider destroy` to be sure", "err", err)
		os.Exit(int(cli.ExitFault))
	})
}
