package search

import (
	"math"
	"runtime/debug"
	"testing"

	"outrider/mesh/memory"
)

func TestWordsFollowTheMemoryCap(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	defer memory.SetCap(math.MaxInt64)
	for limit, want := range map[int64]int{256e6: 4 << 20, 1 << 30: MaxWords} {
		memory.SetCap(limit)
		if b := new(Budget); !b.take(want) || b.take(64<<10) {
			t.Errorf("a cap of %d does not allow just %d bytes", limit, want)
		}
	}
}
