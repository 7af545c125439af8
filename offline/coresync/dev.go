package coresync

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Size limits of a development core's streams, in bytes.
const (
	devBoxBytes   = 10 << 30
	devFilesBytes = 100 << 30
)

const (
	devRestartDelay = time.Second      // before a server that died is started again
	devStopTimeout  = 10 * time.Second // for a server to exit after SIGTERM
	devStartTimeout = 30 * time.Second // for all servers to listen
)

// ErrNoServer means that no nats-server executable was found.
var ErrNoServer = errors.New("coresync: there is no nats-server on the PATH nor beside this program; " +
	"install the package outrider-core, build it with `make bin/nats-server`, or name one of version 2.14 or later with --nats-server")

// packagedServer is where the package outrider-core puts the server program.
const packagedServer = "/usr/lib/outrider/nats-server"

// FindServer returns the path of the nats-server executable. If the argument is not empty, only
// that name is tried. Otherwise FindServer searches the PATH, the location of the package
// outrider-core, and this program's directory.
func FindServer(named string) (string, error) {
	if named != "" {
		path, err := exec.LookPath(named)
		if err != nil {
			return "", fmt.Errorf("coresync: %s cannot be run: %v", named, err)
		}
		return filepath.Abs(path)
	}
	if path, err := exec.LookPath("nats-server"); err == nil {
		return filepath.Abs(path)
	}
	if path, err := exec.LookPath(packagedServer); err == nil {
		return path, nil
	}
	if self, err := os.Executable(); err == nil {
		if path, err := exec.LookPath(filepath.Join(filepath.Dir(self), "nats-server")); err == nil {
			return path, nil
		}
	}
	return "", ErrNoServer
}

// Run runs the development core until ctx ends: three processes of the nats-server executable
// at serverPath, and the mailbox service. It calls ready as soon as nodes can be served. A
// server that dies is restarted.
func (d *Dev) Run(ctx context.Context, serverPath string, log *slog.Logger, ready func()) error {
	if err := d.checkNotRunning(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var servers sync.WaitGroup
	for i := range devServers {
		servers.Go(func() { d.supervise(ctx, serverPath, i, log) })
	}
	defer servers.Wait()
	defer cancel()
	if err := d.awaitListening(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	service, err := d.service(log)
	if err != nil {
		return err
	}
	return service.Run(ctx, ready)
}

func (d *Dev) service(log *slog.Logger) (*MailboxService, error) {
	c, err := d.nodeConfig("desk")
	if err != nil {
		return nil, err
	}
	return NewMailboxService(MailboxConfig{Config: c, Replicas: devServers, BoxBytes: devBoxBytes, FilesBytes: devFilesBytes}, log)
}

// checkNotRunning returns an error if a server of this directory is already running.
func (d *Dev) checkNotRunning() error {
	for i := range devServers {
		if pid, ok := d.runningPID(i); ok {
			return fmt.Errorf("coresync: the core in %s runs already (process %d)", d.dir, pid)
		}
	}
	return nil
}

// runningPID returns the process id of server i, if it runs.
func (d *Dev) runningPID(i int) (pid int, ok bool) { return runningServer(d.pidFile(i), d.confFile(i)) }

// runningServer returns the process id in a server's pid file. The process's command line must
// name the server's configuration file, because the pid file may be stale.
func runningServer(pidFile, confFile string) (pid int, ok bool) {
	raw, err := os.ReadFile(pidFile)
	if err != nil {
		return 0, false
	}
	if pid, err = strconv.Atoi(strings.TrimSpace(string(raw))); err != nil || pid <= 1 {
		return 0, false
	}
	args, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return pid, err == nil && bytes.Contains(args, []byte(confFile))
}

// reload makes the running servers reread their configuration, so that they accept new nodes.
func (d *Dev) reload() error {
	for i := range devServers {
		if pid, ok := d.runningPID(i); ok {
			if err := syscall.Kill(pid, syscall.SIGHUP); err != nil {
				return fmt.Errorf("coresync: tell server %d: %w", i+1, err)
			}
		}
	}
	return nil
}

// supervise runs server i, and restarts it whenever it exits, until ctx ends.
func (d *Dev) supervise(ctx context.Context, server string, i int, log *slog.Logger) {
	// Pdeathsig stops the server if this program is killed. The signal is sent when the thread
	// that started the server exits, so that thread must live as long as the server.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for ctx.Err() == nil {
		err := d.runServer(ctx, server, i)
		if ctx.Err() != nil {
			return
		}
		log.Warn("a server ended; it is started again", "server", i+1, "err", err)
		pause(ctx, context.Background(), devRestartDelay)
	}
}

// runServer runs server i once, and appends its output to its log file.
func (d *Dev) runServer(ctx context.Context, server string, i int) error {
	out, err := os.OpenFile(d.path(fmt.Sprintf("core-n%d.log", i+1)), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer out.Close()
	cmd := exec.CommandContext(ctx, server, "-c", d.confFile(i))
	cmd.Stdout, cmd.Stderr = out, out
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = devStopTimeout
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM, Setpgid: true}
	return cmd.Run()
}

// awaitListening waits until all servers accept connections. It returns nil if ctx is cancelled.
func (d *Dev) awaitListening(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, devStartTimeout, errors.New("coresync: the servers did not start; see core-n1.log in "+d.dir))
	defer cancel()
	for _, addr := range d.Servers() {
		for {
			var dialer net.Dialer
			c, err := dialer.DialContext(ctx, "tcp", addr)
			if err == nil {
				c.Close()
				break
			}
			if !pause(ctx, context.Background(), 20*time.Millisecond) {
				if errors.Is(ctx.Err(), context.DeadlineExceeded) {
					return context.Cause(ctx)
				}
				return nil
			}
		}
	}
	return nil
}

// Count returns the number of messages that the core has on subjects, which may contain
// wildcards. It is meant for tests and experiments.
func (d *Dev) Count(ctx context.Context, subjects string) (int, error) {
	c, err := d.nodeConfig("desk")
	if err != nil {
		return 0, err
	}
	service, err := NewMailboxService(MailboxConfig{Config: c}, slog.New(slog.DiscardHandler))
	if err != nil {
		return 0, err
	}
	return service.count(ctx, subjects)
}
