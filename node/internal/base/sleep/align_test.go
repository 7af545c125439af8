package sleep

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestFloor(t *testing.T) {
	for ms, want := range map[time.Duration]time.Duration{0: 0, 999: 0, 1000: time.Second, 5300: 5 * time.Second} {
		if got := Floor(origin.Add(ms * time.Millisecond)).Sub(origin); got != want {
			t.Errorf("Floor at %d ms = %v, want %v", ms, got, want)
		}
	}
}

func TestAligned(t *testing.T) {
	if got := Aligned(5 * time.Second); got <= 4*time.Second || got > 5*time.Second {
		t.Errorf("Aligned(5s) = %v, want over 4s and at most 5s", got)
	}
	if got := Aligned(time.Millisecond); got != time.Millisecond {
		t.Errorf("Aligned(1ms) = %v, want 1ms", got)
	}
}

// Simulated nodes share a process, and would otherwise all transmit at the same moment.
func TestVirtualTimeIsNotAligned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(300 * time.Millisecond)
		if got := Aligned(time.Second); got != time.Second {
			t.Errorf("Aligned(1s) = %v, want 1s", got)
		}
	})
}
