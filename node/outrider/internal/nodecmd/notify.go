package nodecmd

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"outrider/node/outrider/internal/cli"
)

// A notifier reports the node's state to systemd with KEY=VALUE datagrams (sd_notify(3)). It
// does nothing if systemd has named no socket.
type notifier struct {
	socket string        // NOTIFY_SOCKET
	period time.Duration // WATCHDOG_USEC; 0 if there is no watchdog
	pid    string        // WATCHDOG_PID, the process to be watched; empty means any
}

// watchdogMin is the shortest period, so that a wrong setting cannot cause a busy loop.
const watchdogMin = 100 * time.Millisecond

func newNotifier(env func(string) string) notifier {
	n := notifier{socket: env("NOTIFY_SOCKET"), pid: env("WATCHDOG_PID")}
	if usec, err := strconv.ParseInt(env("WATCHDOG_USEC"), 10, 64); err == nil && usec > 0 && usec < int64(time.Duration(1<<62)/time.Microsecond) {
		n.period = max(time.Duration(usec)*time.Microsecond, watchdogMin)
	}
	return n
}

// tell sends the given KEY=VALUE lines to systemd. Package net handles the leading @ of an
// abstract socket's name.
func (n notifier) tell(state ...string) error {
	if n.socket == "" {
		return nil
	}
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: n.socket, Net: "unixgram"})
	if err != nil {
		return fmt.Errorf("notify: %w", err)
	}
	_, err = c.Write([]byte(strings.Join(state, "\n")))
	if cerr := c.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return fmt.Errorf("notify: %w", err)
	}
	return nil
}

// watch pings systemd's watchdog until ctx ends. It calls checkAlive before each ping, and
// skips the ping if that fails. If the node hangs, the pings therefore stop and systemd
// restarts it.
func (n notifier) watch(ctx context.Context, pid int, checkAlive func(context.Context) error, log *slog.Logger) {
	if n.socket == "" || n.period == 0 || n.pid != "" && n.pid != strconv.Itoa(pid) {
		return
	}
	tick := time.NewTicker(n.period / 4)
	defer tick.Stop()
	for {
		checkCtx, cancel := context.WithTimeout(ctx, n.period/2)
		err := checkAlive(checkCtx)
		cancel()
		if err == nil {
			err = n.tell("WATCHDOG=1")
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			log.Warn("cannot notify the systemd watchdog", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// alive returns a liveness check, which requests the node's status through the socket in the
// data directory dir. A response shows that the API works and, once the node has fully started,
// that the mesh agent does too.
func alive(dir string) func(context.Context) error {
	c := cli.NewClient(dir)
	return func(ctx context.Context) error {
		resp, err := c.Request(ctx, http.MethodGet, "/v1/status", "", nil, 0)
		if err != nil {
			return err
		}
		return resp.Body.Close()
	}
}
