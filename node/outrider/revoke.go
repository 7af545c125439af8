package main

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
)

func revokedText(r wire.Revoked) string {
	if r.Name == "" {
		return r.ID
	}
	return r.Name
}

func revokeCmd(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "revoke",
		Short: "Revoke a user or node permanently",
		Long: `Revoke invalidates a lost or captured user or node. Run it on an admin's running
node, with the admin password. "outrider node lost" revokes both in one step.`,
		Example: "  outrider revoke user bravo\n  outrider revoke node bravo",
	}
	c.AddCommand(
		revokeOneCmd(a, "user", "Revoke a user", `Revoke a user and all their devices. Nodes that know of the revocation reject
the user's messages and no longer encrypt to them. This also revokes an unused
join link.

The user's node keeps relaying; if it is lost, revoke it too.`),
		revokeOneCmd(a, "node", "Revoke a node", `Revoke a node. Nodes that learn of the revocation disconnect it at once and
reject it from then on. WHO is its id, or the name of the user it was issued
for.

Users with keys on that node are not revoked; if it is lost, revoke them too.`),
		revokeDeviceCmd(a),
		revokeListCmd(a),
	)
	return c
}

func revokeOneCmd(a *app, kind, short, long string) *cobra.Command {
	var file string
	var dryRun bool
	c := &cobra.Command{
		Use:   kind + " WHO",
		Short: short,
		Long: long + `

A revocation cannot be undone. To let a user return, issue a new join link with
"outrider user add NAME --again". A name is never given to another person. Each
revocation rotates the network secret, and revoked nodes never get the new one.`,
		Example:     "  outrider revoke " + kind + " bravo\n  outrider revoke " + kind + " bravo --admin-password-file admin.pw",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			preview := wire.Loss{Users: args, DryRun: true}
			if kind == "node" {
				preview = wire.Loss{Node: args[0], KeepUser: true, DryRun: true}
			}
			if dryRun {
				return revokeLoss(cmd.Context(), a, preview, "", withoutDryRun)
			}
			in := wire.AdminCall{Kind: kind, Who: args[0]}
			if err := a.adminPassword(cmd.Context(), &in, file); err != nil {
				return err
			}
			follows := consequencesOf(cmd.Context(), a, preview)
			var out wire.Revoked
			return a.do(cmd.Context(), http.MethodPost, "/v1/network/revocations", in, &out, func() {
				showRevoked(a, out)
				showConsequences(a, follows)
			})
		},
	}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show the consequences and change nothing")
	passwordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

// adminPassword asks for the admin password, but only once a node runs that
// could use it.
func (a *app) adminPassword(ctx context.Context, in *wire.AdminCall, file string) error {
	if _, err := a.client(); err != nil {
		return err
	}
	dir, err := a.dir()
	if err != nil {
		return err
	}
	if !running(ctx, dir) {
		return &failure{exit: exitNotRunning, code: "not_running", message: "no node is running on " + dir, next: "outrider up"}
	}
	p, err := a.password(ctx, file, "Admin password")
	in.AdminPassword = string(p)
	return err
}

func showRevoked(a *app, r wire.Revoked) {
	a.printf("%s %s is revoked; the network secret was rotated\n", clean(r.Kind), clean(revokedText(r)))
	a.printf("unreachable nodes learn of it at their next contact\n")
}
