package credentials

import (
	"context"
	"time"
)

type adminTimeKey struct{}

// WithAdminTime records the time that a logged-in admin's own browser sent with a request.
func WithAdminTime(ctx context.Context, t time.Time) context.Context {
	return context.WithValue(ctx, adminTimeKey{}, t)
}

// AdminTime returns the time of WithAdminTime, or the zero time.
func AdminTime(ctx context.Context) time.Time {
	t, _ := ctx.Value(adminTimeKey{}).(time.Time)
	return t
}
