package usercmd

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// LockCmd returns "outrider lock", which ends sessions and erases unlocked keys from memory.
func LockCmd(a *cli.App) *cobra.Command {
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
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE:        func(cmd *cobra.Command, _ []string) error { return lockKeys(cmd.Context(), a, all) },
	}
	c.Flags().BoolVar(&all, "all", false, "lock all users of this node")
	return c
}

func lockKeys(ctx context.Context, a *cli.App, all bool) error {
	path := "/v1/lock"
	if all {
		path += "/all"
	}
	var out wire.Locked
	return a.Do(ctx, http.MethodPost, path, nil, &out, func() {
		var names []string
		for _, u := range out.Locked {
			names = append(names, cli.Clean(u.Name))
		}
		if len(names) == 0 {
			a.Printf("nobody was logged in\n")
			return
		}
		a.Printf("locked: %s\n", strings.Join(names, ", "))
	})
}
