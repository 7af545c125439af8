package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
)

func adminRecordCmd(a *app) *cobra.Command {
	var last int
	c := &cobra.Command{
		Use:     "audit",
		Aliases: []string{"record"},
		Short:   "Show the audit log of all admins",
		Long: `Audit lists the actions of all admins, newest first: from the admin page, from
commands (also while the node was stopped), and failed logins. An action is
named by its command, or by its endpoint in node/api/API.md. Times are from the
clock of each admin's node.

Admins' nodes exchange their logs over the mesh, and store them encrypted. Other
nodes cannot read them. The entries of an unreachable admin arrive later.`,
		Example:     "  outrider admin audit\n  outrider admin audit --last 0 --json",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if last < 0 {
				return usageError("--last must be 0 or more")
			}
			all, err := readRecord(cmd.Context(), a, last)
			if err != nil {
				return err
			}
			if a.json {
				return a.emit(all)
			}
			var rows [][]string
			for _, e := range all.Acts {
				outcome := strings.Join(e.Changes, "; ")
				if e.Refused != "" {
					outcome = "refused: " + e.Refused
				}
				rows = append(rows, []string{when(e.At.Time), cmp.Or(e.Admin, "this node"), strings.TrimSpace(e.Via + " " + e.From), e.Act, strings.Join(e.About, ", "), outcome})
			}
			a.tableOr("nothing yet", []string{"WHEN", "ADMIN", "BY", "ACTION", "ABOUT", "OUTCOME"}, rows)
			if all.Incomplete {
				a.printf("entries of other admins have not all arrived yet\n")
			}
			if all.Damaged > 0 {
				a.printf("%s damaged\n", plural(all.Damaged, "entry is", "entries are"))
			}
			return a.werr
		},
	}
	c.Flags().IntVar(&last, "last", 50, "number of entries; 0 for all")
	return c
}

func readRecord(ctx context.Context, a *app, last int) (all wire.AdminRecord, err error) {
	c, err := a.client()
	all.Acts = []wire.NotedAct{}
	for more := err == nil; more; more = all.Before > 0 && (last == 0 || len(all.Acts) < last) {
		var p wire.AdminRecord
		path := fmt.Sprintf("/v1/admin/record?before=%d&limit=%d", all.Before, min(cmp.Or(max(0, last-len(all.Acts)), 500), 500))
		if _, err := c.call(ctx, http.MethodGet, path, nil, &p); err != nil {
			return all, err
		}
		all.Incomplete = p.Incomplete
		all.Acts, all.Damaged, all.Before = append(all.Acts, p.Acts...), all.Damaged+p.Damaged, p.Before
	}
	return all, err
}

func adminLocksCmd(a *app) *cobra.Command {
	var file string
	var end, logout bool
	c := &cobra.Command{
		Use:   "locks",
		Short: "List or clear lockouts of the admin page",
		Long: `Locks lists the addresses with failed logins to the admin page (/admin/). Five
failures lock that address out for an hour; 25 lock out all remote machines.
Commands are never locked out. A backup code bypasses a lockout, and a restart
clears all lockouts.`,
		Example:     "  outrider admin locks\n  outrider admin locks --end",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitRefused, exitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case end && logout:
				return usageError("use either --end or --logout")
			case end:
				return adminAct(cmd.Context(), a, file, "/v1/admin/locks/end", wire.AdminAct{}, nil, func() { a.printf("nobody is locked out\n") })
			case logout:
				return a.do(cmd.Context(), http.MethodDelete, "/v1/admin/session", nil, nil, func() { a.printf("the admin page has no session\n") })
			}
			var all wire.AdminLocks
			return a.do(cmd.Context(), http.MethodGet, "/v1/admin/locks", nil, &all, func() {
				var rows [][]string
				for _, l := range all.Locks {
					rows = append(rows, []string{l.From, strconv.Itoa(l.Attempts), map[bool]string{true: "locked out"}[l.Locked]})
				}
				a.tableOr("no failed logins in the last hour", []string{"FROM", "WRONG", "STATE"}, rows)
				if all.Afar {
					a.printf("all other machines are locked out\n")
				}
			})
		},
	}
	c.Flags().BoolVar(&end, "end", false, "clear all lockouts")
	c.Flags().BoolVar(&logout, "logout", false, "end the session of the admin page, wherever it is open")
	passwordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func adminTokenCmd(a *app) *cobra.Command {
	var file string
	var revoke bool
	var scopes []string
	c := &cobra.Command{
		Use:   "token [LABEL]",
		Short: "Manage API tokens for administration",
		Long: `Token lists the API tokens or, with a label, creates one and prints it once. A
program sends it to the web app's address as "Authorization: Bearer TOKEN".
Until it is revoked, it can read users, nodes, policies, health and the audit
log. With --scope it can also sign with the admin key, without password or 2FA:

  users      add, admit and renew users, and give them new keys
  revoke     revoke users and nodes, and sign users out
  policies   issue policies`,
		Example:     "  outrider admin token wallboard\n  outrider admin token personnel --scope users,revoke\n  outrider admin token wallboard --revoke",
		Args:        cobra.MaximumNArgs(1),
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			var made wire.AdminToken
			switch {
			case len(args) == 0 && revoke:
				return usageError("--revoke needs the token's label")
			case len(scopes) > 0 && (revoke || len(args) == 0):
				return usageError("--scope is for a new token, and needs its label")
			case revoke:
				return adminAct(cmd.Context(), a, file, "/v1/admin/tokens/revoke", wire.AdminAct{Label: args[0]}, nil, func() { a.printf("the token is revoked\n") })
			case len(args) == 1:
				return adminAct(cmd.Context(), a, file, "/v1/admin/tokens", wire.AdminAct{Label: args[0], Scope: strings.Join(scopes, " ")}, &made, func() { a.printf("%s\n", clean(made.Token)) })
			}
			var all wire.AdminTokens
			return a.do(cmd.Context(), http.MethodGet, "/v1/admin/tokens", nil, &all, func() {
				var rows [][]string
				for _, t := range all.Tokens {
					rows = append(rows, []string{t.Label, when(t.Made.Time), cmp.Or(t.Scope, "read-only")})
				}
				a.tableOr("no token", []string{"LABEL", "MADE", "SCOPE"}, rows)
			})
		},
	}
	c.Flags().StringSliceVar(&scopes, "scope", nil, "what the token can change")
	c.Flags().BoolVar(&revoke, "revoke", false, "revoke the token with this label")
	passwordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func userSignOutCmd(a *app) *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "signout WHO",
		Short: "Log a user out on every node",
		Long: `Signout is for a lost phone. It sends a signed command over the mesh; each node
that receives it ends the user's sessions, tokens, TAK certificates and one-time
codes, and locks their keys. The user can log in and enrol TAK clients again. If
the password is compromised too, have them change it first, or revoke them.

Release 1 nodes neither apply nor forward this command. Release 2 nodes keep the
TAK certificates.`,
		Example:     "  outrider user signout bravo",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			var out wire.SignedOut
			return adminAct(cmd.Context(), a, file, "/v1/admin/signout", wire.AdminAct{Who: args[0]}, &out, func() {
				a.printf("the sessions of %s end on each node that receives the command, and so do their TAK certificates\n", clean(cmp.Or(out.Name, out.ID)))
			})
		},
	}
	passwordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func revokeListCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			names, err := namesInList(a, args[0])
			if err != nil {
				return err
			}
			in := wire.AdminAct{Kind: "user", Names: names, ForEver: forEver, DryRun: !forEver}
			if nodes {
				in.Kind = "node"
			}
			var out wire.RevokedMany
			show := func() { showRevokedMany(a, out, forEver) }
			if forEver {
				return adminAct(cmd.Context(), a, file, "/v1/admin/revocations", in, &out, show)
			}
			return a.do(cmd.Context(), http.MethodPost, "/v1/admin/revocations", in, &out, show)
		},
	}
	c.Flags().BoolVar(&forEver, "yes", false, "revoke them; this cannot be undone")
	formerFlag(c, "for-ever", "yes")
	c.Flags().BoolVar(&nodes, "nodes", false, "the file lists nodes, not users")
	passwordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func showRevokedMany(a *app, r wire.RevokedMany, done bool) {
	if len(r.Already) > 0 {
		a.printf("already revoked: %s\n", clean(strings.Join(r.Already, ", ")))
	}
	switch names := clean(strings.Join(r.Names, ", ")); {
	case len(r.Names) == 0:
		a.printf("nothing was changed\n")
	case done:
		a.printf("revoked: %s\nunreachable nodes learn of it at their next contact\n", names)
	default:
		a.printf("would be revoked: %s\nnothing was changed; add --yes to revoke them\n", names)
	}
}
