//go:build field

package moving

// These tests check the instrument, without nodes.

import (
	"syscall"
	"testing"
	"time"

	"outrider/field-tests/wait"
)

const quickPing = 50 * time.Millisecond

func TestSimulatorKeepsThePipesRateAndDelay(t *testing.T) {
	const size = 100_000
	r := satellite(256_000)
	air := startSimulator(t, r, 2, 1)
	air.leaveWire()
	v := &verdict{t: t, air: air}
	took, err := copyByTCP(t.Context(), air.hosts[0], air.hosts[1], size, wait.Limit)
	v.require(err)
	least := r.pipe.airtime(size) + 3*r.pipe.delay // the handshake, and the way of the last byte
	if took < least {
		v.miss("TCP took %s, want at least %s", seconds(took), seconds(least))
	}
	v.atMost("TCP", took, 2*least)
	v.conclude()
}

// The cases with a column rely on this: each node hears its neighbours, and the ends do not hear each other.
func TestSimulatorStretchesAColumn(t *testing.T) {
	const pings = 60
	for name, r := range map[string]radio{"fast": fastRadio, "802.11g": wifiG, "802.11b": wifiB} {
		t.Run(name, func(t *testing.T) {
			air := startSimulator(t, r, columnNodes, 1)
			for i, h := range air.hosts {
				air.place(h, point{x: i * stretchedGap})
			}
			air.leaveWire()
			v := &verdict{t: t, air: air}
			start := time.Now()
			near := startPinger(t, air.hosts[0], air.hosts[1], quickPing)
			far := startPinger(t, air.hosts[0], air.hosts[columnNodes-1], quickPing)
			v.require(wait.For(wait.Limit, "a neighbour's answers", func() (bool, error) {
				answered, _ := near.since(start)
				return len(answered) >= pings, nil
			}))
			t.Logf("neighbour: %s", near.summary(start))
			if answered, _ := far.since(start); len(answered) > 0 {
				v.miss("far end: %s, want no answer", far.summary(start))
			}
			v.conclude()
		})
	}
}

// Nothing is on the air when the simulator stops, so only the frames that wait for it show the stall.
func TestSimulatorReportsAStall(t *testing.T) {
	const stall = 1500 * time.Millisecond
	air := startSimulator(t, fastRadio, 2, 1)
	air.leaveWire()
	must(t, air.process.Signal(syscall.SIGSTOP))
	start := time.Now()
	pings := startPinger(t, air.hosts[0], air.hosts[1], quickPing)
	pause(t.Context(), stall)
	must(t, air.process.Signal(syscall.SIGCONT))
	wait.Until(t, "an answer", func() bool {
		answered, _ := pings.since(start)
		return len(answered) > 0
	})
	if got := air.takeLag(); !got.fellBehind() {
		t.Errorf("after a stall of %v: %v, want a lag that makes the run void", stall, got)
	}
}

func TestLimitsOfLag(t *testing.T) {
	for _, c := range []struct {
		lateness lateness
		void     bool
	}{
		{lateness{Frames: 1000, Late: 50, WorstSeconds: 1}, false},
		{lateness{Frames: 1000, Late: 51, WorstSeconds: 0.2}, true},
		{lateness{Frames: 1000, Late: 1, WorstSeconds: 1.01}, true},
	} {
		for _, l := range []lag{{Read: c.lateness}, {Delivered: c.lateness}} {
			if got := l.fellBehind(); got != c.void {
				t.Errorf("%v: void = %v, want %v", l, got, c.void)
			}
		}
	}
}
