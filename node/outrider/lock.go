package main

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
)

func (a *app) lockCmd() *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:   "lock",
		Short: "Lock the keys of one user, or of all, at once",
		Long: `Lock ends every session of the user who is logged in, on pages and here, and
drops the keys from the node's memory. TAK clients of the user wait too, until
the next login. The node goes on relaying; mail that comes is kept sealed.

With --all it locks all users of this node. Whoever may use the node's socket may
do that; no login is needed.`,
		Example:     "  outrider lock\n  outrider lock --all",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitLogin),
		RunE:        func(cmd *cobra.Command, _ []string) error { return a.lock(cmd.Context(), all) },
	}
	c.Flags().BoolVar(&all, "all", false, "lock all users of this node")
	return c
}

func (a *app) lock(ctx context.Context, all bool) error {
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
