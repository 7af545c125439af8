package httpd

import (
	"context"
	"time"
)

// A ClockOffset is how far the time that the node shows is ahead of the system clock.
type ClockOffset time.Duration

// OffsetOf returns the offset of a clock that shows now.
func OffsetOf(now time.Time) ClockOffset {
	return ClockOffset(time.Until(now.Round(0)).Round(time.Second))
}

type offsetKey struct{}

// WithOffset stores the offset in a request's context.
func WithOffset(ctx context.Context, o ClockOffset) context.Context {
	return context.WithValue(ctx, offsetKey{}, o)
}

// Offset returns the offset at the start of the request.
func (r *Request) Offset() ClockOffset {
	o, _ := r.Context().Value(offsetKey{}).(ClockOffset)
	return o
}

// Shown converts a result of time.Now to the node's time, also if the system clock has been set
// since. The zero time stays zero.
func (o ClockOffset) Shown(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	now := time.Now()
	step := now.Round(0).Sub(t) - now.Sub(t)
	return t.Add(time.Duration(o) + step.Round(time.Second)).Round(0)
}
