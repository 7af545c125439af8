package usercmd

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func LoginCmd(a *cli.App) *cobra.Command {
	var passwordFile string
	c := &cobra.Command{
		Use:   "login NAME",
		Short: "Log in and unlock your keys",
		Long: `Login unlocks the keys of a user of this node, and saves the session for your
system account until "outrider logout" or until it expires.

The password comes from a prompt or --password-file, never from an argument.
--json prints the session token, which programs can pass in OUTRIDER_TOKEN.`,
		Example:     "  outrider login alice\n  outrider login alice --password-file alice.pw",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			return login(cmd.Context(), a, args[0], passwordFile)
		},
	}
	cli.PasswordFlag(c, &passwordFile, "password-file", "the password")
	return c
}

func login(ctx context.Context, a *cli.App, name, passwordFile string) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	if !cli.Running(ctx, c.Dir) { // before asking for a password
		return c.TransportError(ctx, fs.ErrNotExist)
	}
	password, err := a.Password(ctx, passwordFile, "Password for "+name)
	if err != nil {
		return err
	}
	var out wire.Session
	c.Token = ""
	raw, err := c.Call(ctx, http.MethodPost, "/v1/session", wire.Login{User: name, Password: string(password)}, &out)
	if err != nil {
		return err
	}
	if out.Token == "" || len(out.Token) > cli.TokenMax || strings.ContainsAny(out.Token, " \r\n") {
		return &cli.Failure{Exit: cli.ExitFailed, Code: "bad_answer", Message: "the node gave no session token"}
	}
	if err := a.SaveToken(c.Dir, out.Token); err != nil {
		return err
	}
	return a.Answer(raw, func() {
		a.Printf("logged in as %s until %s\n", cli.Clean(out.Name), cli.When(out.Expires.Time))
		if !out.Revoked.IsZero() {
			a.Printf("%s was revoked on %s: stored messages can be read, but nobody accepts what %s sends\n", cli.Clean(out.Name), cli.When(out.Revoked.Time), cli.Clean(out.Name))
		}
	})
}

func LogoutCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "logout",
		Short: "End the session and lock the keys",
		Long: `Logout ends this session. If it was the user's last one, the node erases the
user's keys from memory and keeps incoming messages encrypted until the next
login.`,
		Example:     "  outrider logout",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			raw, err := c.Call(cmd.Context(), http.MethodDelete, "/v1/session", nil, nil)
			var f *cli.Failure
			if errors.As(err, &f) && f.Exit == cli.ExitLogin { // ended already, which is what was asked for
				err = nil
			}
			if err == nil {
				err = a.DropToken(c.Dir)
			}
			if err != nil {
				return err
			}
			return a.Answer(raw, func() { a.Printf("logged out\n") })
		},
	}
}

func WhoamiCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "whoami",
		Short:       "Show who is logged in",
		Long:        "Whoami prints the user of the current session and when the session expires.",
		Example:     "  outrider whoami",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s wire.Session
			return a.Do(cmd.Context(), http.MethodGet, "/v1/session", nil, &s, func() {
				a.Printf("user     %s\nid       %s\nexpires  %s\n", cli.Clean(s.Name), cli.Clean(s.UserID), cli.When(s.Expires.Time))
				if !s.Revoked.IsZero() {
					a.Printf("revoked  %s\n", cli.When(s.Revoked.Time))
				}
			})
		},
	}
}
