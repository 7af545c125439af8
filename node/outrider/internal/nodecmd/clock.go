package nodecmd

import (
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func ClockCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "clock",
		Short: "Confirm this node's clock",
		Long: `A node checks its clock against NTP, GPS and the dates that admins have signed.
"outrider doctor" reports when they disagree, or when nothing confirms the clock.`,
		Example: "  outrider clock confirm 2026-11-22",
	}
	c.AddCommand(&cobra.Command{
		Use:   "confirm DATE",
		Short: "Tell the node that this machine's clock is right",
		Long: `Confirm makes the node trust this machine's clock, whatever dates it has seen
before. Use it after a long time in storage, or after a wrong date has reached
the node. DATE is today's date, as YYYY-MM-DD. It must match the clock.

Take the date from a calendar, not from this machine. By a wrong date, the node
can delete messages early or accept expired certificates.`,
		Example:     "  outrider clock confirm 2026-11-22",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			now := time.Now()
			if _, err := time.Parse(time.DateOnly, args[0]); err != nil {
				return cli.UsageError("DATE must be today's date, as YYYY-MM-DD")
			}
			if shown := now.Format(time.DateOnly); shown != args[0] {
				return &cli.Failure{Exit: cli.ExitConflict, Code: "wrong_state", Message: "this machine's clock says " + shown, Hint: "set the clock (date -s), then try again"}
			}
			in := wire.ClockConfirmation{Now: now}
			return a.Do(cmd.Context(), http.MethodPost, "/v1/clock/confirm", in, &in, func() { a.Printf("the clock is confirmed: %s\n", now.Format("2006-01-02 15:04 MST")) })
		},
	})
	return c
}
