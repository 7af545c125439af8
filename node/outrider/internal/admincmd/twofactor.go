package admincmd

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/warden"
)

func twoFactorCmd(a *cli.App) *cobra.Command {
	var file string
	var on, off bool
	c := &cobra.Command{
		Use:     "2fa",
		Aliases: []string{"second"},
		Short:   "Set up two-factor authentication for the admin key",
		Long: `This command shows whether this node's admin key needs two-factor authentication
(2FA). With --on it shows a secret for a TOTP authenticator app, asks for a code
and prints ten single-use backup codes. The admin page and all admin commands
then ask for a code. Scripts pass it in ` + cli.CodeVariable + `.

If this node's clock is wrong, type two consecutive codes on one line. Backup
codes do not depend on the clock. After ten wrong codes, only backup codes are
accepted.

2FA protects against someone who knows the password and can reach the admin page
or the socket. It does not help if they also have the data directory or a
backup.`,
		Example:     "  outrider admin 2fa\n  outrider admin 2fa --on",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case on && off:
				return cli.UsageError("use either --on or --off")
			case on:
				return enableTwoFactor(cmd.Context(), a, file)
			case off:
				return cli.AdminAct(cmd.Context(), a, file, "/v1/admin/second/end", wire.AdminAct{}, nil, func() { a.Printf("two-factor authentication is off\n") })
			}
			var s wire.SecondFactor
			return a.Do(cmd.Context(), http.MethodGet, "/v1/admin/second", nil, &s, func() {
				if !s.On {
					a.Printf("two-factor authentication is off\n")
					a.Next("outrider admin 2fa --on")
					return
				}
				a.Printf("two-factor authentication is on; %s left\n", cli.Plural(s.PaperLeft, "backup code is", "backup codes are"))
				if s.PaperOnly {
					a.Printf("%s; somebody knows the password\n", warden.ErrPaperOnly)
				}
			})
		},
	}
	c.Flags().BoolVar(&on, "on", false, "turn 2FA on, or set it up again with new backup codes")
	c.Flags().BoolVar(&off, "off", false, "turn 2FA off")
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func enableTwoFactor(ctx context.Context, a *cli.App, file string) error {
	var asked wire.AdminCall
	if err := a.AdminPassword(ctx, &asked, file); err != nil {
		return err
	}
	in := wire.AdminAct{AdminPassword: asked.AdminPassword}
	var s wire.NewSecond
	err := a.Do(ctx, http.MethodPost, "/v1/admin/second/begin", in, &s, func() {
		a.ShowQR(s.Link)
		a.Printf("enter this secret in your authenticator app: %s\n", cli.Clean(s.Secret))
	})
	if err != nil {
		return err
	}
	if file == "-" { // a script reads the secret and answers on the next line
		line, err := a.PasswordLine(ctx, file, "")
		if err != nil {
			return err
		}
		in.Code, _ = line.Text()
	} else {
		code, err := a.Prompt(ctx, "Authenticator code (two in a row if this node's clock is wrong)", true)
		if err != nil {
			return err
		}
		in.Code = string(code)
	}
	return a.Do(ctx, http.MethodPost, "/v1/admin/second/confirm", in, &s, func() {
		a.Printf("two-factor authentication is on. Keep these backup codes away from the phone;\neach works once, and they are not shown again:\n\n")
		for _, code := range s.Paper {
			a.Printf("    %s\n", cli.Clean(code))
		}
	})
}
