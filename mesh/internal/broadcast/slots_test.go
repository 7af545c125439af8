package broadcast

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestSlotsDoNotInflateTheRate(t *testing.T) {
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 1))
		rate := int64(8000 << r.IntN(3))
		cycle := time.Duration(100+r.IntN(150)) * time.Millisecond
		m := newMeter(rate, 0, 1200)
		var left, arrived Time
		for range 200 { // a full channel
			size := 300 + r.IntN(900)
			left += time.Duration(size) * time.Second / time.Duration(rate)
			arrival := (left + cycle - 1) / cycle * cycle
			m.slots.note(arrival, size, arrival-arrived, m.rate)
			m.sample(arrival, size, arrival-arrived)
			arrived = arrival
		}
		if m.differs(rate, 35) {
			t.Errorf("seed %d: %d B/s in cycles of %v is measured as %d, want within 35 %%", seed, rate, cycle, m.rate)
		}
	}
}
