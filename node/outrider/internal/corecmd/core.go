// Package corecmd implements "outrider core" ([CoreCmd]). The core is an optional cluster of
// NATS servers that relays encrypted bundles between distant sites. The subcommands show and
// use a node's connection to it, and provision or run a core.
package corecmd

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
)

// CoreCmd returns "outrider core" with all its subcommands.
func CoreCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "core",
		Short: "Connect distant sites through optional relay servers",
		Long: `The core is an optional cluster of NATS servers. While it is reachable, a node
uploads the bundles that it would give a neighbour and downloads those for its
users. The core sees only encrypted bundles and opaque tags. The node keeps each
bundle until it is acknowledged or expires.

The core's operator creates credentials for each node with
"outrider core provision". Install them on the node with "outrider core use".`,
		Example: "  outrider core status\n  outrider core sync\n  outrider core dev --dir /tmp/core\n  outrider core provision core1.example.org --node unit7",
	}
	c.AddCommand(coreStatusCmd(a), coreSyncCmd(a), coreUseCmd(a), coreDevCmd(a), coreProvisionCmd(a), mailboxServiceCmd(a))
	return c
}

func coreStatusCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the connection to the core",
		Long: `Status shows whether the core is reachable, or since when and why it is not,
what is queued, and the traffic since the node started. It also lists the
gateways that serve this node, with their last sync and what waits there.`,
		Example:     "  outrider core status\n  outrider core status --json",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s wire.Core
			return a.Do(cmd.Context(), http.MethodGet, "/v1/core", nil, &s, func() { showCore(a, s) })
		},
	}
}

// showCore prints the state of the node's connection to the core, and its gateways.
func showCore(a *cli.App, s wire.Core) {
	defer showGateways(a, s.Gateways.List())
	if saved, _, err := datadir.LoadSettings(a, ""); !s.Configured && err == nil && len(saved.Core.Servers) > 0 {
		a.Printf("core     configured; restart the node to use it\n")
		return
	}
	if !s.Configured && len(s.Gateways.List()) > 0 {
		a.Printf("core     through a gateway\n")
		return
	}
	if !s.Configured {
		a.Printf("no core is configured (see outrider core use)\n")
		return
	}
	switch {
	case s.Up:
		a.Printf("core     reachable\n")
	case s.Code == "service":
		a.Printf("core     answers, but its service fails; the backhaul works\n")
	case s.Reached.IsZero():
		a.Printf("core     unreachable; never reached\n")
	default:
		a.Printf("core     unreachable; last reached %s\n", dated(s.Reached.Time))
	}
	if s.Error != "" {
		a.Printf("why      %s\n", cli.Clean(s.Error))
	}
	a.Printf("as       %s\n", cli.Clean(cmp.Or(s.Node, "nobody: the seed cannot be used")))
	a.Printf("reads    %s\n", cli.Plural(s.Mailboxes, "mailbox", "mailboxes"))
	a.Printf("up       %d stored, %d there already, %d sent again, %d waiting\n", s.Stored, s.Present, s.Resent, s.Waiting)
	a.Printf("down     %d received, %d arriving\n", s.Pulled, s.Arriving)
	if s.Checked > 0 {
		a.Printf("checked  %d at the core again; %d had been lost there\n", s.Checked, s.Lost)
	}
	showCoreLink(a, s)
	if s.Full {
		a.Printf("warning  the core is full, or this node's quota is used up; everything is kept here\n")
	}
	if s.Squatted > 0 {
		a.Printf("warning  %s already taken at the core; they were stored under other names\n", cli.Plural(int(s.Squatted), "bundle's name was", "bundles' names were"))
	}
	if s.Malformed > 0 {
		a.Printf("warning  %s mislabelled at the core and dropped\n", cli.Plural(int(s.Malformed), "bundle was", "bundles were"))
	}
}

// showCoreLink prints the backlog, route and data budget of the backhaul, the long-range link
// to the core.
func showCoreLink(a *cli.App, s wire.Core) {
	if s.Pending > 0 {
		a.Printf("pending  %s at the core\n", cli.Plural(s.Pending, "item", "items"))
	}
	if s.Route != "" {
		a.Printf("route    %s\n", cli.Clean(s.Route))
	}
	setting := "core.min_precedence"
	if s.BudgetBytes > 0 {
		a.Printf("budget   %.1f of %d MB used today (UTC)\n", float64(s.UsedBytes)/1e6, s.BudgetBytes/1e6)
		if s.UsedBytes >= s.BudgetBytes {
			setting = "core.daily_mb"
		}
	}
	if s.MinPrecedence != "" {
		a.Printf("warning  messages below %s do not cross this link (see %s)\n", cli.Clean(s.MinPrecedence), setting)
	}
}

func coreSyncCmd(a *cli.App) *cobra.Command {
	wait := time.Minute
	c := &cobra.Command{
		Use:   "sync",
		Short: "Sync with the core now and wait for the result",
		Long: `Sync connects to the core now and returns when all messages and uploads are
transferred or progress stops. It does not wait for downloads of files. It also
checks that the core still has all that it has acknowledged, at about 25 bytes
an item, and uploads what is missing. The node does both automatically whenever
the backhaul is up; this command is for scripts and short connection windows.`,
		Example:     "  outrider core sync\n  outrider core sync --wait 5m --json",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return coreSync(cmd.Context(), a, wait)
		},
	}
	c.Flags().DurationVar(&wait, "wait", wait, "how long to wait at most, 1s to 10m")
	return c
}

// coreSync syncs with the core, and fails unless the sync completes within timeout.
func coreSync(ctx context.Context, a *cli.App, timeout time.Duration) error {
	if timeout < time.Second || timeout > 10*time.Minute {
		return cli.UsageError("--wait must be 1s to 10m")
	}
	var s wire.Core
	if err := a.Do(ctx, http.MethodPost, "/v1/core/sync", wire.CoreSync{WaitS: int64(timeout / time.Second)}, &s, func() { showCore(a, s) }); err != nil {
		return err
	}
	if s.Code == "service" {
		return &cli.Failure{Exit: cli.ExitBusy, Code: "unreachable", Message: s.Error,
			Hint: "everything is kept, and uploaded when the core's operator has repaired the service", Next: "outrider core status"}
	}
	if !s.Up {
		return &cli.Failure{Exit: cli.ExitBusy, Code: "unreachable", Message: fmt.Sprintf("the core was not reached in %s: %s", timeout, s.Error),
			Hint: "everything is kept and uploaded automatically when the backhaul returns", Next: "outrider core status"}
	}
	if !s.InSync {
		return &cli.Failure{Exit: cli.ExitBusy, Code: "incomplete", Message: "the sync is not complete yet", Hint: "the node continues in the background", Next: "outrider core status"}
	}
	return nil
}
