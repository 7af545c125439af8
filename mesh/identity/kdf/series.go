package kdf

import (
	"context"
	"crypto/fips140"
	"runtime/debug"

	"golang.org/x/sync/errgroup"

	"outrider/mesh/memory"
)

// ForGenerated is the lowest cost that every release accepts. It is for random
// passwords, whose strength is in their entropy.
func ForGenerated() Params {
	if fips140.Enabled() {
		return DefaultPBKDF2()
	}
	return Floor()
}

const (
	seriesWorkers = 2  // together they need less memory than one login
	seriesRound   = 20 // calls, after which waiting logins get their turn
)

type seriesKey struct{}

// Series calls do for 0 to n-1, two at a time, and returns the first error. With its
// context, do can derive at the cost ForGenerated only.
func Series(ctx context.Context, n int, do func(ctx context.Context, i int) error) error {
	defer debug.FreeOSMemory()
	inTurn := context.WithValue(ctx, seriesKey{}, true)
	for from := 0; from < n && ctx.Err() == nil; from += seriesRound {
		select {
		case running <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		release := memory.Job(maxMiB << 20)
		var g errgroup.Group
		g.SetLimit(seriesWorkers)
		for i := from; i < min(n, from+seriesRound); i++ {
			g.Go(func() error { return do(inTurn, i) })
		}
		err := g.Wait()
		release()
		<-running
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}
