package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"net/http"
	"sync"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/warden"
)

// codeVariable gives a script's second factor.
const codeVariable = "OUTRIDER_ADMIN_CODE"

// execute runs a command line. Every verb that opens the admin's key asks for the second factor,
// once and only if there is one. Where no node runs that would write the act down, that is done
// before it begins, and once more if it fails.
func execute(ctx context.Context, a *app, root *cobra.Command, args []string) error {
	opened := false
	caller := warden.Caller{
		Run: rand.Text(),
		Code: sync.OnceValue(func() string {
			if code := a.env(codeVariable); code != "" {
				return code
			}
			code, _ := a.prompt(ctx, "Authenticator code or backup code", true) // without one the node says what is needed
			return string(code)
		}),
		Act: func() warden.Entry {
			cmd, _, _ := root.Find(args)
			return warden.Entry{Via: warden.ViaCommand, Act: cmd.CommandPath(), About: cmd.Flags().Args()}
		},
		Opened: func() { opened = true },
	}
	cmd, err := root.ExecuteContextC(caller.With(ctx))
	suggestNames(ctx, a, cmd, err)
	if dir, none := a.dir(); opened && err != nil && none == nil {
		e := caller.Act()
		e.Refused = "failed"
		_ = withHome(dir, func(h *home.Home) error { return warden.Of(h).Note(e) }) // the first failure is the one to tell
	}
	return err
}

// withSecond repeats a call with the second factor when the node asks for it.
type withSecond struct{ http.RoundTripper }

func (t withSecond) RoundTrip(r *http.Request) (*http.Response, error) {
	caller := warden.CallerOf(r.Context())
	if caller.Code == nil || r.GetBody == nil {
		return t.RoundTripper.RoundTrip(r)
	}
	r = r.Clone(r.Context())
	r.Header.Set(wire.RunHeader, caller.Run)
	resp, err := t.RoundTripper.RoundTrip(r)
	if err != nil || resp.StatusCode != http.StatusForbidden {
		return resp, err
	}
	var seen bytes.Buffer
	body := resp.Body
	defer body.Close()
	resp.Body = io.NopCloser(io.TeeReader(body, &seen))
	needed := wire.ReadError(resp).Code == "second_needed"
	resp.Body = io.NopCloser(&seen)
	if !needed || caller.Code() == "" {
		return resp, nil
	}
	r = r.Clone(r.Context())
	r.Header.Set(wire.SecondHeader, caller.Code())
	if r.Body, err = r.GetBody(); err != nil {
		return nil, err
	}
	return t.RoundTripper.RoundTrip(r)
}

// adminAct asks for the admin password and makes a call with it.
func adminAct(ctx context.Context, a *app, file, path string, in wire.AdminAct, out any, show func()) error {
	var asked wire.AdminCall
	if err := a.adminPassword(ctx, &asked, file); err != nil {
		return err
	}
	in.AdminPassword = asked.AdminPassword
	return a.do(ctx, http.MethodPost, path, in, out, show)
}

func adminSecondCmd(a *app) *cobra.Command {
	var file string
	var on, off bool
	c := &cobra.Command{
		Use:     "2fa",
		Aliases: []string{"second"},
		Short:   "Set up two-factor authentication for the admin key",
		Long: `This command shows whether this node's admin key needs two-factor authentication
(2FA). With --on it shows a secret for a TOTP authenticator app, asks for a code
and prints ten single-use backup codes. The admin page and all admin commands
then ask for a code. Scripts pass it in ` + codeVariable + `.

If this node's clock is wrong, type two consecutive codes on one line. Backup
codes do not depend on the clock. After ten wrong codes, only backup codes are
accepted.

2FA protects against someone who knows the password and can reach the admin page
or the socket. It does not help if they also have the data directory or a
backup.`,
		Example:     "  outrider admin 2fa\n  outrider admin 2fa --on",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitRefused, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case on && off:
				return usageError("use either --on or --off")
			case on:
				return secondOn(cmd.Context(), a, file)
			case off:
				return adminAct(cmd.Context(), a, file, "/v1/admin/second/end", wire.AdminAct{}, nil, func() { a.printf("two-factor authentication is off\n") })
			}
			var s wire.SecondFactor
			return a.do(cmd.Context(), http.MethodGet, "/v1/admin/second", nil, &s, func() {
				if !s.On {
					a.printf("two-factor authentication is off\n")
					a.next("outrider admin 2fa --on")
					return
				}
				a.printf("two-factor authentication is on; %s left\n", plural(s.PaperLeft, "backup code is", "backup codes are"))
				if s.PaperOnly {
					a.printf("%s; somebody knows the password\n", warden.ErrPaperOnly)
				}
			})
		},
	}
	c.Flags().BoolVar(&on, "on", false, "turn 2FA on, or set it up again with new backup codes")
	c.Flags().BoolVar(&off, "off", false, "turn 2FA off")
	passwordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func secondOn(ctx context.Context, a *app, file string) error {
	var asked wire.AdminCall
	if err := a.adminPassword(ctx, &asked, file); err != nil {
		return err
	}
	in := wire.AdminAct{AdminPassword: asked.AdminPassword}
	var s wire.NewSecond
	err := a.do(ctx, http.MethodPost, "/v1/admin/second/begin", in, &s, func() {
		a.showQR(s.Link)
		a.printf("enter this secret in your authenticator app: %s\n", clean(s.Secret))
	})
	if err != nil {
		return err
	}
	if file == "-" { // a script reads the secret and answers on the next line
		line, err := a.passwordLine(ctx, file, "")
		if err != nil {
			return err
		}
		in.Code, _ = line.Text()
	} else {
		code, err := a.prompt(ctx, "Authenticator code (two in a row if this node's clock is wrong)", true)
		if err != nil {
			return err
		}
		in.Code = string(code)
	}
	return a.do(ctx, http.MethodPost, "/v1/admin/second/confirm", in, &s, func() {
		a.printf("two-factor authentication is on. Keep these backup codes away from the phone;\neach works once, and they are not shown again:\n\n")
		for _, code := range s.Paper {
			a.printf("    %s\n", clean(code))
		}
	})
}
