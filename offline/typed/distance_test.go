package typed

import "testing"

func TestDistance(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want int
	}{{"", "", 0}, {"delta", "", 5}, {"delta", "delta", 0}, {"delta", "detla", 1}, {"delta", "dela", 1}, {"delta", "delts", 1}, {"kitten", "sitting", 3}} {
		if got, back := Distance(c.a, c.b), Distance(c.b, c.a); got != c.want || back != c.want {
			t.Errorf("%q and %q: %d, the other way %d; want %d", c.a, c.b, got, back, c.want)
		}
	}
}
