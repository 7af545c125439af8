// Package wait provides helpers with which tests wait for a condition, in real or virtual
// time. Start with Until, or with Poll where a context sets the deadline.
//
// A deadline only ends a test that would hang. A wait that succeeds after more than
// half of it is reported: it will fail on a slower machine, and often a periodic
// sweep has covered for a missing wake-up. Reports are appended to the file that
// OUTRIDER_SLOW_WAITS names, or else go to standard error.
package wait

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Limit is the deadline of Until and NoError.
const Limit = time.Minute

// The pause is a tenth of the time waited so far, within these bounds: short
// waits end promptly and long ones cost little.
const shortestPause, longestPause = 5 * time.Millisecond, 200 * time.Millisecond

// Until waits for a condition and ends the test if it does not hold within Limit.
func Until(tb testing.TB, what string, holds func() bool) {
	tb.Helper()
	Within(tb, Limit, what, func() (bool, error) { return holds(), nil })
}

// NoError is Until for a check that says what is still wrong.
func NoError(tb testing.TB, what string, check func() error) {
	tb.Helper()
	Within(tb, Limit, what, func() (bool, error) {
		err := check()
		return err == nil, err
	})
}

// Within is Poll that ends the test after limit.
func Within(tb testing.TB, limit time.Duration, what string, ask func() (bool, error)) {
	tb.Helper()
	if err := For(limit, what, ask); err != nil {
		tb.Fatal(err)
	}
}

// For is Poll with a limit, for callers that have no test to end.
func For(limit time.Duration, what string, ask func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit) // not the test's: cleanups wait too
	defer cancel()
	return Poll(ctx, what, ask)
}

// Poll asks until the answer is true or ctx ends. An error from ask does not end
// the wait; the last one explains a timeout.
func Poll(ctx context.Context, what string, ask func() (bool, error)) error {
	began := time.Now()
	var last error
	for {
		ok, err := ask()
		waited := time.Since(began)
		if ok {
			if end, ok := ctx.Deadline(); ok && waited > end.Sub(began)/2 {
				report(what, waited, end.Sub(began))
			}
			return nil
		}
		if err != nil && (last == nil || ctx.Err() == nil) { // an attempt that was cut short explains least
			last = err
		}
		select {
		case <-ctx.Done():
			if last != nil {
				return fmt.Errorf("waiting for %s: %w (last answer: %v)", what, ctx.Err(), last)
			}
			return fmt.Errorf("waiting for %s: %w", what, ctx.Err())
		case <-time.After(min(max(waited/10, shortestPause), longestPause)):
		}
	}
}

func report(what string, waited, limit time.Duration) {
	to := os.Stderr
	if f, err := os.OpenFile(os.Getenv("OUTRIDER_SLOW_WAITS"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644); err == nil {
		defer f.Close()
		to = f
	}
	fmt.Fprintf(to, "slow wait in %s: %.0f of %.0f s for %s\n", filepath.Base(os.Args[0]), waited.Seconds(), limit.Seconds(), what)
}
