package main

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
)

func lockCmd(a *app) *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:   "lock",
		Short: "Lock the keys of one user or all users",
		Long: `Lock ends all of the logged-in user's sessions, in the web app and on the
command line, and erases the keys from memory. The user's TAK clients pause
until the next login. The node keeps relaying, and stores incoming messages
encrypted.

With --all it locks every user of this node. That needs no login, only access to
the node's socket.`,
		Example:     "  outrider lock\n  outrider lock --all",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitLogin),
		RunE:        func(cmd *cobra.Command, _ []string) error { return lockKeys(cmd.Context(), a, all) },
	}
	c.Flags().BoolVar(&all, "all", false, "lock all users of this node")
	return c
}

func lockKeys(ctx context.Context, a *app, all bool) error {
	path := "/v1/lock"
	if all {
		path += "/all"
	}
	var out wire.Locked
	return a.do(ctx, http.MethodPost, path, nil, &out, func() {
		var names []string
		for _, u := range out.Locked {
			names = append(names, clean(u.Name))
		}
		if len(names) == 0 {
			a.printf("nobody was logged in\n")
			return
		}
		a.printf("locked: %s\n", strings.Join(names, ", "))
	})
}
