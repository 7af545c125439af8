package admincmd

import (
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func revokedText(r wire.Revoked) string {
	if r.Name == "" {
		return r.ID
	}
	return r.Name
}

func RevokeCmd(a *cli.App) *cobra.Command {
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

func revokeOneCmd(a *cli.App, kind, short, long string) *cobra.Command {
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
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			preview := wire.Loss{Users: args, DryRun: true}
			if kind == "node" {
				preview = wire.Loss{Node: args[0], KeepUser: true, DryRun: true}
			}
			if dryRun {
				return revokeLoss(cmd.Context(), a, preview, "", withoutDryRun)
			}
			follows := cli.Consequences(cmd.Context(), a, preview)
			cli.WarnOfArchiveUser(a, follows, "")
			in := wire.AdminCall{Kind: kind, Who: args[0]}
			if err := a.AdminPassword(cmd.Context(), &in, file); err != nil {
				return err
			}
			var out wire.Revoked
			return a.Do(cmd.Context(), http.MethodPost, "/v1/network/revocations", in, &out, func() {
				showRevoked(a, out)
				showConsequences(a, follows)
			})
		},
	}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show the consequences and change nothing")
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func showRevoked(a *cli.App, r wire.Revoked) {
	a.Printf("%s %s is revoked; the network secret was rotated\n", cli.Clean(r.Kind), cli.Clean(revokedText(r)))
	a.Printf("unreachable nodes learn of it at their next contact\n")
}

func revokeListCmd(a *cli.App) *cobra.Command {
	var file string
	var nodes, forEver bool
	c := &cobra.Command{
		Use:   "list FILE",
		Short: "Revoke everyone listed in a file",
		Long: `List reads names or ids from a file in the format of "outrider user invite" and
shows who would be revoked. With --yes it revokes them all and rotates the
network secret once. If any name is unknown, nothing is changed. Users who are
already revoked are skipped.`,
		Example:     "  outrider revoke list left.csv\n  outrider revoke list left.csv --yes",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			names, err := cli.NamesInList(a, args[0])
			if err != nil {
				return err
			}
			in := wire.AdminAct{Kind: "user", Names: names, ForEver: forEver, DryRun: !forEver}
			if nodes {
				in.Kind = "node"
			} else {
				cli.WarnOfArchiveUser(a, cli.ConsequencesForUsers(cmd.Context(), a, names...), "")
			}
			var out wire.RevokedMany
			show := func() { showRevokedMany(a, out, forEver) }
			if forEver {
				return cli.AdminAct(cmd.Context(), a, file, "/v1/admin/revocations", in, &out, show)
			}
			return a.Do(cmd.Context(), http.MethodPost, "/v1/admin/revocations", in, &out, show)
		},
	}
	c.Flags().BoolVar(&forEver, "yes", false, "revoke them; this cannot be undone")
	cli.FormerFlag(c, "for-ever", "yes")
	c.Flags().BoolVar(&nodes, "nodes", false, "the file lists nodes, not users")
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func showRevokedMany(a *cli.App, r wire.RevokedMany, done bool) {
	if len(r.Already) > 0 {
		a.Printf("already revoked: %s\n", cli.Clean(strings.Join(r.Already, ", ")))
	}
	switch names := cli.Clean(strings.Join(r.Names, ", ")); {
	case len(r.Names) == 0:
		a.Printf("nothing was changed\n")
	case done:
		a.Printf("revoked: %s\nunreachable nodes learn of it at their next contact\n", names)
	default:
		a.Printf("would be revoked: %s\nnothing was changed; add --yes to revoke them\n", names)
	}
}
