package nodecmd

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"outrider/node/api/wire"
	"outrider/node/internal/base/sleep"
	"outrider/node/outrider/internal/cli"
)

// Screen sizes, in characters. serialWidth and serialHeight apply when the terminal reports no
// size, as on a serial line.
const (
	serialWidth  = 80
	serialHeight = 24
	minWidth     = 40
	minHeight    = 16
	spacedHeight = 20 // height from which sections are separated by blank lines
)

// topSample is one snapshot of the node's statistics.
type topSample struct {
	at     time.Time
	health wire.Health
	links  []wire.Link
}

// TopCmd returns "outrider top", which shows live statistics.
func TopCmd(a *cli.App) *cobra.Command {
	var once bool
	interval := 2
	c := &cobra.Command{
		Use:   "top",
		Short: "Show live node statistics",
		Long: `Top shows queues by precedence, link rates, storage, clock, memory and
neighbours, refreshed every two seconds. It redraws only what changed, so it
works over a 9,600 baud serial line, in 40 columns and 16 lines. Press q to
quit. --once prints one snapshot, with rates measured over one interval.`,
		Example:     "  outrider top\n  outrider top --once\n  outrider top --once --json",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if interval < 1 || interval > 3600 {
				return cli.UsageError("--interval must be 1 to 3600")
			}
			pause := time.Duration(interval) * time.Second
			if once || a.JSON {
				return topPlain(cmd.Context(), a, pause, once)
			}
			return topScreen(cmd.Context(), a, pause)
		},
	}
	c.Flags().BoolVar(&once, "once", false, "print one snapshot and exit")
	c.Flags().IntVar(&interval, "interval", interval, "seconds between refreshes")
	return c
}

// sampleTop fetches a snapshot from the node.
func sampleTop(ctx context.Context, a *cli.App) (s topSample, err error) {
	if s.health, err = healthOf(ctx, a); err != nil {
		return s, err
	}
	c, err := a.Client()
	if err != nil {
		return s, err
	}
	var out wire.Links
	ctx, cancel := context.WithTimeout(ctx, cli.AnswerTime)
	defer cancel()
	_, err = c.Call(ctx, http.MethodGet, "/v1/links", nil, &out)
	s.links, s.at = out.Links, time.Now()
	return s, err
}

// topPlain prints one snapshot after another without cursor control, for files and programs.
func topPlain(ctx context.Context, a *cli.App, pause time.Duration, once bool) error {
	before, err := sampleTop(ctx, a)
	if err != nil {
		return err
	}
	for {
		if !sleep.For(ctx, pause) {
			return nil
		}
		now, err := sampleTop(ctx, a)
		if err != nil {
			return err
		}
		if a.JSON {
			err = a.Emit(now.health)
		} else {
			for _, line := range renderTop(before, now, serialWidth, 0) {
				a.Printf("%s\n", strings.TrimRight(line, " "))
			}
			err = a.WriteErr
		}
		if err != nil || once {
			return err
		}
		before = now
	}
}

// topScreen redraws the terminal until the user quits or the node stops answering.
func topScreen(ctx context.Context, a *cli.App, pause time.Duration) error {
	in, ok1 := a.In.(*os.File)
	out, ok2 := a.Out.(*os.File)
	if !ok1 || !ok2 || !isTerminal(in) || !isTerminal(out) {
		return &cli.Failure{Exit: cli.ExitUsage, Code: "no_terminal", Message: "top needs a terminal", Next: "outrider top --once"}
	}
	before, err := sampleTop(ctx, a)
	if err != nil {
		return err
	}
	restore, err := rawMode(in)
	if err != nil {
		return fmt.Errorf("terminal: %w", err)
	}
	s := &screen{}
	defer func() {
		a.Printf("\x1b[%d;1H\r\n", max(1, s.height)) // move the cursor below the display
		restore()
	}()
	for now := before; ctx.Err() == nil; {
		w, h := terminalSize(out)
		a.Printf("%s", s.paint(renderTop(before, now, w, h), w, h))
		if a.WriteErr != nil || waitForQuit(ctx, in, now.at.Add(pause)) {
			return a.WriteErr
		}
		before = now
		if now, err = sampleTop(ctx, a); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
	}
	return nil
}

// waitForQuit waits until the given time, and reports whether q or Ctrl-C was typed or ctx
// ended meanwhile.
func waitForQuit(ctx context.Context, in *os.File, until time.Time) bool {
	const pollInterval = 200 * time.Millisecond // short, so that cancellation is noticed promptly
	for ctx.Err() == nil {
		left := time.Until(until)
		if left <= 0 {
			return false
		}
		fds := []unix.PollFd{{Fd: int32(in.Fd()), Events: unix.POLLIN}}
		n, err := unix.Poll(fds, int(min(left, pollInterval).Milliseconds())+1)
		if err != nil || n == 0 {
			continue // interrupted, or nothing typed
		}
		var b [16]byte
		got, err := in.Read(b[:])
		if err != nil || got == 0 {
			return true // the terminal was disconnected
		}
		if strings.ContainsAny(string(b[:got]), "qQ\x03") {
			return true
		}
	}
	return true
}

// renderTop formats the display as lines of at most width-1 characters, with rates measured
// between the two samples. If height is not 0, it omits the neighbours that do not fit.
func renderTop(before, now topSample, width, height int) []string {
	h, elapsedS := now.health, now.at.Sub(before.at).Seconds()
	lines := []string{
		fmt.Sprintf("%s  up %s  outrider %s", contactText(h), duration(h.UptimeS), cli.Clean(h.Version)),
		fmt.Sprintf("clock %s%s  memory %s  users %d/%d", h.Clock.Source, floorText(h), cli.BytesText(int64(h.Memory.ResidentBytes)), h.UsersUnlocked, h.UsersUnlocked+h.UsersLocked),
		fmt.Sprintf("store %s of %s  disk %s free", cli.BytesText(int64(h.Store.Bytes)), cli.BytesText(int64(h.Store.LimitBytes)), cli.BytesText(int64(h.Store.FreeBytes))),
		"",
		fmt.Sprintf("%-9s %7s %8s %8s", "HELD", "bundles", "bytes", "oldest"),
	}
	for _, q := range h.Queue {
		lines = append(lines, fmt.Sprintf("%-9s %7d %8s %8s", q.Precedence, q.Bundles, cli.BytesText(q.Bytes), duration(q.OldestS)))
	}
	lines = append(lines, "", fmt.Sprintf("%-5s %4s %6s %9s %9s", "LINKS", "now", "wait", "in/s", "out/s"))
	for i, l := range h.Links {
		var was wire.HealthLinks
		if i < len(before.health.Links) {
			was = before.health.Links[i]
		}
		lines = append(lines, fmt.Sprintf("%-5s %4d %6d %9s %9s", l.Class, l.Contacts, l.Waiting, rate(l.Received, was.Received, elapsedS), rate(l.Sent, was.Sent, elapsedS)))
	}
	lines = append(lines, "", fmt.Sprintf("%-14s %-4s %9s %9s  %s", "NEIGHBOUR", "", "in/s", "out/s", "address"))
	foot := fmt.Sprintf("q quits  refused %d  foreign %d  again %d", h.Refused+h.Crowded, h.Foreign, h.Counters.Duplicates)
	rows := neighbourRows(before, now, elapsedS)
	if height > 0 && height < spacedHeight {
		lines = slices.DeleteFunc(lines, func(l string) bool { return l == "" })
	}
	if room := height - len(lines) - 1; height > 0 && len(rows) > room {
		rows = rows[:max(0, room)]
	}
	lines = append(append(lines, rows...), foot)
	for i := range lines {
		lines[i] = clip(lines[i], width-1)
	}
	if height > 0 && len(lines) > height {
		lines = lines[:height]
	}
	return lines
}

// neighbourRows returns one row for each neighbour, those in contact first. elapsedS is the
// time between the two samples, in seconds.
func neighbourRows(before, now topSample, elapsedS float64) (rows []string) {
	was := map[string]wire.Link{}
	for _, l := range before.links {
		was[l.Node] = l
	}
	up, down := []string{}, []string{}
	for _, l := range now.links {
		name := l.Name
		if name == "" {
			name = cli.ShortID(l.Node)
		}
		row := fmt.Sprintf("%-14s %-4s %9s %9s  %s", clip(cli.Clean(name), 14), cli.LinkState(l.Up, l.Blocked),
			rate(l.RxBytes, was[l.Node].RxBytes, elapsedS), rate(l.TxBytes, was[l.Node].TxBytes, elapsedS), cli.Clean(l.Addr))
		if l.Up {
			up = append(up, row)
		} else {
			down = append(down, row)
		}
	}
	return append(up, down...)
}

func contactText(h wire.Health) string {
	n := 0
	for _, l := range h.Links {
		n += l.Contacts
	}
	switch {
	case !h.Enrolled:
		return "looks for its network"
	case n == 0:
		return "alone"
	}
	return cli.Plural(n, "contact", "contacts")
}

// floorText returns a warning if the clock is earlier than a time that the node knows to have passed.
func floorText(h wire.Health) string {
	if h.Clock.BelowFloor {
		return " WRONG"
	}
	return ""
}

// rate formats the growth of a byte counter, per second.
func rate(now, before uint64, seconds float64) string {
	if seconds <= 0 || now <= before {
		return "-"
	}
	return cli.BytesText(int64(float64(now-before) / seconds))
}

// duration formats seconds in at most seven characters.
func duration(s int64) string {
	switch {
	case s < 60:
		return fmt.Sprintf("%d s", s)
	case s < 3600:
		return fmt.Sprintf("%d min", s/60)
	case s < 48*3600:
		return fmt.Sprintf("%d h", s/3600)
	}
	return fmt.Sprintf("%d d", s/86400)
}

// clip cuts s to at most the given number of characters.
func clip(s string, maxRunes int) string {
	if r := []rune(s); len(r) > maxRunes {
		return string(r[:max(0, maxRunes)])
	}
	return s
}
