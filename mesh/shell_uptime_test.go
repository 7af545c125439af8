package mesh

import (
	"testing"
	"time"
)

func TestSuspensionCountsAndAClockStepDoesNot(t *testing.T) {
	suspended := 5 * time.Hour
	var u uptime
	u.begin(func() time.Duration { return suspended })
	for _, c := range []struct {
		what                         string
		sleep, monotonic, wall, want time.Duration
	}{
		{"running", 0, time.Hour, time.Hour, time.Hour},
		{"a step forward", 0, time.Hour, 50 * time.Hour, time.Hour},
		{"a suspension", 8 * time.Hour, time.Hour, 58 * time.Hour, 9 * time.Hour},
		{"a step back", 0, 2 * time.Hour, 0, 10 * time.Hour},
	} {
		suspended += c.sleep
		if got := u.withSuspensions(c.monotonic, c.wall); got != c.want {
			t.Errorf("after %s: elapsed = %v, want %v", c.what, got, c.want)
		}
	}
}
