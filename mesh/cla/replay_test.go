package cla

import (
	"math"
	"testing"
)

func TestReplayWindow(t *testing.T) {
	var w ReplayWindow
	for i, step := range []struct {
		n     uint32
		fresh bool
	}{
		{0, true}, {0, false},
		{5, true}, {3, true}, {3, false}, {5, false}, {0, false},
		{66, true}, {3, false}, {4, true}, // 3 is the oldest number in the window
		{2, false}, // never seen, but 64 behind
		{1000, true}, {937, true}, {936, false}, {66, false},
		{math.MaxUint32, true}, {math.MaxUint32, false}, {0, false},
	} {
		if got := w.Fresh(step.n); got != step.fresh {
			t.Errorf("step %d: Fresh(%d) = %v, want %v", i, step.n, got, step.fresh)
		}
		w.Record(step.n)
	}
}

func TestReplayWindowAfter(t *testing.T) {
	var saved ReplayWindow
	saved.Record(100)
	saved.Record(90)
	w := ReplayWindowAfter(saved.Highest())
	for n := range uint32(200) {
		if got, want := w.Fresh(n), n > 100; got != want {
			t.Errorf("Fresh(%d) = %v, want %v", n, got, want)
		}
	}
}
