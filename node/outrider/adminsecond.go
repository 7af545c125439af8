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
			code, _ := a.prompt(ctx, "Code of the app, or from the paper", true) // without one the node says what is needed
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
		Short:   "The admin's second factor: an app's codes, and ten on paper",
		Long: `Second tells whether the admin's key on this node needs a code beside the password.
With --on it shows a secret for any TOTP app, asks for the app's code, and prints ten
codes for paper, each good once. The admin page and every command then ask for a code.
A script gives it in ` + codeVariable + `.

If this node's clock is wrong, type two codes of the app, one after the other, on one
line. A code from the paper needs no clock. After ten wrong codes only those open.

It protects against somebody who has learnt the password and reaches the page or the
socket. It does not protect against who has the node's folder or a backup as well.`,
		Example:     "  outrider admin second\n  outrider admin second --on",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitRefused, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case on && off:
				return usageError("give --on or --off")
			case on:
				return secondOn(cmd.Context(), a, file)
			case off:
				return adminAct(cmd.Context(), a, file, "/v1/admin/second/end", wire.AdminAct{}, nil, func() { a.printf("the password alone opens the admin's key\n") })
			}
			var s wire.SecondFactor
			return a.do(cmd.Context(), http.MethodGet, "/v1/admin/second", nil, &s, func() {
				if !s.On {
					a.printf("the password alone opens the admin's key\n")
					a.next("outrider admin second --on")
					return
				}
				a.printf("a code is needed beside the password; %s left on paper\n", plural(s.PaperLeft, "code is", "codes are"))
				if s.PaperOnly {
					a.printf("%s; somebody knows the password\n", warden.ErrPaperOnly)
				}
			})
		},
	}
	c.Flags().BoolVar(&on, "on", false, "set it up, or set it up anew with new codes for paper")
	c.Flags().BoolVar(&off, "off", false, "end it")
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
		a.printf("give the app this secret: %s\n", clean(s.Secret))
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
		code, err := a.prompt(ctx, "Code of the app (two in a row if this node's clock is wrong)", true)
		if err != nil {
			return err
		}
		in.Code = string(code)
	}
	return a.do(ctx, http.MethodPost, "/v1/admin/second/confirm", in, &s, func() {
		a.printf("a code is needed from now on. Write these on paper and keep it apart from the phone;\neach opens once, and they are not shown again:\n\n")
		for _, code := range s.Paper {
			a.printf("    %s\n", clean(code))
		}
	})
}
