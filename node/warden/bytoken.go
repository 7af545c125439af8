package warden

import "context"

// ByToken reports whether an admin token stands in for the password in ctx; see [Token.With].
func ByToken(ctx context.Context) bool { return ctx.Value(tokenContext{}) != nil }
