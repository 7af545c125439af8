package admincmd

import (
	"net/http"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// NodeEraseCmd returns "outrider node erase", which adds an order to erase to a revocation.
func NodeEraseCmd(a *cli.App) *cobra.Command {
	var file string
	var yes bool
	c := &cobra.Command{
		Use:   "erase ID",
		Short: "Order a revoked node to erase itself",
		Long: `Erase signs an order that a revoked node destroy its keys and data, including
messages that it has not passed on. It needs an admin with all roles, and at
least 8 characters of the node's id, which "outrider node lost" prints.

The node gets the order when it next tries to link over IP with a node that has
it. Nothing confirms that it obeyed. Without --yes nothing is changed.`,
		Example:     "  outrider node erase ID --yes",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			var asked wire.AdminCall
			if yes {
				if err := a.AdminPassword(cmd.Context(), &asked, file); err != nil {
					return err
				}
			}
			var out wire.EraseOrder
			in := wire.EraseOrder{Node: args[0], DryRun: !yes, AdminPassword: asked.AdminPassword}
			return a.Do(cmd.Context(), http.MethodPost, "/v1/admin/erase", in, &out, func() {
				if out.DryRun {
					a.Printf("would be ordered to erase itself: node %s\nnothing was changed; add --yes to sign the order\n", cli.Clean(out.Node))
				} else {
					a.Printf("ordered to erase itself: node %s\nnothing will confirm that it did\n", cli.Clean(out.Node))
				}
			})
		},
	}
	c.Flags().BoolVar(&yes, "yes", false, "sign the order; this cannot be undone")
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}
