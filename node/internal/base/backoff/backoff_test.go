package backoff

import (
	"math"
	"testing"
	"time"
)

func TestPausesDoubleUpToMax(t *testing.T) {
	e := Exponential{Min: 10 * time.Second, Max: time.Minute}
	for attempts, seconds := range map[int]time.Duration{-1: 0, 0: 0, 1: 10, 2: 20, 3: 40, 4: 60, 64: 60, math.MaxInt: 60} {
		if got, want := e.After(attempts), seconds*time.Second; got != want {
			t.Errorf("After(%d) = %v, want %v", attempts, got, want)
		}
	}
}
