package wifi

import (
	"context"
	"time"

	"outrider/node/internal/base/backoff"
)

// stableAfter is how long something must work before its earlier failures are forgotten.
const stableAfter = 10 * time.Minute

// A retry spaces the attempts at something that has failed, and remembers why.
type retry struct {
	pauses backoff.Exponential

	failures int
	next     time.Time
	err      error // of the last attempt
}

func (r *retry) isDue() bool { return !time.Now().Before(r.next) }

// do runs f unless its last failure is too recent. An attempt that ctx has ended does not count.
func (r *retry) do(ctx context.Context, f func() error) {
	if !r.isDue() {
		return
	}
	switch err := f(); {
	case ctx.Err() != nil:
	case err == nil:
		r.err = nil
	default:
		r.fail(err)
	}
}

func (r *retry) fail(err error) {
	if r.err == nil && time.Since(r.next) > stableAfter {
		r.failures = 0
	}
	r.failures++
	r.next, r.err = time.Now().Add(r.pauses.After(r.failures)), err
}

func (r *retry) reset() { *r = retry{pauses: r.pauses} }
