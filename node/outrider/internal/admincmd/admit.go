package admincmd

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/offline/typed"
)

// AdmitCmd returns "outrider admit", which confirms or refuses new users and renews certificates.
func AdmitCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "admit",
		Short: "Confirm or refuse new users, and renew certificates",
		Long: `Admission and renewal are automatic and need no password. An hour after a join
link is used, the admin's node confirms the user and their node, which closes
the link. It also renews certificates that have expired or expire within 60
days. Use admit to confirm a user early, refuse one or resolve a conflict.

If a join link is used twice, its users are frozen: messages to them wait, and
what they send is rejected. Run "outrider admit list" on the real user's node to
see which key and node are theirs.`,
		Example: "  outrider admit list\n  outrider admit accept bravo",
	}
	c.AddCommand(admitListCmd(a), admitAcceptCmd(a), a.WithDryRun(dryRefuse, admitRefuseCmd(a)), admitRenewCmd(a), admitAutoCmd(a))
	return c
}

func admitListCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List open join links and expiring certificates",
		Long: `List shows each valid join link: unused, waiting for the admin, or used more
than once (conflict). A star marks this node and its keys. It then lists
certificates that have expired or expire within 30 days, and what prevents their
renewal.`,
		Example:     "  outrider admit list",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Enrolments
			return a.Do(cmd.Context(), http.MethodGet, "/v1/network/enrolments", nil, &out, func() {
				rows := [][]string{}
				for _, e := range out.Enrolments {
					rows = append(rows, []string{e.Name, e.ID, e.State, enrolledIDs(e.Users), enrolledIDs(e.Nodes), cli.When(e.Ends.Time)})
				}
				a.TableOr("nothing is pending", []string{"NAME", "ID", "STATE", "USER KEYS", "NODES", "EXPIRES"}, rows)
				showEndings(a, out.Endings)
			})
		},
	}
}

// showEndings prints a table of expiring certificates, if there are any.
func showEndings(a *cli.App, list []wire.Ending) {
	if len(list) == 0 {
		return
	}
	rows := [][]string{}
	for _, e := range list {
		rows = append(rows, []string{e.Name, e.Kind, cli.ShortID(e.ID), cli.When(e.Ends.Time), e.Hint})
	}
	a.Printf("\n")
	a.TableOr("", []string{"CERTIFICATE OF", "KIND", "ID", "EXPIRES", "WHY"}, rows)
}

// enrolledIDs joins the IDs in list, marking those of this node with a star.
func enrolledIDs(list []wire.Enrolled) string {
	var out []string
	for _, e := range list {
		if e.Here {
			e.ID += "*"
		}
		out = append(out, e.ID)
	}
	return strings.Join(out, " ")
}

func admitAcceptCmd(a *cli.App) *cobra.Command {
	var in wire.AdminCall
	var file string
	c := &cobra.Command{
		Use:   "accept WHO",
		Short: "Confirm a user and their node",
		Long: `Accept issues the final certificates for the node and the user. In a conflict,
choose the right ones from "outrider admit list" with --user-key and --node; the
others are rejected from then on.`,
		Example:     "  outrider admit accept bravo\n  outrider admit accept bravo --user-key 0123456789abcdef --node NODE",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			in.Who = args[0]
			if err := a.AdminPassword(cmd.Context(), &in, file); err != nil {
				return err
			}
			var out wire.Admitted
			return a.Do(cmd.Context(), http.MethodPost, "/v1/network/enrolments/accept", in, &out, func() { showAdmitted(a, out) })
		},
	}
	c.Flags().StringVar(&in.UserKey, "user-key", "", "the right user key, when there are several")
	c.Flags().StringVar(&in.Node, "node", "", "the right node, when there are several")
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func showAdmitted(a *cli.App, out wire.Admitted) {
	a.Printf("confirmed: users %d, nodes %d\n", out.Users, out.Nodes)
}

func admitRefuseCmd(a *cli.App) *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:         "refuse WHO",
		Short:       "Revoke a join link and everything created with it",
		Long:        "Refuse revokes a join link and every user key and node created with it.",
		Example:     "  outrider admit refuse bravo",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			cli.WarnOfArchiveUser(a, cli.ConsequencesForUsers(cmd.Context(), a, args[0]), "")
			in := wire.AdminCall{Who: args[0]}
			if err := a.AdminPassword(cmd.Context(), &in, file); err != nil {
				return err
			}
			var out wire.Revoked
			return a.Do(cmd.Context(), http.MethodPost, "/v1/network/enrolments/refuse", in, &out, func() { showRevoked(a, out) })
		},
	}
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func admitRenewCmd(a *cli.App) *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "renew",
		Short: "Confirm pending users and renew certificates now",
		Long: `Renew confirms every join link that was used once, and reissues user and node
certificates that have expired or expire within 60 days. The admin's node also
does this on its own schedule. Device certificates are renewed at login. Guests
expire on their set date.`,
		Example:     "  outrider admit renew --admin-password-file admin.pw",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var in wire.AdminCall
			if err := a.AdminPassword(cmd.Context(), &in, file); err != nil {
				return err
			}
			var out wire.Admitted
			return a.Do(cmd.Context(), http.MethodPost, "/v1/network/renew", in, &out, func() { showAdmitted(a, out) })
		},
	}
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func admitAutoCmd(a *cli.App) *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "auto on|off",
		Short: "Keep the admin key unlocked to confirm and renew",
		Long: `Auto keeps the admin key unlocked in memory, so that the node does the work of
"outrider admit renew" automatically until you turn this off or the node stops.
Anyone who captures the running node then has the admin key.`,
		Example:     "  outrider admit auto on\n  outrider admit auto off",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			var in wire.AdminCall
			path, text := "/v1/network/admin/lock", "the admin key is locked\n"
			switch args[0] {
			case "on":
				if err := a.AdminPassword(cmd.Context(), &in, file); err != nil {
					return err
				}
				path, text = "/v1/network/admin/unlock", "the admin key is unlocked until auto off, or until the node stops\n"
			case "off":
			default:
				return cli.UsageError("auto %q: use on or off", cli.Shorten(args[0]))
			}
			return a.Do(cmd.Context(), http.MethodPost, path, in, nil, func() { a.Printf("%s", text) })
		},
	}
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

// dryRefuse lists, for --dry-run, the join links that "admit refuse" would revoke.
func dryRefuse(ctx context.Context, a *cli.App, args []string) (items []string, err error) {
	all, err := cli.LookUp[wire.Enrolments](ctx, a, "/v1/network/enrolments")
	for _, e := range all.Enrolments {
		if (e.ID == args[0] || typed.SameName(e.Name, args[0])) && len(e.Users)+len(e.Nodes) > 0 {
			items = append(items, fmt.Sprintf("the join link of %s, with %s and %s", e.Name, cli.Plural(len(e.Users), "user key", "user keys"), cli.Plural(len(e.Nodes), "node", "nodes")))
		}
	}
	return items, err
}
