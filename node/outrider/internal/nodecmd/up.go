// Package nodecmd has the commands that create, configure, run, inspect and destroy the local
// node.
package nodecmd

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"outrider/mesh/memory"
	"outrider/node/config"
	"outrider/node/fleet/boot"
	"outrider/node/home"
	"outrider/node/internal/base/machine"
	"outrider/node/internal/base/storagekey"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/outrider/internal/provision"
	"outrider/node/report"
)

func UpCmd(a *cli.App) *cobra.Command {
	var file string
	var withSetup bool
	c := &cobra.Command{
		Use:        "up",
		SuggestFor: []string{"start", "run"},
		Short:      "Run the node",
		Long: `Up runs the node in the foreground until Ctrl-C, SIGTERM or "outrider down",
then shuts down cleanly and exits with 0. Everything that it acknowledged
survives a crash or power cut. Users' keys start locked; the node relays
regardless. A node whose storage is locked first serves its locked start page.

It prints one line when ready and logs to standard error. Under systemd it
reports readiness and notifies the watchdog. Started as root, it runs as the
owner of the data directory.

After an update or a remote settings change, this process supervises the node as
a child process. See "outrider help updates".`,
		Example:     "  outrider up\n  outrider up --dir /srv/outrider --config lab.toml",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitConflict, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case withSetup && file != "":
				return cli.UsageError("--setup writes the settings in the data directory, so it cannot be combined with --config")
			case withSetup:
				return upAfterSetup(cmd.Context(), a)
			}
			return runNode(cmd.Context(), a, file)
		},
	}
	c.Flags().StringVar(&file, "config", "", "the settings file (default: "+config.FileName+" in the data directory)")
	c.Flags().BoolVar(&withSetup, "setup", false, "if there is no node yet, serve the setup page first")
	return c
}

// runNode runs the node until ctx ends, and starts it again after a passing disk error.
func runNode(ctx context.Context, a *cli.App, file string) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	err = supervise(running, a, dir, file, func() { stop(errReexec) })
	if ctx.Err() == nil && stoppedForReexec(running) {
		return execSelf(upArgs(a, dir, file), a.Env(boot.Guarded) != "")
	}
	return err
}

// supervise runs the program and settings that the data directory names, and reports to systemd.
func supervise(ctx context.Context, a *cli.App, dir, file string, reexec func()) error {
	if a.Env(boot.Guarded) != "" { // the supervisor speaks to systemd
		return serve(ctx, a, dir, file, func(string) {}, reexec)
	}
	c, _, err := datadir.LoadSettingsFile(a, file)
	if err != nil { // said by the node that reads it, which may be of a later version
		c = config.Default()
	}
	log, n := logger(a.Err, c.Log), newNotifier(a.Env)
	_ = os.Setenv(storagekey.OpenerVariable, "1") // for the node, here or in a child; the name is valid
	g := newSupervisor(a, dir, file, log)
	watched, done := context.WithCancel(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer done() // before the wait
	stop := context.AfterFunc(ctx, func() {
		if !stoppedForReexec(ctx) { // systemd would kill a service that says so and stays
			notify(log, n, "STOPPING=1")
		}
	})
	defer stop()
	answers := alive(dir)
	var once sync.Once
	var waiting atomic.Bool // from the locked start page until the node is up
	ready := func(status string) {
		waiting.Store(status == statusLocked)
		notify(log, n, "READY=1", "STATUS="+status)
		once.Do(func() {
			watch.Go(func() {
				n.watch(watched, os.Getpid(), func(ctx context.Context) error {
					if g.Trying() || waiting.Load() {
						return nil
					}
					return answers(ctx)
				}, log)
			})
		})
	}
	if err := awaitUnlock(ctx, a, dir, file, log, ready); err != nil {
		return provision.Explain(err)
	}
	g.Up = func() { ready("up, with an admin's update or settings") }
	g.Here = func(ctx context.Context) error {
		defer debug.FreeOSMemory() // a supervisor needs little
		err := serve(ctx, a, dir, file, ready, reexec)
		if stoppedForReexec(ctx) {
			return nil // the disk's error is logged, and must not count against remote settings
		}
		return err
	}
	g.Become = func() error { return datadir.AsOwner(dir) }
	if err = g.Run(ctx); errors.Is(err, boot.ErrBusy) {
		return provision.Explain(home.ErrRunning)
	}
	if child, ok := errors.AsType[*exec.ExitError](err); ok && child.ExitCode() > 2 { // 2 is also a panic's
		return &cli.Failure{Exit: cli.ExitCode(child.ExitCode()), Shown: true}
	}
	return err
}

// serve runs the node in this process, until ctx ends or it has to start anew.
func serve(ctx context.Context, a *cli.App, dir, file string, ready func(status string), reexec func()) error {
	c, _, err := datadir.LoadSettingsFile(a, file)
	if err != nil {
		return err
	}
	c = datadir.WithPushed(c, dir, a.Env(boot.Guarded) == boot.OnTrial)
	if os.Getenv("GOMEMLIMIT") == "" && c.MemoryLimit() > 0 {
		debug.SetMemoryLimit(c.MemoryLimit())
	}
	memory.SetCap(machine.MemoryCap())
	ctx, done := context.WithCancel(ctx)
	defer done()
	o := provision.UpOptions{Dir: dir, Config: c, Version: a.Version, Log: logger(a.Err, c.Log), Box: newBox(a, dir, file, c, done)}
	o.Box.Reexec = reexec
	o.Erase = selfEraser(dir, file, c, o.Log)
	defer datadir.KeepFromSwap(o.Log)()
	go machine.Trim(ctx)
	return provision.Node.Up(ctx, o, func(info provision.UpInfo) {
		ready("up, network " + cli.Clean(info.Network))
		if a.JSON {
			_ = a.Emit(info) // a lost line is kept in a.WriteErr
			return
		}
		a.Printf("node %s is up, web app %s\n", cli.Clean(cli.ShortID(info.Node)), cli.Clean(strings.Join(info.Pages, " ")))
	})
}

func notify(log *slog.Logger, n notifier, state ...string) {
	if err := n.tell(state...); err != nil {
		log.Warn("cannot notify systemd", "err", err)
	}
}

// logger writes as the settings say.
func logger(w io.Writer, l config.Log) *slog.Logger {
	var level slog.Level
	if err := level.UnmarshalText([]byte(l.Level)); err != nil {
		level = slog.LevelInfo // Validate knows the same four words
	}
	o := &slog.HandlerOptions{Level: level, ReplaceAttr: report.Quiet}
	if l.Format == "json" {
		return slog.New(slog.NewJSONHandler(w, o))
	}
	return slog.New(slog.NewTextHandler(w, o))
}
