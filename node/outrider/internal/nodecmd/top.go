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
	"outrider/node/outrider/internal/cli"
)

// The screen when the terminal does not say its size: a serial line.
const (
	serialWidth  = 80
	serialHeight = 24
	narrowest    = 40
	shortest     = 16
	roomy        = 20 // lines from which on groups are set apart
)

// topSample is what one look at the node brought.
type topSample struct {
	at     time.Time
	health wire.Health
	links  []wire.Link
}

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

// look asks the node.
func lookTop(ctx context.Context, a *cli.App) (s topSample, err error) {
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

// topPlain writes pictures one after the other, for files and programs.
func topPlain(ctx context.Context, a *cli.App, pause time.Duration, once bool) error {
	before, err := lookTop(ctx, a)
	if err != nil {
		return err
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		}
		now, err := lookTop(ctx, a)
		if err != nil {
			return err
		}
		if a.JSON {
			err = a.Emit(now.health)
		} else {
			for _, line := range picture(before, now, serialWidth, 0) {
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

// topScreen keeps a terminal up to date until q or an end of the node.
func topScreen(ctx context.Context, a *cli.App, pause time.Duration) error {
	in, ok1 := a.In.(*os.File)
	out, ok2 := a.Out.(*os.File)
	if !ok1 || !ok2 || !isTerminal(in) || !isTerminal(out) {
		return &cli.Failure{Exit: cli.ExitUsage, Code: "no_terminal", Message: "top needs a terminal", Next: "outrider top --once"}
	}
	before, err := lookTop(ctx, a)
	if err != nil {
		return err
	}
	back, err := rawMode(in)
	if err != nil {
		return fmt.Errorf("terminal: %w", err)
	}
	s := &screen{}
	defer func() {
		a.Printf("\x1b[%d;1H\r\n", max(1, s.height)) // below the picture
		back()
	}()
	for now := before; ctx.Err() == nil; {
		w, h := terminalSize(out)
		a.Printf("%s", s.paint(picture(before, now, w, h), w, h))
		if a.WriteErr != nil || quits(ctx, in, now.at.Add(pause)) {
			return a.WriteErr
		}
		before = now
		if now, err = lookTop(ctx, a); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
	}
	return nil
}

// quits waits for the next look, and tells whether q or Ctrl-C was typed
// meanwhile.
func quits(ctx context.Context, in *os.File, until time.Time) bool {
	const glance = 200 * time.Millisecond // so that a signal is heeded at once
	for ctx.Err() == nil {
		left := time.Until(until)
		if left <= 0 {
			return false
		}
		fds := []unix.PollFd{{Fd: int32(in.Fd()), Events: unix.POLLIN}}
		n, err := unix.Poll(fds, int(min(left, glance).Milliseconds())+1)
		if err != nil || n == 0 {
			continue // interrupted, or nothing typed
		}
		var b [16]byte
		got, err := in.Read(b[:])
		if err != nil || got == 0 {
			return true // the line is gone
		}
		if strings.ContainsAny(string(b[:got]), "qQ\x03") {
			return true
		}
	}
	return true
}

// picture draws lines of at most width-1 characters; with a height it leaves
// out neighbours that find no room.
func picture(before, now topSample, width, height int) []string {
	h, took := now.health, now.at.Sub(before.at).Seconds()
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
		lines = append(lines, fmt.Sprintf("%-5s %4d %6d %9s %9s", l.Class, l.Contacts, l.Waiting, rate(l.Received, was.Received, took), rate(l.Sent, was.Sent, took)))
	}
	lines = append(lines, "", fmt.Sprintf("%-14s %-4s %9s %9s  %s", "NEIGHBOUR", "", "in/s", "out/s", "address"))
	foot := fmt.Sprintf("q quits  refused %d  foreign %d  again %d", h.Refused+h.Crowded, h.Foreign, h.Counters.Duplicates)
	rows := neighbours(before, now, took)
	if height > 0 && height < roomy {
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

// neighbours are the rows of single nodes, those in contact first.
func neighbours(before, now topSample, took float64) (rows []string) {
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
			rate(l.RxBytes, was[l.Node].RxBytes, took), rate(l.TxBytes, was[l.Node].TxBytes, took), cli.Clean(l.Addr))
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

func floorText(h wire.Health) string {
	if h.Clock.BelowFloor {
		return " WRONG"
	}
	return ""
}

// rate is bytes per second since the look before.
func rate(now, before uint64, seconds float64) string {
	if seconds <= 0 || now <= before {
		return "-"
	}
	return cli.BytesText(int64(float64(now-before) / seconds))
}

// duration writes seconds in at most seven characters.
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

func clip(s string, most int) string {
	if r := []rune(s); len(r) > most {
		return string(r[:max(0, most)])
	}
	return s
}
