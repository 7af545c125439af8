package admincmd

import (
	"net/http"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func adminPasswordCmd(a *cli.App) *cobra.Command {
	var oldFile, newFile string
	c := &cobra.Command{
		Use:   "password",
		Short: "Change the admin password",
		Long: `Password encrypts this node's admin key with a new password. All admin tokens of
this node end, as do the admin page's session and "outrider admit auto on".

The key stays the same, and earlier backups still hold it under the old
password. If someone has both, remove this admin: "outrider admin remove".`,
		Example:     "  outrider admin password\n  outrider admin password --admin-password-file old.pw --password-file new.pw",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var old wire.AdminCall
			if err := a.AdminPassword(cmd.Context(), &old, oldFile); err != nil {
				return err
			}
			password, err := a.NewPassword(cmd.Context(), newFile, "New admin password")
			if err != nil {
				return err
			}
			q := wire.NewAdminPassword{AdminPassword: old.AdminPassword, Password: string(password)}
			return a.Do(cmd.Context(), http.MethodPost, "/v1/admin/password", q, nil, func() {
				a.Printf("the admin password is changed, and this node's admin tokens have ended\n")
			})
		},
	}
	cli.PasswordFlag(c, &oldFile, "admin-password-file", "the current admin password")
	cli.PasswordFlag(c, &newFile, "password-file", "the new admin password")
	return c
}
