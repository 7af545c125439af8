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
		a.printf("%s has another key than before: after a lost password or node, or because somebody poses as them\n", clean(p.Label()))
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

func (a *app) userKeyCmd() *cobra.Command {
	var accept bool
	c := &cobra.Command{
		Use:   "key USER [DIGITS]",
		Short: "Compare a person's key, or accept a changed one",
		Long: `Key shows six groups of digits that stand for a person's key. The person sees the
same digits on their node, with the same command and their own name. Ask for them
by voice or face to face, and type what you hear behind the name: then the key is
marked as compared. Digits that differ mean that somebody else holds this key.

With --accept a changed key is taken without a comparison, and the warning ends.`,
		Example:     "  outrider user key bravo\n  outrider user key bravo 48213 00917 55120 39044 71286 62035\n  outrider user key bravo --accept",
		Args:        cobra.RangeArgs(1, 7),
		Annotations: exits(exitNotRunning, exitLogin, exitMissing, exitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			if accept && len(args) > 1 {
				return usageError("give the digits that you heard, or --accept, not both")
			}
			return a.userKey(cmd.Context(), args[0], strings.Join(args[1:], ""), accept)
		},
	}
	c.Flags().BoolVar(&accept, "accept", false, "take a changed key without a comparison")
	return c
}

func (a *app) userKey(ctx context.Context, who, heard string, accept bool) error {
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
		return &failure{exit: exitConflict, code: "other_key", message: fmt.Sprintf("these are not the digits of %s's key here: %s", p.Label(), p.Fingerprint),
			hint: "ask again, digit by digit; if they still differ, somebody else holds this key: write nothing to it, and tell an admin"}
	case heard == "" && !accept:
		if a.json {
			return a.emit(struct { // the digits also where there are none yet
				wire.User
				Fingerprint string `json:"fingerprint"`
			}{p, p.Fingerprint})
		}
		a.showKey(p)
		return a.werr
	}
	verified := heard != ""
	raw, err := c.call(ctx, http.MethodPost, "/v1/users/"+p.ID+"/key", wire.Trust{Fingerprint: p.Fingerprint, Verified: &verified}, nil)
	if err != nil {
		return err
	}
	return a.answer(raw, func() {
		if accept {
			a.printf("the key of %s is accepted; it was not compared\n", clean(p.Label()))
			return
		}
		a.printf("the key of %s is compared and right\n", clean(p.Label()))
	})
}

func (a *app) showKey(p wire.User) {
	state := "not compared yet"
	switch {
	case p.Self:
		state = "yours: read these digits to whoever asks for them"
	case p.KeyChanged:
		state = "ANOTHER KEY THAN BEFORE, not compared yet"
	case p.Verified:
		state = "compared"
	}
	a.printf("%-11s %s\n%-11s %s\n%-11s %s\n", "key of", clean(p.Label()), "digits", clean(p.Fingerprint), "state", state)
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
		return wire.User{}, &failure{exit: exitMissing, code: "not_found", message: fmt.Sprintf("nobody known here is called %q", shorten(who)), next: "outrider user list"}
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
		hint: "use the identifier: " + strings.Join(ids, ", "), next: "outrider user list"}
}
