// Package usercmd has the commands for accounts and sessions: user, join, login, logout, lock
// and whoami.
package usercmd

import (
	"net/http"
	"strconv"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func UserCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "user",
		Short:   "Add, invite and list users",
		Long:    "User manages the network's users, their passwords and their keys.",
		Example: "  outrider user add bravo\n  outrider user list",
	}
	c.AddCommand(userAddCmd(a), userInviteCmd(a), userInvitedCmd(a), userTeamCmd(a), userListCmd(a), userKeyCmd(a), userVerifyCmd(a), userCodeCmd(a), userPasswordCmd(a), userSheetCmd(a), userRestoreCmd(a), userSignOutCmd(a), userCredentialsCmd(a), userTokenCmd(a))
	c.AddCommand(userSuspendCmd(a), userResumeCmd(a))
	return c
}

func userListCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List known users",
		Long: `List shows the users whose certificates have reached this node: name, id, number
of devices, whether their keys are here, and when they were last seen.
Users whose key has changed are listed below, with the command to verify it.`,
		Example:     "  outrider user list",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Users
			return a.Do(cmd.Context(), http.MethodGet, "/v1/users", nil, &out, func() {
				rows := [][]string{}
				for _, p := range out.Users {
					rows = append(rows, []string{p.Name, p.ID, whereText(p), keysText(p), strconv.Itoa(p.Devices), agoText(p.LastSeen, a.NodeNow())})
				}
				a.TableOr("nobody known yet", []string{"NAME", "ID", "WHERE", "KEYS", "DEVICES", "LAST SEEN"}, rows)
				for _, p := range out.Users {
					a.KeyNote(p)
				}
			})
		},
	}
}

func whereText(p wire.User) string {
	switch {
	case p.Self:
		return "you"
	case p.Here:
		return "this node"
	}
	return "elsewhere"
}

func keysText(p wire.User) string {
	if p.KeyChanged {
		return "changed"
	}
	if p.HasKeys || p.Self {
		return "here"
	}
	return "not yet"
}
