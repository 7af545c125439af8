package nodecmd

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/doctor"
	"outrider/node/outrider/internal/cli"
)

func ClockCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "clock",
		Short: "Confirm this node's clock",
		Long: `A node checks its clock against NTP, GPS, other members and admins' signed dates.
"outrider doctor" reports when they disagree, or when nothing confirms the clock.`,
		Example: "  outrider clock confirm 2026-11-22",
	}
	c.AddCommand(&cobra.Command{
		Use:   "confirm DATE [TIME]",
		Short: "Tell the node that this machine's clock is right",
		Long: `Confirm makes the node trust this machine's clock, whatever dates it has seen
before. Use it after a long time in storage, or after a wrong date has reached
the node. DATE is today's date, as YYYY-MM-DD. It must match the clock, or
else the time that the node has learnt from others, which is then confirmed.
If it matches both and they differ, add the time of day as HH:MM.

Take the date from a calendar, not from this machine. By a wrong date, the node
can delete messages early or accept expired certificates.`,
		Example:     "  outrider clock confirm 2026-11-22",
		Args:        cobra.RangeArgs(1, 2),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			now, err := chooseTime(args, time.Now(), nodeTime(cmd.Context(), a))
			if err != nil {
				return err
			}
			in := wire.ClockConfirmation{Now: now}
			return a.Do(cmd.Context(), http.MethodPost, "/v1/clock/confirm", in, &in, func() { a.Printf("the clock is confirmed: %s\n", now.Format("2006-01-02 15:04 MST")) })
		},
	})
	return c
}

// chooseTime returns the machine's time or the node's, whichever matches the typed date and time of day.
func chooseTime(args []string, machine, node time.Time) (time.Time, error) {
	const sameTime, typingSlack = 2 * time.Minute, 10 * time.Minute
	layout := time.DateOnly
	if len(args) > 1 {
		layout += " 15:04"
	}
	typed, err := time.ParseInLocation(layout, strings.Join(args, " "), machine.Location())
	if err != nil {
		return typed, cli.UsageError("DATE must be today's date, as YYYY-MM-DD, and TIME the time of day, as HH:MM")
	}
	matches := func(t time.Time) bool { return t.Format(time.DateOnly) == args[0] }
	if len(args) > 1 {
		nearest := min(machine.Sub(typed).Abs(), node.Sub(typed).Abs(), typingSlack)
		matches = func(t time.Time) bool { return t.Sub(typed).Abs() <= nearest }
	}
	refusal := &cli.Failure{Exit: cli.ExitConflict, Code: "wrong_state", Message: "this machine's clock says " + machine.Format(layout), Hint: "set the clock (date -s), then try again"}
	switch {
	case matches(machine) && matches(node) && node.Sub(machine).Abs() > sameTime:
		refusal.Message = fmt.Sprintf("this machine's clock says %s, and the node has learnt %s", machine.Format("15:04 MST"), node.Format("15:04 MST"))
		refusal.Hint = "add the time from a watch: outrider clock confirm " + args[0] + " HH:MM"
	case matches(machine):
		return machine, nil
	case matches(node):
		return node, nil
	}
	return typed, refusal
}

// nodeTime returns the time that the running node shows, or else the machine's.
func nodeTime(ctx context.Context, a *cli.App) time.Time {
	h, err := healthOf(ctx, a)
	if err != nil || h.Clock.Now.IsZero() {
		return time.Now()
	}
	return h.Clock.Now.Local()
}

var timeSourceNames = map[string]string{
	"clock": "the unconfirmed clock", "phone": "a phone", "admin": "the confirmed clock", "operator": "the operator",
	"gps": "GPS", "ntp": "NTP", "core": "the core",
}

func describeTimeSource(s *wire.TimeSource) string {
	name := cmp.Or(timeSourceNames[s.Kind], s.Kind)
	if s.Node == "" {
		return name + " at this node"
	}
	return fmt.Sprintf("%s through node %.8s", name, s.Node)
}

// describeClock adds the sources of the node's time to what the doctor knows.
func describeClock(r *doctor.Running, c wire.HealthClock) {
	if c.From == nil {
		return
	}
	r.ClockCorrected = !c.BelowFloor
	if c.Provisional {
		r.ClockSource = describeTimeSource(c.From)
	}
	if d := c.Disagrees; d != nil {
		direction := "ahead of"
		if d.AheadS < 0 {
			direction = "behind"
		}
		by := (time.Duration(d.AheadS) * time.Second).Abs()
		r.ClockDissent = fmt.Sprintf("%s is %v %s %s", describeTimeSource(d), by, direction, describeTimeSource(c.From))
	}
}
