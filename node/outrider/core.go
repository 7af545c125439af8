package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
)

func coreCmd(a *app) *cobra.Command {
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
	c.AddCommand(coreStatusCmd(a), coreSyncCmd(a), coreUseCmd(a), coreDevCmd(a), coreProvisionCmd(a), coreDeskCmd(a))
	return c
}

func coreStatusCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the connection to the core",
		Long: `Status shows whether the core is reachable, or since when and why it is not,
what is queued, and the traffic since the node started. It also lists the
gateways that serve this node, with their last sync and what waits there.`,
		Example:     "  outrider core status\n  outrider core status --json",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s wire.Core
			return a.do(cmd.Context(), http.MethodGet, "/v1/core", nil, &s, func() { showCore(a, s) })
		},
	}
}

func showCore(a *app, s wire.Core) {
	defer showGateways(a, s.Gateways.List())
	if !s.Configured && len(s.Gateways.List()) > 0 {
		a.printf("core     through a gateway\n")
		return
	}
	if !s.Configured {
		a.printf("no core is configured (see outrider core use)\n")
		return
	}
	switch {
	case s.Up:
		a.printf("core     reachable\n")
	case s.Reached.IsZero():
		a.printf("core     unreachable; never reached\n")
	default:
		a.printf("core     unreachable; last reached %s\n", dated(s.Reached.Time))
	}
	if s.Error != "" {
		a.printf("why      %s\n", clean(s.Error))
	}
	a.printf("as       %s\n", clean(cmp.Or(s.Node, "nobody: the seed cannot be used")))
	a.printf("reads    %s\n", plural(s.Mailboxes, "mailbox", "mailboxes"))
	a.printf("up       %d stored, %d there already, %d sent again, %d waiting\n", s.Stored, s.Present, s.Resent, s.Waiting)
	a.printf("down     %d received, %d arriving\n", s.Pulled, s.Arriving)
	showCoreLink(a, s)
	if s.Full {
		a.printf("warning  the core is full; everything is kept here\n")
	}
	if s.Squatted > 0 {
		a.printf("warning  %s already taken at the core; they were stored under other names\n", plural(int(s.Squatted), "bundle's name was", "bundles' names were"))
	}
	if s.Malformed > 0 {
		a.printf("warning  %s mislabelled at the core and dropped\n", plural(int(s.Malformed), "bundle was", "bundles were"))
	}
}

func showCoreLink(a *app, s wire.Core) {
	if s.Pending > 0 {
		a.printf("pending  %s at the core\n", plural(s.Pending, "item", "items"))
	}
	if s.Route != "" {
		a.printf("route    %s\n", clean(s.Route))
	}
	setting := "core.min_precedence"
	if s.BudgetBytes > 0 {
		a.printf("budget   %.1f of %d MB used today (UTC)\n", float64(s.UsedBytes)/1e6, s.BudgetBytes/1e6)
		if s.UsedBytes >= s.BudgetBytes {
			setting = "core.daily_mb"
		}
	}
	if s.MinPrecedence != "" {
		a.printf("warning  messages below %s do not cross this link (see %s)\n", clean(s.MinPrecedence), setting)
	}
}

func coreSyncCmd(a *app) *cobra.Command {
	wait := time.Minute
	c := &cobra.Command{
		Use:   "sync",
		Short: "Sync with the core now and wait for the result",
		Long: `Sync connects to the core now and returns when everything is transferred or
progress stops. The node also syncs automatically whenever the backhaul is up;
this command is for scripts and short connection windows.`,
		Example:     "  outrider core sync\n  outrider core sync --wait 5m --json",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return coreSync(cmd.Context(), a, wait)
		},
	}
	c.Flags().DurationVar(&wait, "wait", wait, "how long to wait at most, 1s to 10m")
	return c
}

func coreSync(ctx context.Context, a *app, wait time.Duration) error {
	if wait < time.Second || wait > 10*time.Minute {
		return usageError("--wait must be 1s to 10m")
	}
	var s wire.Core
	if err := a.do(ctx, http.MethodPost, "/v1/core/sync", wire.CoreSync{WaitS: int64(wait / time.Second)}, &s, func() { showCore(a, s) }); err != nil {
		return err
	}
	if !s.Up {
		return &failure{exit: exitBusy, code: "unreachable", message: fmt.Sprintf("the core was not reached in %s: %s", wait, s.Error),
			hint: "everything is kept and uploaded automatically when the backhaul returns", next: "outrider core status"}
	}
	if !s.InSync {
		return &failure{exit: exitBusy, code: "incomplete", message: "the sync is not complete yet", hint: "the node continues in the background", next: "outrider core status"}
	}
	return nil
}
