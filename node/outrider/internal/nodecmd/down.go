package nodecmd

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/fleet/boot"
	"outrider/node/home"
	"outrider/node/internal/base/sleep"
	"outrider/node/outrider/internal/cli"
)

// stopTimeout is longer than systemd and the update supervisor give a node to stop.
const stopTimeout = 90 * time.Second

func DownCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:        "down",
		SuggestFor: []string{"stop", "shutdown"},
		Short:      "Stop the node",
		Long: `Down stops the node cleanly and waits until it has closed its data directory.
Users are logged out; stored messages are kept. The packaged service is stopped
through systemctl, and starts again at the next boot.

Run it as root or as the account that runs the node.`,
		Example:     "  outrider down",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitBusy),
		RunE:        func(cmd *cobra.Command, _ []string) error { return down(cmd.Context(), a) },
	}
}

func down(ctx context.Context, a *cli.App) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	conn, err := cli.DialSocket(ctx, c.Dir)
	if err != nil {
		return c.TransportError(ctx, err)
	}
	_ = conn.Close() // nothing was written
	pid := cli.NodeProcess(ctx, c.Dir)
	if pid <= 0 {
		return &cli.Failure{Exit: cli.ExitFailed, Code: "failed", Message: "cannot find the node's process", Hint: "if it runs in a container, stop it there"}
	}
	if err := stopProcess(ctx, c.Dir, pid); err != nil {
		return &cli.Failure{Exit: cli.ExitRefused, Code: "no_permission", Message: "cannot stop the node: " + err.Error(), Hint: "run this command as root"}
	}
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	for home.Locked(c.Dir) || supervisor(c.Dir) != 0 {
		if !sleep.For(ctx, 50*time.Millisecond) {
			return &cli.Failure{Exit: cli.ExitBusy, Code: "busy", Message: "the node was told to stop but is still running", Next: "outrider logs"}
		}
	}
	return a.Answer(nil, func() { a.Printf("node stopped\n") })
}

// stopProcess stops whatever would otherwise restart the node's process.
func stopProcess(ctx context.Context, dir string, pid int) error {
	cgroups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid)) // none without systemd
	if strings.Contains(string(cgroups), ":/system.slice/outrider.service\n") {
		if out, err := exec.CommandContext(ctx, "systemctl", "stop", "outrider.service").CombinedOutput(); err != nil {
			return fmt.Errorf("systemctl: %w: %s", err, strings.TrimSpace(string(out)))
		}
		return nil
	}
	// A supervisor would take the end of its child for a crash, and roll an update back.
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if parent := supervisor(dir); parent > 0 && strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", parent)) {
		pid = parent
	}
	return syscall.Kill(pid, syscall.SIGTERM)
}

// supervisor returns the process that holds the update supervisor's lock, or 0. It
// asks the kernel (proc_locks(5)) because the supervisor may be of an earlier release.
func supervisor(dir string) (pid int) {
	var st syscall.Stat_t
	locks, err := os.ReadFile("/proc/locks")
	if err != nil || syscall.Stat(filepath.Join(dir, boot.Folder), &st) != nil {
		return 0
	}
	for line := range strings.Lines(string(locks)) {
		// Not by device: btrfs and overlayfs report another one here than to stat.
		if f := strings.Fields(line); len(f) > 5 && f[1] == "FLOCK" && strings.HasSuffix(f[5], fmt.Sprintf(":%d", st.Ino)) {
			pid, _ = strconv.Atoi(f[4])
		}
	}
	return pid
}
