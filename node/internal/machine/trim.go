package machine

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"outrider/node/internal/sleep"
)

const (
	settled   = 7 * time.Second // start-up, and the garbage collection after it, are usually over
	idleBytes = 8 << 20         // allocated in a minute
)

// Trim gives memory back until ctx ends: the program's pages once after start-up, and the
// garbage of each idle minute. The runtime alone would let an idle heap grow by half.
func Trim(ctx context.Context) {
	defer time.AfterFunc(settled, releaseProgram).Stop()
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
