package machine

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"outrider/node/internal/base/sleep"
)

// idleBytes is the most that a node allocates in a minute that counts as idle.
const idleBytes = 8 << 20

// Trim returns the garbage of each idle minute to the system, until ctx ends. The runtime alone
// would let an idle heap grow by half.
func Trim(ctx context.Context) {
	allocated := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	for before, first := uint64(0), true; ; before, first = allocated[0].Value.Uint64(), false {
		if !sleep.For(ctx, time.Minute) {
			return
		}
		metrics.Read(allocated)
		if first || allocated[0].Value.Uint64()-before < idleBytes {
			debug.FreeOSMemory()
		}
	}
}
