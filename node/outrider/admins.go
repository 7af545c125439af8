package main

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/admin"
	"outrider/node/api/wire"
	"outrider/node/doctor"
)

func adminCmd(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "admin",
		Short: "Manage admins, 2FA and the root key",
		Long: `Admin manages the network's admins. Adding or removing one needs the network's
recovery phrase, the 24 words that encode its root key. Both work offline.`,
		Example: "  outrider admin sheet\n  outrider admin add --role invite\n  outrider admin remove founder",
	}
	c.AddCommand(adminListCmd(a), adminSheetCmd(a), adminAddCmd(a), adminRemoveCmd(a), adminSecondCmd(a), adminRecordCmd(a), adminLocksCmd(a), adminTokenCmd(a))
	return c
}

func adminListCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "list",
		Short:       "List the admins",
		Long:        "List shows the admins known to this node, with their roles and nodes.",
		Example:     "  outrider admin list",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitRefused),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Admins
			return a.do(cmd.Context(), http.MethodGet, "/v1/network/admins", nil, &out, func() {
				var rows [][]string
				for _, x := range out.Admins {
					note := ""
					if x.Removed {
						note = "removed"
					} else if x.Here {
						note = "this node"
					}
					rows = append(rows, []string{x.Name, x.Role, x.ID, short(x.Node), note})
				}
				a.table([]string{"NAME", "ROLE", "ID", "NODE", "NOTE"}, rows)
			})
		},
	}
}

func wordsFlag(c *cobra.Command, file *string) {
	c.Flags().StringVar(file, "words-file", "", "read the network's recovery phrase from this file; - is standard input (default: prompt)")
}

func adminAddCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			ctx := cmd.Context()
			if !slices.Contains([]string{"full", "invite", "policy", "read"}, q.Role) {
				return usageError("--role %q: use full, invite, policy or read", shorten(q.Role))
			}
			if _, err := lookUp[wire.Admins](ctx, a, "/v1/network/admins"); err != nil {
				return err
			}
			if q.Words, err = a.sheetWords(ctx, wordsFile); err != nil {
				return err
			}
			password, err := a.newPassword(ctx, passwordFile, "New admin password")
			if err != nil {
				return err
			}
			q.AdminPassword = string(password)
			var out wire.Admin
			return a.do(ctx, http.MethodPost, "/v1/network/admins", q, &out, func() {
				a.printf("this node now has an admin key: role %s, id %s\nreturn the recovery sheet to a safe place\n", clean(out.Role), clean(out.ID))
				a.next("outrider admin list")
			})
		},
	}
	c.Flags().StringVar(&q.Role, "role", "full", "full, invite, policy or read")
	c.Flags().BoolVar(&q.Replace, "replace", false, "replace this node's admin key, after a forgotten password")
	wordsFlag(c, &wordsFile)
	passwordFlag(c, &passwordFile, "password-file", "the new admin password")
	return c
}

func adminRemoveCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			q.Who = args[0]
			return removeAdmin(cmd.Context(), a, q, wordsFile, passwordFile)
		},
	}
	c.Flags().BoolVar(&q.DryRun, "dry-run", false, "show what would stay valid, and change nothing")
	c.Flags().BoolVar(&q.KeepNode, "keep-node", false, "do not revoke the admin's node")
	c.Flags().StringArrayVar(&q.Without, "without", nil, "a name, id or kind to invalidate too (repeatable)")
	wordsFlag(c, &wordsFile)
	passwordFlag(c, &passwordFile, "admin-password-file", "the admin password")
	return c
}

func removeAdmin(ctx context.Context, a *app, q wire.AdminRemoval, wordsFile, passwordFile string) error {
	const path = "/v1/network/admins/remove"
	var out wire.RemovedAdmin
	if !q.DryRun {
		c, err := a.client()
		if err != nil {
			return err
		}
		try := q
		try.DryRun = true // a mistyped name is found before 24 words are typed
		if _, err := c.call(ctx, http.MethodPost, path, try, nil); err != nil {
			return err
		}
		if err := mustAdmin(ctx, a); err != nil {
			return err
		}
		if q.Words, err = a.sheetWords(ctx, wordsFile); err != nil {
			return err
		}
		password, err := a.password(ctx, passwordFile, "Admin password")
		if err != nil {
			return err
		}
		q.AdminPassword = string(password)
	}
	return a.do(ctx, http.MethodPost, path, q, &out, func() {
		showDecisions(a, "kept", out.Kept)
		showDecisions(a, "void", out.Dropped)
		if out.Admin.Node == "" && !q.KeepNode {
			a.printf("no node of that admin is known here; if there is one: outrider revoke node\n")
		}
		if q.DryRun {
			a.printf("nothing was changed\n")
			return
		}
		a.printf("admin %s is removed; the network secret was rotated\n", clean(cmp.Or(out.Admin.Name, out.Admin.ID)))
		a.printf("unreachable nodes learn of it at their next contact\n")
	})
}

// showDecisions prints a line for each kind; they come sorted by it.
func showDecisions(a *app, fate string, list []wire.Decision) {
	var names []string
	for i, d := range list {
		names = append(names, cmp.Or(d.Name, d.ID))
		if i+1 == len(list) || list[i+1].Kind != d.Kind {
			a.printf("%s %s: %s\n", fate, clean(d.Kind), clean(strings.Join(slices.Compact(names), ", ")))
			names = nil
		}
	}
}

// adminAdvice is what doctor has to say of the network's admins.
func adminAdvice(ctx context.Context, a *app) []doctor.Finding {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	dir, _ := a.dir()                                           // examine has found it
	all, _ := lookUp[wire.Admins](ctx, a, "/v1/network/admins") // of a node that does not answer the folder tells
	known := doctor.Admins{RootHere: all.RootHere || admin.RootHere(dir), SecretStale: all.SecretStale}
	for _, x := range all.Admins {
		known.Here = known.Here || x.Here && !x.Removed
		if x.Role == "full" && !x.Removed {
			known.Full++
		}
	}
	return doctor.Advise(known)
}
