package broadcast

import (
	"testing"
	"time"
)

func TestLoadByClassForgetsEarlierTraffic(t *testing.T) {
	m, now := newMeter(1000, 0, 1000), Time(0)
	for _, payload := range []usage{{File: 400}, {Mail: 400}} {
		for range 300 {
			now += time.Second
			m.used(now, 500, payload)
		}
	}
	if got, want := m.loadByClass(now), [Uses]int{Mail: 40, Classes: 10}; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
