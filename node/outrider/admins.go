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
		Short: "The network's admins, and its recovery sheet",
		Long: `Admin says who may decide in the network. The 24 words of the network's sheet are
its root key: they alone add and remove admins, on any node, with nobody in reach.`,
		Example: "  outrider admin sheet\n  outrider admin add --role invite\n  outrider admin remove founder",
	}
	c.AddCommand(adminListCmd(a), adminSheetCmd(a), adminAddCmd(a), adminRemoveCmd(a), adminSecondCmd(a), adminRecordCmd(a), adminLocksCmd(a), adminTokenCmd(a))
	return c
}

func adminListCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "list",
		Short:       "Who the admins are",
		Long:        "List shows the admins that this node has heard of, with their roles and nodes.",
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
	c.Flags().StringVar(file, "words-file", "", "read the network's sheet from this file; - is standard input (default: ask)")
}

func adminAddCmd(a *app) *cobra.Command {
	var q wire.NewAdmin
	var wordsFile, passwordFile string
	c := &cobra.Command{
		Use:   "add",
		Short: "Make this node an admin's, with the network's sheet",
		Long: `Add makes an admin key on this node, sealed under a new password. It asks for the
24 words of the network's sheet and does not keep them. No other admin has to be
in reach. Every node holds the admin to the role:

    full     everything but adding and removing admins without the sheet
    invite   adds people, and gives them new keys
    policy   issues the policies of groups
    read     looks, and changes nothing`,
		Example:     "  outrider admin add\n  outrider admin add --role invite --words-file sheet.txt --password-file admin.pw",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			ctx := cmd.Context()
			if !slices.Contains([]string{"full", "invite", "policy", "read"}, q.Role) {
				return usageError("--role %q: use full, invite, policy or read", shorten(q.Role))
			}
			if _, err := adminsOf(ctx, a); err != nil {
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
				a.printf("this node is an admin's now: role %s, id %s\nput the sheet away again\n", clean(out.Role), clean(out.ID))
				a.next("outrider admin list")
			})
		},
	}
	c.Flags().StringVar(&q.Role, "role", "full", "full, invite, policy or read")
	c.Flags().BoolVar(&q.Replace, "replace", false, "replace the admin key that lies here, after a forgotten password")
	wordsFlag(c, &wordsFile)
	passwordFlag(c, &passwordFile, "password-file", "the new admin password")
	return c
}

func adminRemoveCmd(a *app) *cobra.Command {
	var q wire.AdminRemoval
	var wordsFile, passwordFile string
	c := &cobra.Command{
		Use:   "remove WHO",
		Short: "Remove an admin for ever, with the network's sheet",
		Long: `Remove takes an admin's say away and revokes their node. WHO is a name or an id of
"outrider admin list". It runs on the node of another full admin, and needs that
admin's password and the network's sheet.

The people, nodes, links, policies and revocations of the removed admin stay as far
as this node has heard of them; all else that the key has signed, or will sign, is
void. After a capture look at --dry-run first, and name with --without what a thief
may have done: a person, a group, an id, or a whole kind such as "revocations".

Users with keys on that node are not revoked with it: outrider revoke user.`,
		Example:     "  outrider admin remove founder --dry-run\n  outrider admin remove founder --without mallory --without revocations\n  outrider admin remove bravo --keep-node",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			q.Who = args[0]
			return removeAdmin(cmd.Context(), a, q, wordsFile, passwordFile)
		},
	}
	c.Flags().BoolVar(&q.DryRun, "dry-run", false, "say what would stay, and change nothing")
	c.Flags().BoolVar(&q.KeepNode, "keep-node", false, "their node is in good hands and stays in the network")
	c.Flags().StringArrayVar(&q.Without, "without", nil, "a name, an id or a kind of what is not to stay; can be repeated")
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
		if err := a.mustAdmin(ctx); err != nil {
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
		a.printf("admin %s is removed; the network secret is now of generation %d\n", clean(cmp.Or(out.Admin.Name, out.Admin.ID)), out.Generation)
		a.printf("nodes that are out of reach hear of it at their next contact\n")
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

func adminsOf(ctx context.Context, a *app) (all wire.Admins, err error) {
	c, err := a.client()
	if err == nil {
		_, err = c.call(ctx, http.MethodGet, "/v1/network/admins", nil, &all)
	}
	return all, err
}

// adminAdvice is what doctor has to say of the network's admins.
func adminAdvice(ctx context.Context, a *app) []doctor.Finding {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	dir, _ := a.dir()          // examine has found it
	all, _ := adminsOf(ctx, a) // of a node that does not answer the folder tells
	known := doctor.Admins{RootHere: all.RootHere || admin.RootHere(dir), SecretStale: all.SecretStale}
	for _, x := range all.Admins {
		known.Here = known.Here || x.Here && !x.Removed
		if x.Role == "full" && !x.Removed {
			known.Full++
		}
	}
	return doctor.Advise(known)
}
