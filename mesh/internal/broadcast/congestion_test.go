package broadcast

import "testing"

func TestRateFollowsTheFanout(t *testing.T) {
	const path = 1200
	for name, c := range map[string]struct {
		sampled int64 // the rate with the first number of copies
		copies  []int
		want    int64
	}{
		"broadcast":               {5000, []int{0, 0}, 5000},
		"members join one by one": {path, []int{1, 2, 3, 4}, path / 4},
		"members join together":   {path, []int{1, 4}, path / 4},
		"faster than probes show": {2 * path, []int{1, 4}, path / 2},
		"slower than probes show": {path / 8, []int{1, 4}, path / 8},
		"members were expected":   {path / 4, []int{1, 2, 4}, path / 4},
		"a member comes and goes": {path / 4, []int{4, 3, 4, 3, 4}, path / 4},
		"members return":          {path / 2, []int{2, 0, 6}, path / 6},
	} {
		e := Engine{meter: newMeter(path, 50, 1200)}
		e.SetFanout(c.copies[0], path)
		e.meter.adopt(c.sampled)
		for _, copies := range c.copies[1:] {
			e.SetFanout(copies, path)
		}
		if e.meter.rate != c.want {
			t.Errorf("%s: rate %d, want %d", name, e.meter.rate, c.want)
		}
	}
}
