// Package admincmd implements the commands that administer a network: network, admin, admit,
// revoke and federation. Each exported function, such as [AdminCmd], returns one command.
package admincmd

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
)

// AdminCmd returns "outrider admin", which manages admins, 2FA and the root key.
func AdminCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "admin",
		Short: "Manage admins, 2FA and the root key",
		Long: `Admin manages the network's admins. Adding or removing one needs the network's
recovery phrase, the 24 words that encode its root key. Both work offline.`,
		Example: "  outrider admin sheet\n  outrider admin add --role invite\n  outrider admin remove founder",
	}
	c.AddCommand(adminListCmd(a), adminSheetCmd(a), adminAddCmd(a), adminRemoveCmd(a), adminPasswordCmd(a), twoFactorCmd(a), auditLogCmd(a), adminLocksCmd(a), adminTokenCmd(a))
	return c
}

func adminListCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "list",
		Short:       "List the admins",
		Long:        "List shows the admins known to this node, with their roles and nodes.",
		Example:     "  outrider admin list",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Admins
			return a.Do(cmd.Context(), http.MethodGet, "/v1/network/admins", nil, &out, func() {
				var rows [][]string
				for _, x := range out.Admins {
					note := ""
					if x.Removed {
						note = "removed"
					} else if x.Here {
						note = "this node"
					}
					rows = append(rows, []string{x.Name, x.Role, x.ID, cli.ShortID(x.Node), note})
				}
				a.Table([]string{"NAME", "ROLE", "ID", "NODE", "NOTE"}, rows)
			})
		},
	}
}

// wordsFlag adds --words-file, the source of the network's recovery phrase.
func wordsFlag(c *cobra.Command, file *string) {
	c.Flags().StringVar(file, "words-file", "", "read the network's recovery phrase from this file; - is standard input (default: prompt)")
}

func adminAddCmd(a *cli.App) *cobra.Command {
	var q wire.NewAdmin
	var wordsFile, passwordFile string
	c := &cobra.Command{
		Use:   "add",
		Short: "Create an admin key on this node",
		Long: `Add creates an admin key on this node, encrypted with a new password. It asks
for the network's recovery phrase and does not store it. No other admin need be
reachable. Every node enforces the admin's role:

    full     everything; adding and removing admins also needs the phrase
    invite   add users and give them new keys
    policy   issue policies
    read     read-only access`,
		Example:     "  outrider admin add\n  outrider admin add --role invite --words-file sheet.txt --password-file admin.pw",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			ctx := cmd.Context()
			if !slices.Contains([]string{"full", "invite", "policy", "read"}, q.Role) {
				return cli.UsageError("--role %q: use full, invite, policy or read", cli.Shorten(q.Role))
			}
			if _, err := cli.LookUp[wire.Admins](ctx, a, "/v1/network/admins"); err != nil {
				return err
			}
			if q.Words, err = a.SheetWords(ctx, wordsFile); err != nil {
				return err
			}
			password, err := a.NewPassword(ctx, passwordFile, "New admin password")
			if err != nil {
				return err
			}
			q.AdminPassword = string(password)
			var out wire.Admin
			return a.Do(ctx, http.MethodPost, "/v1/network/admins", q, &out, func() {
				a.Printf("this node now has an admin key: role %s, id %s\nreturn the recovery sheet to a safe place\n", cli.Clean(out.Role), cli.Clean(out.ID))
				a.Next("outrider admin list")
			})
		},
	}
	c.Flags().StringVar(&q.Role, "role", "full", "full, invite, policy or read")
	c.Flags().BoolVar(&q.Replace, "replace", false, "replace this node's admin key, after a forgotten password")
	wordsFlag(c, &wordsFile)
	cli.PasswordFlag(c, &passwordFile, "password-file", "the new admin password")
	return c
}

func adminRemoveCmd(a *cli.App) *cobra.Command {
	var q wire.AdminRemoval
	var wordsFile, passwordFile string
	c := &cobra.Command{
		Use:   "remove WHO",
		Short: "Remove an admin permanently",
		Long: `Remove invalidates an admin's key and revokes their node. WHO is a name or id
from "outrider admin list". Run it on another full admin's node, with that
admin's password and the network's recovery phrase.

The users, nodes, join links, policies and revocations that the removed admin
issued stay valid if this node knows of them. Everything else signed with that
key becomes invalid. After a capture, review --dry-run first and use --without
to exclude what an attacker may have issued: a user, a security group, an id, or
a whole kind such as "revocations".

Users with keys on that node are not revoked; use "outrider revoke user".`,
		Example:     "  outrider admin remove founder --dry-run\n  outrider admin remove founder --without mallory --without revocations\n  outrider admin remove bravo --keep-node",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			q.Who = args[0]
			return removeAdmin(cmd.Context(), a, q, wordsFile, passwordFile)
		},
	}
	c.Flags().BoolVar(&q.DryRun, "dry-run", false, "show what would stay valid, and change nothing")
	c.Flags().BoolVar(&q.KeepNode, "keep-node", false, "do not revoke the admin's node")
	c.Flags().StringArrayVar(&q.Without, "without", nil, "a name, id or kind to invalidate too (repeatable)")
	wordsFlag(c, &wordsFile)
	cli.PasswordFlag(c, &passwordFile, "admin-password-file", "the admin password")
	return c
}

// removeAdmin asks the node to remove an admin, and prints which of that admin's signed
// decisions stay valid. Unless q.DryRun is set, it first asks for the recovery phrase and the
// admin password.
func removeAdmin(ctx context.Context, a *cli.App, q wire.AdminRemoval, wordsFile, passwordFile string) error {
	const path = "/v1/network/admins/remove"
	var out wire.RemovedAdmin
	if !q.DryRun {
		c, err := a.Client()
		if err != nil {
			return err
		}
		trial := q
		trial.DryRun = true // catch a mistyped name before the user types 24 words
		var preview wire.RemovedAdmin
		if _, err := c.Call(ctx, http.MethodPost, path, trial, &preview); err != nil {
			return err
		}
		warnOfDropped(ctx, a, preview.Dropped)
		if err := provision.MustAdmin(ctx, a); err != nil {
			return err
		}
		if q.Words, err = a.SheetWords(ctx, wordsFile); err != nil {
			return err
		}
		password, err := a.Password(ctx, passwordFile, "Admin password")
		if err != nil {
			return err
		}
		q.AdminPassword = string(password)
	}
	return a.Do(ctx, http.MethodPost, path, q, &out, func() {
		showDecisions(a, "kept", out.Kept)
		showDecisions(a, "void", out.Dropped)
		if out.Admin.Node == "" && !q.KeepNode {
			a.Printf("no node of that admin is known here; if there is one: outrider revoke node\n")
		}
		if q.DryRun {
			warnOfDropped(ctx, a, out.Dropped)
			a.Printf("nothing was changed\n")
			return
		}
		a.Printf("admin %s is removed; the network secret was rotated\n", cli.Clean(cmp.Or(out.Admin.Name, out.Admin.ID)))
		a.Printf("unreachable nodes learn of it at their next contact\n")
	})
}

// showDecisions prints one line for each kind of decision that an admin has signed, such as
// policies or revocations. Each line begins with label. The list must be sorted by kind.
func showDecisions(a *cli.App, label string, list []wire.Decision) {
	var names []string
	for i, d := range list {
		names = append(names, cmp.Or(d.Name, d.ID))
		if i+1 == len(list) || list[i+1].Kind != d.Kind {
			a.Printf("%s %s: %s\n", label, cli.Clean(d.Kind), cli.Clean(strings.Join(slices.Compact(names), ", ")))
			names = nil
		}
	}
}
