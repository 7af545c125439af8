package usercmd

import (
	"cmp"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// RosterCmd returns "outrider roster".
func RosterCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "roster", Short: "Show who was heard when, the silent first", Args: cobra.NoArgs,
		Long: `Roster lists everybody with the time when they were last heard, their phone, the
age of their position and their node. A person is silent after 15 minutes
without a message, a receipt from their phone or a position from their own
device. A node that is in reach never counts as its person. Nothing is sent.`,
		Example:     "  outrider roster\n  outrider roster --json",
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Roster
			return a.Do(cmd.Context(), http.MethodGet, "/v1/roster", nil, &out, func() {
				now := a.NodeNow()
				var rows [][]string
				for _, p := range out.People {
					rows = append(rows, []string{p.Label(), heardText(p, now), cmp.Or(p.Phone, "-"), agoText(p.Position, now), nodeText(p.Node, now)})
				}
				a.TableOr("nobody known yet", []string{"NAME", "LAST HEARD", "PHONE", "POSITION", "NODE"}, rows)
			})
		},
	}
}

func heardText(p wire.RosterEntry, now time.Time) string {
	switch {
	case p.Self:
		return "you"
	case p.State != "silent":
		return agoText(p.LastHeard, now)
	case p.LastHeard.IsZero():
		return "silent, not heard"
	}
	return "silent, " + agoText(p.LastHeard, now)
}

func nodeText(n *wire.RosterNode, now time.Time) string {
	switch {
	case n == nil:
		return "-"
	case n.Here:
		return "this node"
	case n.InReach:
		return n.Name + ", in reach"
	case n.LastHeard.IsZero():
		return n.Name
	}
	return n.Name + ", heard " + agoText(n.LastHeard, now)
}

func agoText(t wire.Time, now time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return cli.Age(now.Sub(t.Time)) + " ago"
}
