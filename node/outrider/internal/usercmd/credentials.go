package usercmd

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func userCredentialsCmd(a *cli.App) *cobra.Command {
	var end string
	var all bool
	c := &cobra.Command{
		Use:   "credentials [WHO]",
		Short: "List or end sessions, tokens, TAK certificates and devices",
		Long: `Credentials lists everything that gives access to your account on this node, and
your devices on all nodes. With WHO it lists that user's, and needs no login.

--end-all signs out on this node: only the password and the recovery phrase
still work. An admin does that on every node with "outrider user signout", and
ends a device with "outrider revoke device".`,
		Example:     "  outrider user credentials\n  outrider user credentials bravo --end ID\n  outrider user credentials --end-all",
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			path, one := "/v1/credentials", cmd.Flags().Changed("end")
			if len(args) == 1 {
				path = "/v1/accounts/" + url.PathEscape(args[0]) + "/credentials"
			}
			var out wire.Credentials
			switch {
			case one && (all || end == "" || end[0] == '.'):
				return cli.UsageError("use either --end with an id from the list, or --end-all")
			case one:
				path += "/" + url.PathEscape(end)
			case !all:
				return a.Do(cmd.Context(), http.MethodGet, path, nil, &out, func() { showCredentials(a, out.Credentials) })
			}
			return a.Do(cmd.Context(), http.MethodDelete, path, nil, &out, func() {
				for _, c := range out.Credentials {
					a.Printf("ended: %s %s\n", cli.Clean(c.Kind), cli.Clean(c.ID))
				}
				if len(out.Credentials) == 0 {
					a.Printf("there was nothing to end on this node\n")
				}
			})
		},
	}
	c.Flags().StringVar(&end, "end", "", "end the credential with this id")
	c.Flags().BoolVar(&all, "end-all", false, "sign out of everything on this node")
	return c
}

func showCredentials(a *cli.App, list []wire.Credential) {
	at := func(t wire.Time) string {
		if t.IsZero() {
			return "-"
		}
		return cli.When(t.Time)
	}
	var rows [][]string
	for _, c := range list {
		if c.Current {
			c.Kind += " (this one)"
		} else if c.Label != "" {
			c.Kind += " (" + c.Label + ")"
		}
		rows = append(rows, []string{c.ID, c.Kind, at(c.Since), at(c.Used), at(c.Expires), c.From})
	}
	a.TableOr("no credentials", []string{"ID", "KIND", "SINCE", "LAST USED", "EXPIRES", "FROM"}, rows)
}

// ownCredentials returns none after an error, which must not fail a password change.
func ownCredentials(ctx context.Context, a *cli.App) []wire.Credential {
	var out wire.Credentials
	if c, err := a.Client(); err == nil {
		_, _ = c.Call(ctx, http.MethodGet, "/v1/credentials", nil, &out)
	}
	return out.Credentials
}

// showRemainingAccess says what still has access after a password change, and how to end it.
func showRemainingAccess(a *cli.App, before, after []wire.Credential) {
	has := func(list []wire.Credential, kind string) bool {
		return slices.ContainsFunc(list, func(c wire.Credential) bool { return c.Kind == kind })
	}
	if has(after, wire.CredentialTAK) {
		a.Printf("your TAK clients keep their access; to end it: outrider user credentials --end-all\n")
	}
	if has(after, wire.CredentialPhoneApp) {
		a.Printf("your phone apps keep their access; to end it: outrider user credentials --end-all\n")
	}
	if has(after, wire.CredentialAPIToken) {
		a.Printf("your API tokens stay valid; to list them: outrider user token\n")
	}
	if has(before, wire.CredentialRecovery) && !has(after, wire.CredentialRecovery) {
		a.Printf("your recovery phrase no longer restores your messages; unless it may be stolen, run: outrider user sheet\n")
	}
	for _, c := range after {
		if c.Linked {
			a.Printf("a linked device still reads your messages; to end it: outrider user credentials --end %s\n", cli.Clean(c.ID))
		} else if c.Kind == wire.CredentialDevice && !c.Current {
			a.Printf("another device still reads your messages; an admin ends it with: outrider revoke device %s\n", cli.Clean(c.ID))
		}
	}
}

func userSignOutCmd(a *cli.App) *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "signout WHO",
		Short: "Log a user out on every node",
		Long: `Signout is for a lost phone. It sends a signed command over the mesh; each node
that receives it ends the user's sessions, tokens, TAK certificates and one-time
codes, and locks their keys. The user can log in and enrol TAK clients again. If
the password is compromised too, have them change it first, or revoke them.

Release 1 nodes neither apply nor forward this command. Release 2 nodes keep the
TAK certificates.`,
		Example:     "  outrider user signout bravo",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			var out wire.SignedOut
			return cli.AdminAct(cmd.Context(), a, file, "/v1/admin/signout", wire.AdminAct{Who: args[0]}, &out, func() {
				a.Printf("the sessions of %s end on each node that receives the command, and so do their TAK certificates\n", cli.Clean(cmp.Or(out.Name, out.ID)))
			})
		},
	}
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

// warnOfEnding lists what a password change is about to end.
func warnOfEnding(ctx context.Context, a *cli.App, list []wire.Credential, endAll bool) {
	var p wire.Policy
	if c, err := a.Client(); err == nil && !endAll {
		_, _ = c.Call(ctx, http.MethodGet, "/v1/policy", nil, &p) // the change itself reports a failure
	}
	if endAll || p.Switches != nil && p.Switches.Settings["hardened"].Value == "on" {
		fmt.Fprint(a.Err, endingText(list))
	}
}

func endingText(list []wire.Credential) (text string) {
	for _, c := range list {
		switch {
		case c.Linked:
			text += fmt.Sprintf("this ends your device %s on %s, which then gets no messages\n", cli.Clean(c.ID), cli.Clean(cmp.Or(c.Label, "another node")))
		case c.Kind == wire.CredentialAPIToken, c.Kind == wire.CredentialPhoneApp, c.Kind == wire.CredentialTAK, c.Kind == wire.CredentialGateway:
			text += fmt.Sprintf("this ends %s %s\n", c.Kind, cli.Clean(cmp.Or(c.Label, c.ID)))
		}
	}
	return text
}
