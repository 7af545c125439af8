package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func auditLogCmd(a *cli.App) *cobra.Command {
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
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if last < 0 {
				return cli.UsageError("--last must be 0 or more")
			}
			all, err := readAuditLog(cmd.Context(), a, last)
			if err != nil {
				return err
			}
			if a.JSON {
				return a.Emit(all)
			}
			var rows [][]string
			for _, e := range all.Acts {
				outcome := strings.Join(e.Changes, "; ")
				if e.Refused != "" {
					outcome = "refused: " + e.Refused
				}
				rows = append(rows, []string{cli.When(e.At.Time), cmp.Or(e.Admin, "this node"), strings.TrimSpace(e.Via + " " + e.From), e.Act, strings.Join(e.About, ", "), outcome})
			}
			a.TableOr("nothing yet", []string{"WHEN", "ADMIN", "BY", "ACTION", "ABOUT", "OUTCOME"}, rows)
			if all.Incomplete {
				a.Printf("entries of other admins have not all arrived yet\n")
			}
			if all.Damaged > 0 {
				a.Printf("%s damaged\n", cli.Plural(all.Damaged, "entry is", "entries are"))
			}
			return a.WriteErr
		},
	}
	c.Flags().IntVar(&last, "last", 50, "number of entries; 0 for all")
	return c
}

func readAuditLog(ctx context.Context, a *cli.App, last int) (all wire.AdminRecord, err error) {
	c, err := a.Client()
	all.Acts = []wire.NotedAct{}
	for more := err == nil; more; more = all.Before > 0 && (last == 0 || len(all.Acts) < last) {
		var p wire.AdminRecord
		path := fmt.Sprintf("/v1/admin/record?before=%d&limit=%d", all.Before, min(cmp.Or(max(0, last-len(all.Acts)), 500), 500))
		if _, err := c.Call(ctx, http.MethodGet, path, nil, &p); err != nil {
			return all, err
		}
		all.Incomplete = p.Incomplete
		all.Acts = append(all.Acts, p.Acts...)
		all.Damaged = all.Damaged + p.Damaged
		all.Before = p.Before
	}
	return all, err
}

func adminLocksCmd(a *cli.App) *cobra.Command {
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
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case end && logout:
				return cli.UsageError("use either --end or --logout")
			case end:
				return cli.AdminAct(cmd.Context(), a, file, "/v1/admin/locks/end", wire.AdminAct{}, nil, func() { a.Printf("nobody is locked out\n") })
			case logout:
				return a.Do(cmd.Context(), http.MethodDelete, "/v1/admin/session", nil, nil, func() { a.Printf("the admin page has no session\n") })
			}
			var all wire.AdminLocks
			return a.Do(cmd.Context(), http.MethodGet, "/v1/admin/locks", nil, &all, func() {
				var rows [][]string
				for _, l := range all.Locks {
					rows = append(rows, []string{l.From, strconv.Itoa(l.Attempts), map[bool]string{true: "locked out"}[l.Locked]})
				}
				a.TableOr("no failed logins in the last hour", []string{"FROM", "WRONG", "STATE"}, rows)
				if all.Afar {
					a.Printf("all other machines are locked out\n")
				}
			})
		},
	}
	c.Flags().BoolVar(&end, "end", false, "clear all lockouts")
	c.Flags().BoolVar(&logout, "logout", false, "end the session of the admin page, wherever it is open")
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func adminTokenCmd(a *cli.App) *cobra.Command {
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
  policies   issue policies

After "outrider network harden", tokens expire and have fewer powers.`,
		Example:     "  outrider admin token wallboard\n  outrider admin token personnel --scope users,revoke\n  outrider admin token wallboard --revoke",
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			var made wire.AdminToken
			switch {
			case len(args) == 0 && revoke:
				return cli.UsageError("--revoke needs the token's label")
			case len(scopes) > 0 && (revoke || len(args) == 0):
				return cli.UsageError("--scope is for a new token, and needs its label")
			case revoke:
				return cli.AdminAct(cmd.Context(), a, file, "/v1/admin/tokens/revoke", wire.AdminAct{Label: args[0]}, nil, func() { a.Printf("the token is revoked\n") })
			case len(args) == 1:
				return cli.AdminAct(cmd.Context(), a, file, "/v1/admin/tokens", wire.AdminAct{Label: args[0], Scope: strings.Join(scopes, " ")}, &made, func() { a.Printf("%s\n", cli.Clean(made.Token)) })
			}
			var all wire.AdminTokens
			return a.Do(cmd.Context(), http.MethodGet, "/v1/admin/tokens", nil, &all, func() {
				var rows [][]string
				for _, t := range all.Tokens {
					rows = append(rows, []string{t.Label, cli.When(t.Made.Time) + cli.ExpiryNote(t.Expires), cmp.Or(t.Scope, "read-only")})
				}
				a.TableOr("no token", []string{"LABEL", "MADE", "SCOPE"}, rows)
			})
		},
	}
	c.Flags().StringSliceVar(&scopes, "scope", nil, "what the token can change")
	c.Flags().BoolVar(&revoke, "revoke", false, "revoke the token with this label")
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}
