package credentials

import (
	"context"

	"outrider/node/chat"
)

type limitedKey struct{}

// WithLimitedToken marks the request of an admin token in a hardened network. Such a token signs
// with the admin's key, so code that can grant access to mail or keys must ask [LimitedToken].
func WithLimitedToken(ctx context.Context) context.Context {
	return context.WithValue(ctx, limitedKey{}, true)
}

// LimitedToken reports whether ctx has the mark of [WithLimitedToken].
func LimitedToken(ctx context.Context) bool { return ctx.Value(limitedKey{}) != nil }

// NotByToken returns the error for an action, such as "replace a user's keys", that no token
// may take in a hardened network.
func NotByToken(action string) error {
	return &chat.Plain{Text: "in a hardened network no token may " + action + "; use the password", Is: chat.ErrRole}
}
