package usercmd

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func userKeyCmd(a *cli.App) *cobra.Command {
	var accept bool
	c := &cobra.Command{
		Use:   "key USER [DIGITS]",
		Short: "Verify a user's fingerprint, or accept a changed key",
		Long: `Key shows a user's fingerprint: six groups of digits. The user sees the same
digits by running this command with their own name. Have them read the digits to
you by voice or in person, and pass them as DIGITS to mark the key as verified.
If they differ, the key belongs to someone else.

--accept accepts a changed key without verification and clears the warning.`,
		Example:     "  outrider user key bravo\n  outrider user key bravo 48213 00917 55120 39044 71286 62035\n  outrider user key bravo --accept",
		Args:        cobra.RangeArgs(1, 7),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			if accept && len(args) > 1 {
				return cli.UsageError("give the digits that you heard, or --accept, not both")
			}
			return userKey(cmd.Context(), a, args[0], strings.Join(args[1:], ""), accept)
		},
	}
	c.Flags().BoolVar(&accept, "accept", false, "accept a changed key without verifying it")
	return c
}

func userKey(ctx context.Context, a *cli.App, who, heard string, accept bool) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	list, err := c.People(ctx)
	if err != nil {
		return err
	}
	p, err := cli.PickUser(list, who)
	if err != nil {
		return err
	}
	switch {
	case heard != "" && (p.Fingerprint == "" || cli.OnlyDigits(heard) != cli.OnlyDigits(p.Fingerprint)):
		return otherDigits(p)
	case heard == "" && !accept:
		if a.JSON {
			return a.Emit(struct { // the digits also where there are none yet
				wire.User
				Fingerprint string `json:"fingerprint"`
			}{p, p.Fingerprint})
		}
		showKey(a, p)
		return a.WriteErr
	}
	verified := heard != ""
	raw, err := c.Call(ctx, http.MethodPost, "/v1/users/"+p.ID+"/key", wire.Trust{Fingerprint: p.Fingerprint, Verified: &verified}, nil)
	if err != nil {
		return err
	}
	return a.Answer(raw, func() {
		if accept {
			a.Printf("the key of %s is accepted, but not verified\n", cli.Clean(p.Label()))
			return
		}
		a.Printf("the key of %s is verified\n", cli.Clean(p.Label()))
	})
}

func showKey(a *cli.App, p wire.User) {
	state := "not verified"
	switch {
	case p.Self:
		state = "yours: read these digits to whoever asks for them"
	case p.KeyChanged:
		state = "KEY CHANGED, not verified"
	case p.Verified:
		state = "verified"
	}
	a.Printf("%-11s %s\n%-11s %s\n%-11s %s\n", "key of", cli.Clean(p.Label()), "fingerprint", cli.Clean(p.Fingerprint), "state", state)
	if !p.Self && !p.Verified {
		a.Next("outrider user key %s DIGITS, with what they read to you; or --accept in place of the digits", cli.NameFor(p))
	}
}

func otherDigits(p wire.User) error {
	return &cli.Failure{Exit: cli.ExitConflict, Code: "other_key", Message: fmt.Sprintf("the digits do not match the fingerprint of %s's key: %s", p.Label(), p.Fingerprint),
		Hint: "check each digit again; if they still differ, the key belongs to someone else: send nothing, and tell an admin"}
}
