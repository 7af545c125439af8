package admincmd

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

const lostPath = "/v1/admin/lost"

func NodeLostCmd(a *cli.App) *cobra.Command {
	var file string
	var yes bool
	var in wire.Loss
	c := &cobra.Command{
		Use:   "lost NODE",
		Short: "Revoke a lost node and its users, after a preview",
		Long: `Lost shows what revoking a node and its users does to rooms, the archive, the
core and agreements with other networks, and what else the node held. With --yes
it revokes them together and rotates the network secret once. Run it on an
admin's node.

It finds the user whose join link made the node. Add its other users with
--user; the preview lists candidates. If the node's user has moved, and was not
logged in when it was lost, use --keep-user and name the old device.`,
		Example:     "  outrider node lost bravo\n  outrider node lost bravo --user mora --yes",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			in.Node, in.DryRun = args[0], !yes
			return revokeLoss(cmd.Context(), a, in, file, "add --yes to revoke")
		},
	}
	c.Flags().BoolVar(&yes, "yes", false, "revoke; this cannot be undone")
	c.Flags().StringArrayVar(&in.Users, "user", nil, "also revoke this user (repeatable)")
	c.Flags().BoolVar(&in.KeepUser, "keep-user", false, "do not revoke the user whose join link made the node")
	c.Flags().StringArrayVar(&in.Devices, "device", nil, "also revoke the device with this id (repeatable)")
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func revokeDeviceCmd(a *cli.App) *cobra.Command {
	var file string
	var dryRun bool
	c := &cobra.Command{
		Use:   "device ID",
		Short: "Revoke one of a user's devices",
		Long: `Revoke a user's keys on one node, for example after they moved to another.
Nodes stop encrypting for that device and reject its messages. The user's other
devices keep working. "outrider user credentials NAME" lists the ids.`,
		Example:     "  outrider revoke device ID --dry-run",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			return revokeLoss(cmd.Context(), a, wire.Loss{Devices: args, DryRun: dryRun}, file, withoutDryRun)
		},
	}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show the consequences and change nothing")
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

const withoutDryRun = "repeat without --dry-run to revoke"

// revokeLoss revokes or previews. A preview ends with howTo.
func revokeLoss(ctx context.Context, a *cli.App, in wire.Loss, passwordFile, howTo string) error {
	verb := "would be revoked"
	if !in.DryRun {
		cli.WarnOfArchiveUser(a, cli.Consequences(ctx, a, in), "")
		var asked wire.AdminCall
		if err := a.AdminPassword(ctx, &asked, passwordFile); err != nil {
			return err
		}
		verb, in.AdminPassword = "revoked", asked.AdminPassword
	}
	var out wire.LossReport
	return a.Do(ctx, http.MethodPost, lostPath, in, &out, func() {
		if out.NodeID != "" {
			a.Printf("%s: node %s (%.8s)\n", verb, cli.Clean(out.Node), cli.Clean(out.NodeID))
		}
		for _, name := range out.Names {
			a.Printf("%s: user %s\n", verb, cli.Clean(name))
		}
		for _, id := range out.Devices {
			a.Printf("%s: device %s\n", verb, cli.Clean(id))
		}
		showConsequences(a, out.Consequences)
		if in.DryRun {
			a.Printf("nothing was changed; %s\n", howTo)
		} else {
			a.Printf("unreachable nodes learn of it at their next contact\n")
		}
	})
}

func showConsequences(a *cli.App, list []wire.Consequence) {
	for _, c := range list {
		a.Printf("- %s\n", cli.Clean(c.Text))
		if c.Next != "" {
			a.Printf("    %s\n", cli.Clean(c.Next))
		}
	}
}

// warnOfDropped warns if the removal of an admin invalidates the archive user.
func warnOfDropped(ctx context.Context, a *cli.App, dropped []wire.Decision) {
	var users []string
	for _, d := range dropped {
		if d.Kind == "users" {
			users = append(users, d.ID)
		}
	}
	cli.WarnOfArchiveUser(a, cli.ConsequencesForUsers(ctx, a, users...), "")
}
