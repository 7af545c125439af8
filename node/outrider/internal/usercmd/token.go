package usercmd

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func userTokenCmd(a *cli.App) *cobra.Command {
	var file string
	var scopes []string
	var revoke bool
	c := &cobra.Command{
		Use:   "token [LABEL]",
		Short: "Manage your API tokens for scripts and bots",
		Long: `Token lists your API tokens or, with a label, creates one and prints it once. A
program sends it as "Authorization: Bearer TOKEN", or sets OUTRIDER_TOKEN. It
acts as you on this node, across restarts, until it is revoked or you are signed
out. In a hardened network it also expires. Its scopes limit what it can do:

  read    receive and search messages and files
  send    send messages and files
  edit    react to, edit, recall and delete messages
  rooms   create and manage rooms
  map     read and write positions and map objects`,
		Example:     "  outrider user token echo --scope read,send\n  outrider user token echo --revoke",
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			if scoped := cmd.Flags().Changed("scope"); len(args) == 0 && (revoke || scoped) || revoke && scoped {
				return cli.UsageError("give a label with either --scope or --revoke")
			}
			ctx := cmd.Context()
			tokens, err := userTokens(ctx, a) // finds a missing login before the password is asked for
			switch {
			case err != nil:
				return err
			case len(args) == 0:
				return showUserTokens(a, tokens)
			case revoke:
				return revokeUserToken(ctx, a, tokens, args[0])
			}
			password, err := a.Password(ctx, file, "Your password")
			if err != nil {
				return err
			}
			var made wire.APIToken
			in := wire.NewAPIToken{Label: args[0], Scope: strings.Join(scopes, " "), Password: string(password)}
			return a.Do(ctx, http.MethodPost, "/v1/tokens", in, &made, func() { a.Printf("%s\n", cli.Clean(made.Token)) })
		},
	}
	c.Flags().StringSliceVar(&scopes, "scope", []string{"read"}, "what the token can do")
	c.Flags().BoolVar(&revoke, "revoke", false, "revoke the token with this label")
	cli.PasswordFlag(c, &file, "password-file", "your password")
	return c
}

func userTokens(ctx context.Context, a *cli.App) ([]wire.Credential, error) {
	c, err := a.Client()
	if err != nil {
		return nil, err
	}
	var all wire.Credentials
	_, err = c.Call(ctx, http.MethodGet, "/v1/credentials", nil, &all)
	return slices.DeleteFunc(all.Credentials, func(c wire.Credential) bool { return c.Kind != wire.CredentialAPIToken }), err
}

func showUserTokens(a *cli.App, tokens []wire.Credential) error {
	raw, err := json.Marshal(wire.Credentials{Credentials: tokens})
	if err != nil {
		return err
	}
	return a.Answer(raw, func() {
		var rows [][]string
		for _, t := range tokens {
			rows = append(rows, []string{t.Label, t.Scope, cli.When(t.Since.Time) + cli.ExpiryNote(t.Expires)})
		}
		a.TableOr("no token", []string{"LABEL", "SCOPE", "MADE"}, rows)
	})
}

func revokeUserToken(ctx context.Context, a *cli.App, tokens []wire.Credential, label string) error {
	i := slices.IndexFunc(tokens, func(t wire.Credential) bool { return t.Label == label })
	if i < 0 {
		return &cli.Failure{Exit: cli.ExitMissing, Code: "not_found", Message: "you have no token with that label", Hint: "list them with: outrider user token"}
	}
	return a.Do(ctx, http.MethodDelete, "/v1/credentials/"+tokens[i].ID, nil, new(wire.Credentials), func() { a.Printf("the token is revoked\n") })
}
