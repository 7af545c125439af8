package main

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
)

func userCredentialsCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitNotRunning, exitLogin, exitRefused, exitMissing, exitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			path, one := "/v1/credentials", cmd.Flags().Changed("end")
			if len(args) == 1 {
				path = "/v1/accounts/" + url.PathEscape(args[0]) + "/credentials"
			}
			var out wire.Credentials
			switch {
			case one && (all || end == "" || end[0] == '.'):
				return usageError("use either --end with an id from the list, or --end-all")
			case one:
				path += "/" + url.PathEscape(end)
			case !all:
				return a.do(cmd.Context(), http.MethodGet, path, nil, &out, func() { showCredentials(a, out.Credentials) })
			}
			return a.do(cmd.Context(), http.MethodDelete, path, nil, &out, func() {
				for _, c := range out.Credentials {
					a.printf("ended: %s %s\n", clean(c.Kind), clean(c.ID))
				}
				if len(out.Credentials) == 0 {
					a.printf("there was nothing to end on this node\n")
				}
			})
		},
	}
	c.Flags().StringVar(&end, "end", "", "end the credential with this id")
	c.Flags().BoolVar(&all, "end-all", false, "sign out of everything on this node")
	return c
}

func showCredentials(a *app, list []wire.Credential) {
	at := func(t wire.Time) string {
		if t.IsZero() {
			return "-"
		}
		return when(t.Time)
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
	a.tableOr("no credentials", []string{"ID", "KIND", "SINCE", "LAST USED", "EXPIRES", "FROM"}, rows)
}

// warnOfTAKClients follows a password change, which does not end their certificates.
func warnOfTAKClients(ctx context.Context, a *app) {
	var out wire.Credentials
	if c, err := a.client(); err == nil {
		_, _ = c.call(ctx, http.MethodGet, "/v1/credentials", nil, &out) // the change has succeeded either way
	}
	if slices.ContainsFunc(out.Credentials, func(c wire.Credential) bool { return c.Kind == wire.CredentialTAK }) {
		a.printf("your TAK clients keep their access; to end it: outrider user credentials --end-all\n")
	}
	if slices.ContainsFunc(out.Credentials, func(c wire.Credential) bool { return c.Kind == wire.CredentialAPIToken }) {
		a.printf("your API tokens stay valid; to list them: outrider user token\n")
	}
}
