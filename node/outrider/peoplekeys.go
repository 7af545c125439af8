package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/offline/typed"
)

func (c *client) people(ctx context.Context) ([]wire.User, error) {
	var out wire.Users
	_, err := c.call(ctx, http.MethodGet, "/v1/users", nil, &out)
	return out.Users, err
}

// keyNotes says whose key is another one than before, among those who matter. It
// says nothing when the node cannot tell: that is no reason to fail.
func (a *app) keyNotes(ctx context.Context, c *client, matters func(wire.User) bool) {
	list, err := c.people(ctx)
	if err != nil {
		return
	}
	for _, p := range list {
		if matters(p) {
			a.keyNote(p)
		}
	}
}

func (a *app) keyNote(p wire.User) {
	if p.KeyChanged {
		a.printf("%s's key has changed: they lost a password or node, or someone is impersonating them\n", clean(p.Label()))
		a.next("outrider user key %s", nameFor(p))
	}
}

// nameFor is how a person is named in a command.
func nameFor(p wire.User) string {
	if p.Name == "" || strings.ContainsFunc(p.Name, func(r rune) bool {
		return !printable(r) || strings.ContainsRune(" '\"\\$`", r)
	}) || strings.HasPrefix(p.Name, "-") {
		return p.ID
	}
	return p.Name
}

func userKeyCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitNotRunning, exitLogin, exitMissing, exitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			if accept && len(args) > 1 {
				return usageError("give the digits that you heard, or --accept, not both")
			}
			return userKey(cmd.Context(), a, args[0], strings.Join(args[1:], ""), accept)
		},
	}
	c.Flags().BoolVar(&accept, "accept", false, "accept a changed key without verifying it")
	return c
}

func userKey(ctx context.Context, a *app, who, heard string, accept bool) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	list, err := c.people(ctx)
	if err != nil {
		return err
	}
	p, err := pick(list, who)
	if err != nil {
		return err
	}
	switch {
	case heard != "" && (p.Fingerprint == "" || onlyDigits(heard) != onlyDigits(p.Fingerprint)):
		return otherDigits(p)
	case heard == "" && !accept:
		if a.json {
			return a.emit(struct { // the digits also where there are none yet
				wire.User
				Fingerprint string `json:"fingerprint"`
			}{p, p.Fingerprint})
		}
		showKey(a, p)
		return a.werr
	}
	verified := heard != ""
	raw, err := c.call(ctx, http.MethodPost, "/v1/users/"+p.ID+"/key", wire.Trust{Fingerprint: p.Fingerprint, Verified: &verified}, nil)
	if err != nil {
		return err
	}
	return a.answer(raw, func() {
		if accept {
			a.printf("the key of %s is accepted, but not verified\n", clean(p.Label()))
			return
		}
		a.printf("the key of %s is verified\n", clean(p.Label()))
	})
}

func showKey(a *app, p wire.User) {
	state := "not verified"
	switch {
	case p.Self:
		state = "yours: read these digits to whoever asks for them"
	case p.KeyChanged:
		state = "KEY CHANGED, not verified"
	case p.Verified:
		state = "verified"
	}
	a.printf("%-11s %s\n%-11s %s\n%-11s %s\n", "key of", clean(p.Label()), "fingerprint", clean(p.Fingerprint), "state", state)
	if !p.Self && !p.Verified {
		a.next("outrider user key %s DIGITS, with what they read to you; or --accept in place of the digits", nameFor(p))
	}
}

// pick finds a person by identifier or name.
func pick(list []wire.User, who string) (wire.User, error) {
	if at := slices.IndexFunc(list, func(p wire.User) bool { return p.ID == who }); at >= 0 {
		return list[at], nil
	}
	found := typed.Named(list, func(p wire.User) string { return p.Name }, who)
	switch len(found) {
	case 0:
		return wire.User{}, &failure{exit: exitMissing, code: "not_found", message: fmt.Sprintf("no known user is called %q", shorten(who)), next: "outrider user list"}
	case 1:
		return found[0], nil
	}
	return wire.User{}, namesakes(found, who)
}

// namesakes says which people a name can mean.
func namesakes(found []wire.User, who string) error {
	var ids []string
	for _, p := range found {
		ids = append(ids, p.ID+" for "+p.Name)
	}
	return &failure{exit: exitConflict, code: "ambiguous", message: fmt.Sprintf("%d people are called %q", len(found), shorten(who)),
		hint: "use the id: " + strings.Join(ids, ", "), next: "outrider user list"}
}

func otherDigits(p wire.User) error {
	return &failure{exit: exitConflict, code: "other_key", message: fmt.Sprintf("the digits do not match the fingerprint of %s's key: %s", p.Label(), p.Fingerprint),
		hint: "check each digit again; if they still differ, the key belongs to someone else: send nothing, and tell an admin"}
}
