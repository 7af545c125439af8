package users

import (
	"context"
	"errors"
	"fmt"

	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// A Guard decides whose keys may be opened, and counts wrong passwords.
type Guard interface {
	// Admit refuses a user whose keys must stay closed, whatever credential is shown.
	Admit(identity.UserID) error
	// MayTry refuses a user whose password is no longer checked.
	MayTry(identity.UserID) error
	Failed(identity.UserID)
	Succeeded(identity.UserID, chat.Keys)
}

type unguarded struct{}

func (unguarded) Admit(identity.UserID) error          { return nil }
func (unguarded) MayTry(identity.UserID) error         { return nil }
func (unguarded) Failed(identity.UserID)               {}
func (unguarded) Succeeded(identity.UserID, chat.Keys) {}

// OpenKeys checks a password as a login does, and opens no session.
func (s *Service) OpenKeys(ctx context.Context, user identity.UserID, password []byte) (chat.Keys, error) {
	keys, err := s.check(ctx, user, password)
	if errors.Is(err, chat.ErrPassword) {
		s.countFailure(ctx, user)
	}
	if err != nil {
		return chat.Keys{}, err
	}
	s.guard.Succeeded(user, keys)
	if err := s.guard.Admit(user); err != nil {
		return chat.Keys{}, err
	}
	return keys, nil
}

// A contextGuard is a Guard that reads from the request's context where a wrong password came from.
type contextGuard interface {
	FailedIn(context.Context, identity.UserID)
}

func (s *Service) countFailure(ctx context.Context, user identity.UserID) {
	if g, ok := s.guard.(contextGuard); ok {
		g.FailedIn(ctx, user)
	} else {
		s.guard.Failed(user)
	}
}

// check tries a hosted user's password without counting the attempt.
func (s *Service) check(ctx context.Context, user identity.UserID, password []byte) (chat.Keys, error) {
	sealed, err := s.cfg.Accounts.Keystore(user)
	if err != nil {
		return chat.Keys{}, fmt.Errorf("chat: unlock: %w", err)
	}
	keys, err := chat.OpenKeys(ctx, user, password, sealed)
	if err := s.guard.MayTry(user); err != nil { // asked afterwards: parallel guesses may have reached the limit
		return chat.Keys{}, err
	}
	return keys, err
}
