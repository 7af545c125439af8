package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
)

// tokenMax bounds a token file; the node's tokens have 43 characters.
const tokenMax = 512

func loginCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitNotRunning, exitRefused, exitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			return login(cmd.Context(), a, args[0], passwordFile)
		},
	}
	passwordFlag(c, &passwordFile, "password-file", "the password")
	return c
}

func login(ctx context.Context, a *app, name, passwordFile string) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	if !running(ctx, c.dir) { // before asking for a password
		return c.transportError(ctx, fs.ErrNotExist)
	}
	password, err := a.password(ctx, passwordFile, "Password for "+name)
	if err != nil {
		return err
	}
	var out wire.Session
	c.Token = ""
	raw, err := c.call(ctx, http.MethodPost, "/v1/session", wire.Login{User: name, Password: string(password)}, &out)
	if err != nil {
		return err
	}
	if out.Token == "" || len(out.Token) > tokenMax || strings.ContainsAny(out.Token, " \r\n") {
		return &failure{exit: exitFailed, code: "bad_answer", message: "the node gave no session token"}
	}
	if err := a.saveToken(c.dir, out.Token); err != nil {
		return err
	}
	return a.answer(raw, func() {
		a.printf("logged in as %s until %s\n", clean(out.Name), when(out.Expires.Time))
		if !out.Revoked.IsZero() {
			a.printf("%s was revoked on %s: stored messages can be read, but nobody accepts what %s sends\n", clean(out.Name), when(out.Revoked.Time), clean(out.Name))
		}
	})
}

func logoutCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "logout",
		Short: "End the session and lock the keys",
		Long: `Logout ends this session. If it was the user's last one, the node erases the
user's keys from memory and keeps incoming messages encrypted until the next
login.`,
		Example:     "  outrider logout",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.client()
			if err != nil {
				return err
			}
			raw, err := c.call(cmd.Context(), http.MethodDelete, "/v1/session", nil, nil)
			var f *failure
			if errors.As(err, &f) && f.exit == exitLogin { // ended already, which is what was asked for
				err = nil
			}
			if err == nil {
				err = a.dropToken(c.dir)
			}
			if err != nil {
				return err
			}
			return a.answer(raw, func() { a.printf("logged out\n") })
		},
	}
}

func whoamiCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "whoami",
		Short:       "Show who is logged in",
		Long:        "Whoami prints the user of the current session and when the session expires.",
		Example:     "  outrider whoami",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s wire.Session
			return a.do(cmd.Context(), http.MethodGet, "/v1/session", nil, &s, func() {
				a.printf("user     %s\nid       %s\nexpires  %s\n", clean(s.Name), clean(s.UserID), when(s.Expires.Time))
				if !s.Revoked.IsZero() {
					a.printf("revoked  %s\n", when(s.Revoked.Time))
				}
			})
		},
	}
}

// tokenPath is where the session with the node on dir is remembered: outside
// the node's folder, which other accounts may share.
func (a *app) tokenPath(dir string) (string, error) {
	base := a.env("XDG_RUNTIME_DIR")
	if base == "" {
		cache := a.env("XDG_CACHE_HOME")
		if cache == "" {
			home, err := os.UserHomeDir()
			if err != nil {
				return "", &failure{exit: exitSetup, code: "no_folder", message: "cannot save the session: " + err.Error(), hint: "set XDG_RUNTIME_DIR or HOME, or use OUTRIDER_TOKEN"}
			}
			cache = filepath.Join(home, ".cache")
		}
		base = cache
	}
	sum := sha256.Sum256([]byte(dir))
	return filepath.Join(base, "outrider", hex.EncodeToString(sum[:8])+".token"), nil
}

// loadToken returns the session's token, or nothing: the node will then say
// that a login is needed.
func (a *app) loadToken(dir string) string {
	if t := a.env("OUTRIDER_TOKEN"); t != "" {
		return strings.TrimSpace(t)
	}
	path, err := a.tokenPath(dir)
	if err != nil {
		return ""
	}
	st, err := os.Lstat(path)
	if err != nil || !st.Mode().IsRegular() || st.Mode().Perm()&0o077 != 0 || st.Size() > tokenMax {
		return "" // not a file of our making
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}

// saveToken replaces the token file: written beside it, then renamed.
func (a *app) saveToken(dir, token string) error {
	path, err := a.tokenPath(dir)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("cannot save the session: %w", err)
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".token-*") // 0600
	if err != nil {
		return fmt.Errorf("cannot save the session: %w", err)
	}
	_, err = f.WriteString(token + "\n")
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("cannot save the session: %w", errors.Join(err, os.Remove(f.Name())))
	}
	return nil
}

func (a *app) dropToken(dir string) error {
	path, err := a.tokenPath(dir)
	if err != nil {
		return err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot delete the saved session: %w", err)
	}
	return nil
}
