// Package invitation opens a join link that a person presents to a node's web app, and names
// each reason to refuse it with a code that the app can translate. Start with [Routes].
package invitation

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/offline/deeplink"
	"outrider/offline/typed"
)

// A Request is an invitation with what its holder typed.
type Request struct {
	Link         string `json:"link"`
	LinkPassword string `json:"link_password"`
	Name         string `json:"name"`     // chooses among the people of a team link
	Password     string `json:"password"` // the user's new one
	NewKey       bool   `json:"new_key"`  // agrees to replace keys that the user has here
}

// Refusals. Those that anybody can provoke wrap chat.ErrPassword, so they count as wrong guesses.
var (
	ErrForeign = guessed(refusal("invitation_foreign", "this invitation was not issued by an admin of this node's network", "use a node of the network that invited you"))
	ErrUsed    = refusal("invitation_used", "this invitation was used or cancelled", "log in where you used it, or ask an admin for a new one")

	errPassword = guessed(refusal("invitation_password", "the invitation's password is wrong", "it is six words, handed over separately"))
	errExpired  = guessed(refusal("invitation_expired", "this invitation has expired by this node's clock", "ask an admin for a new one"))
	errTeam     = guessed(refusal("invitation_team", "this invitation is for a team", "give the name that you were told"))
)

func refusal(code, message, hint string) error {
	return &wire.Error{Status: http.StatusUnprocessableEntity, Code: code, Message: message, Hint: hint}
}

func guessed(err error) error { return guess{err} }

type guess struct{ error }

func (g guess) Unwrap() []error { return []error{g.error, chat.ErrPassword} }

// Open decrypts the invitation, and returns it with the link of this one person.
// It cannot tell whether the signer is an admin: that takes the network's root record.
func (q Request) Open(ctx context.Context, clock identity.Clock) (j deeplink.Join, link string, err error) {
	if link, err = q.personalLink(ctx); err == nil {
		j, _, err = deeplink.OpenJoin(ctx, link, []byte(q.LinkPassword), clock)
	}
	switch {
	case errors.Is(err, deeplink.ErrPassword):
		err = errPassword
	case errors.Is(err, deeplink.ErrExpired):
		err = errExpired
	case errors.Is(err, deeplink.ErrIssuer):
		err = ErrForeign
	case err == nil && j.Delegate.Roles&identity.RoleUser == 0:
		err = fmt.Errorf("invitation: the link is for a node, not for a user: %w", chat.ErrInvalid)
	case err == nil:
		err = deeplink.CheckPassword([]byte(q.Password), j.User)
	}
	return j, link, err
}

func (q Request) personalLink(ctx context.Context) (string, error) {
	frame, err := deeplink.DecodeLink(q.Link)
	if err != nil || !deeplink.MayBeTeam(frame) {
		return q.Link, err
	}
	f, err := deeplink.Open(ctx, frame, []byte(q.LinkPassword))
	if err != nil {
		return "", err
	}
	seats, err := f.Seats()
	if errors.Is(err, deeplink.ErrNoTeam) {
		return q.Link, nil
	}
	if err != nil {
		return "", err
	}
	for _, s := range seats {
		if typed.SameName(s.Name, q.Name) {
			return deeplink.Link(s.Frame), nil
		}
	}
	return "", errTeam
}
