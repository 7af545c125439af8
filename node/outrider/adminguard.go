package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/offline/invite"
)

func adminRecordCmd(a *app) *cobra.Command {
	var last int
	c := &cobra.Command{
		Use:     "audit",
		Aliases: []string{"record"},
		Short:   "What was done with the admin's key on this node",
		Long: `Record lists the acts of this node's admin, the newest first: those of the admin page,
those of commands, also while no node ran, and wrong passwords and codes. An act is
named by its call in API.md, or by its command. Times are those of the node's clock.

The record lies sealed in the node's folder. Whoever can write the folder can delete it.`,
		Example:     "  outrider admin record\n  outrider admin record --last 0 --json",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if last < 0 {
				return usageError("--last is 0 or more")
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
				rows = append(rows, []string{when(e.At.Time), strings.TrimSpace(e.Via + " " + e.From), e.Act, strings.Join(e.About, ", "), outcome})
			}
			a.tableOr("nothing yet", []string{"WHEN", "BY", "ACT", "ABOUT", "OUTCOME"}, rows)
			if all.Damaged > 0 {
				a.printf("%s damaged\n", plural(all.Damaged, "entry is", "entries are"))
			}
			return a.werr
		},
	}
	c.Flags().IntVar(&last, "last", 50, "how many acts; 0 is all")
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
		all.Acts, all.Damaged, all.Before = append(all.Acts, p.Acts...), all.Damaged+p.Damaged, p.Before
	}
	return all, err
}

func adminLocksCmd(a *app) *cobra.Command {
	var file string
	var end, logout bool
	c := &cobra.Command{
		Use:   "locks",
		Short: "Who is locked out of the admin page, and the end of it",
		Long: `Locks lists the addresses from which the admin page (/admin/) was given a wrong password
or code. Five lock that address out, 25 all other machines, for an hour. Commands are
never locked out. A code from the paper logs in through a lock, and a restart ends all.`,
		Example:     "  outrider admin locks\n  outrider admin locks --end",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitRefused, exitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case end && logout:
				return usageError("give --end or --logout")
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
				a.tableOr("no wrong guess in the last hour", []string{"FROM", "WRONG", "STATE"}, rows)
				if all.Afar {
					a.printf("all other machines are locked out\n")
				}
			})
		},
	}
	c.Flags().BoolVar(&end, "end", false, "end all locks")
	c.Flags().BoolVar(&logout, "logout", false, "end the session of the admin page, wherever it is open")
	passwordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func adminTokenCmd(a *app) *cobra.Command {
	var file string
	var revoke bool
	c := &cobra.Command{
		Use:   "token [LABEL]",
		Short: "Tokens with which a program reads the state of the network",
		Long: `Token lists the tokens, or makes one with a label and prints it once. A program sends it
to the page's address as "Authorization: Bearer TOKEN". It reads people, nodes, policies,
health and the record, until it is revoked. It changes nothing and opens no key.`,
		Example:     "  outrider admin token wallboard\n  outrider admin token wallboard --revoke",
		Args:        cobra.MaximumNArgs(1),
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			var made wire.AdminToken
			switch {
			case len(args) == 0 && revoke:
				return usageError("--revoke needs the token's label")
			case revoke:
				return adminAct(cmd.Context(), a, file, "/v1/admin/tokens/revoke", wire.AdminAct{Label: args[0]}, nil, func() { a.printf("the token is revoked\n") })
			case len(args) == 1:
				return adminAct(cmd.Context(), a, file, "/v1/admin/tokens", wire.AdminAct{Label: args[0]}, &made, func() { a.printf("%s\n", clean(made.Token)) })
			}
			var all wire.AdminTokens
			return a.do(cmd.Context(), http.MethodGet, "/v1/admin/tokens", nil, &all, func() {
				var rows [][]string
				for _, t := range all.Tokens {
					rows = append(rows, []string{t.Label, when(t.Made.Time)})
				}
				a.tableOr("no token", []string{"LABEL", "MADE"}, rows)
			})
		},
	}
	c.Flags().BoolVar(&revoke, "revoke", false, "end the token of this label")
	passwordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func userSignOutCmd(a *app) *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "signout WHO",
		Short: "End somebody's sessions, on every node",
		Long: `Signout is for a lost phone. It sends a signed order through the mesh: each node that
hears it ends the person's sessions and closes their keys. They log in again with their
password; if that is known too, they change it, or you revoke them.

Nodes from before this command neither obey the order nor pass it on.`,
		Example:     "  outrider user signout bravo",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			var out wire.SignedOut
			return adminAct(cmd.Context(), a, file, "/v1/admin/signout", wire.AdminAct{Who: args[0]}, &out, func() {
				a.printf("the sessions of %s end on each node that hears of it\n", clean(cmp.Or(out.Name, out.ID)))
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
		Short: "Take back everybody of a list",
		Long: `List reads names or ids from a file as outrider user invite does, and says who they are.
With --for-ever it revokes them all at once, with one new network secret. A list with a
name that nobody has changes nothing. Who was revoked before is passed over.`,
		Example:     "  outrider revoke list left.csv\n  outrider revoke list left.csv --for-ever",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			raw, err := readWhole(args[0], invite.MaxBytes)
			if err != nil {
				return err
			}
			list, err := invite.Read(raw, func(string) error { return nil })
			if err != nil {
				return &failure{exit: exitUsage, code: "bad_list", message: shorten(filepath.Base(args[0])) + ": " + strings.ReplaceAll(err.Error(), "\n", "; "), hint: "nothing was changed"}
			}
			in := wire.AdminAct{Kind: "user", ForEver: forEver, DryRun: !forEver}
			if nodes {
				in.Kind = "node"
			}
			for _, p := range list {
				in.Names = append(in.Names, p.Name)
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
	c.Flags().BoolVar(&nodes, "nodes", false, "the list names nodes")
	passwordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func showRevokedMany(a *app, r wire.RevokedMany, done bool) {
	if len(r.Already) > 0 {
		a.printf("revoked before: %s\n", clean(strings.Join(r.Already, ", ")))
	}
	switch names := clean(strings.Join(r.Names, ", ")); {
	case len(r.Names) == 0:
		a.printf("nothing was changed\n")
	case done:
		a.printf("revoked: %s\nnodes that are out of reach hear of it at their next contact\n", names)
	default:
		a.printf("would be revoked: %s\nnothing was changed; --for-ever does it\n", names)
	}
}
