package kdf

import (
	"context"
	"crypto/fips140"
	"runtime/debug"
)

// ForGenerated is the lowest cost that every release accepts, spread over all lanes.
// It is for random passwords, whose strength is in their entropy.
func ForGenerated() Params {
	if fips140.Enabled() {
		return DefaultPBKDF2()
	}
	return unlessTestBuild(Params{ID: Argon2id, MemoryKiB: floorMiB << 10, Passes: floorPasses, Lanes: maxLanes})
}

type seriesKey struct{}

// Series returns a context whose derivations leave their memory to the garbage collector
// until done is called, which saves mapping it anew each time.
func Series(ctx context.Context) (_ context.Context, done func()) {
	return context.WithValue(ctx, seriesKey{}, true), debug.FreeOSMemory
}
