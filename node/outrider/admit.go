package main

import (
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
)

func (a *app) admitCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "admit",
		Short: "Decide who stays in the network",
		Long: `Whoever has used a join link stays in the network, and certificates renew
themselves. The admin's node sees to both, without a password: an hour after a
link was used it confirms the user and their node, which closes the link, and it
renews what ends within 60 days or has ended. Admit is for what a person wants
to decide: at once, against somebody, or in a conflict.

A link that was used twice freezes its users: they receive and what they send is
not accepted. Only a person can tell who is the right one: "admit list" on that
person's own node marks which key and node are theirs.`,
		Example: "  outrider admit list\n  outrider admit accept bravo",
	}
	c.AddCommand(a.admitListCmd(), a.admitAcceptCmd(), a.admitRefuseCmd(), a.admitRenewCmd(), a.admitAutoCmd())
	return c
}

func (a *app) admitListCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "Links that are open or wait for a decision, and certificates that end",
		Long: `List shows each link that is still good: unused, waiting for the admin, or used
more than once (conflict). Keys and nodes of the node it runs on are marked with
a star. Below stand certificates that end within 30 days or have ended, and what
keeps them from renewing themselves.`,
		Example:     "  outrider admit list",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Enrolments
			return a.do(cmd.Context(), http.MethodGet, "/v1/network/enrolments", nil, &out, func() {
				rows := [][]string{}
				for _, e := range out.Enrolments {
					rows = append(rows, []string{e.Name, e.ID, e.State, names(e.Users), names(e.Nodes), when(e.Ends.Time)})
				}
				a.tableOr("nothing waits", []string{"NAME", "ID", "STATE", "USER KEYS", "NODES", "ENDS"}, rows)
				a.showEndings(out.Endings)
			})
		},
	}
}

func (a *app) showEndings(list []wire.Ending) {
	if len(list) == 0 {
		return
	}
	rows := [][]string{}
	for _, e := range list {
		rows = append(rows, []string{e.Name, e.Kind, short(e.ID), when(e.Ends.Time), e.Hint})
	}
	a.printf("\n")
	a.tableOr("", []string{"CERTIFICATE OF", "KIND", "ID", "ENDS", "WHY"}, rows)
}

// names lists ids, a star after those of this node.
func names(list []wire.Enrolled) string {
	var out []string
	for _, e := range list {
		if e.Here {
			e.ID += "*"
		}
		out = append(out, e.ID)
	}
	return strings.Join(out, " ")
}

func (a *app) admitAcceptCmd() *cobra.Command {
	var in wire.AdminCall
	var file string
	c := &cobra.Command{
		Use:   "accept WHO",
		Short: "Confirm a user and their node",
		Long: `Accept issues the final certificates, the node's before the user's. In a conflict
--user-key and --node say which of those that "admit list" shows are the right
ones; the others are refused from then on.`,
		Example:     "  outrider admit accept bravo\n  outrider admit accept bravo --user-key 0123456789abcdef --node NODE",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			in.Who = args[0]
			if err := a.adminPassword(cmd.Context(), &in, file); err != nil {
				return err
			}
			var out wire.Admitted
			return a.do(cmd.Context(), http.MethodPost, "/v1/network/enrolments/accept", in, &out, func() { a.showAdmitted(out) })
		},
	}
	c.Flags().StringVar(&in.UserKey, "user-key", "", "the right user key, when there are several")
	c.Flags().StringVar(&in.Node, "node", "", "the right node, when there are several")
	passwordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func (a *app) showAdmitted(out wire.Admitted) {
	a.printf("confirmed: users %d, nodes %d\n", out.Users, out.Nodes)
}

func (a *app) admitRefuseCmd() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:         "refuse WHO",
		Short:       "Revoke a link and all that was made with it",
		Long:        "Refuse revokes a link with every user key and node that was made with it.",
		Example:     "  outrider admit refuse bravo",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			in := wire.AdminCall{Who: args[0]}
			if err := a.adminPassword(cmd.Context(), &in, file); err != nil {
				return err
			}
			var out wire.Revoked
			return a.do(cmd.Context(), http.MethodPost, "/v1/network/enrolments/refuse", in, &out, func() { a.showRevoked(out) })
		},
	}
	passwordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func (a *app) admitRenewCmd() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "renew",
		Short: "Confirm what waits and renew what ends soon",
		Long: `Renew does at once what the admin's node does by itself in time: it confirms every
link that was used once, and issues anew the certificates of users and nodes that
end within 60 days or have ended. Devices renew themselves when their user logs
in; guests end on the day that was set.`,
		Example:     "  outrider admit renew --admin-password-file admin.pw",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitRefused, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var in wire.AdminCall
			if err := a.adminPassword(cmd.Context(), &in, file); err != nil {
				return err
			}
			var out wire.Admitted
			return a.do(cmd.Context(), http.MethodPost, "/v1/network/renew", in, &out, func() { a.showAdmitted(out) })
		},
	}
	passwordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func (a *app) admitAutoCmd() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "auto on|off",
		Short: "Confirm and renew without being asked",
		Long: `Auto keeps the admin key open in the running node's memory: it does by itself what
"admit renew" does, until auto off or the node's end. Whoever captures the running
node then has the admin key.`,
		Example:     "  outrider admit auto on\n  outrider admit auto off",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitNotRunning, exitRefused, exitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			var in wire.AdminCall
			path, text := "/v1/network/admin/lock", "the admin key is closed\n"
			switch args[0] {
			case "on":
				if err := a.adminPassword(cmd.Context(), &in, file); err != nil {
					return err
				}
				path, text = "/v1/network/admin/unlock", "the admin key is open until auto off or the node's end\n"
			case "off":
			default:
				return usageError("auto %q: use on or off", shorten(args[0]))
			}
			return a.do(cmd.Context(), http.MethodPost, path, in, nil, func() { a.printf("%s", text) })
		},
	}
	passwordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}
