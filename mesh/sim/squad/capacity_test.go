package squad

import (
	"slices"
	"testing"
	"time"

	"outrider/mesh/internal/broadcast"
	"outrider/mesh/sim/air"
)

// threeHops returns the world of the README's squad.
func threeHops(textsPerHour int, seed uint64) *world {
	c := Default()
	c.Hops, c.TextsPerHour, c.Seed = 3, textsPerHour, seed
	return newWorld(c, air.LongFast, air.Region{DutyPercent: 10})
}

// Single runs scatter, above all near the capacity, where one busy hour decides. So the targets are
// for the median run, and every run must deliver everything.
func TestThreeHopsMeetTheirDelayTargets(t *testing.T) {
	const runs = 9
	for textsPerHour, target := range map[int]time.Duration{60: 30 * time.Second, 120: 5 * time.Minute} {
		var p95 []float64
		for seed := range uint64(runs) {
			o := threeHops(textsPerHour, seed+1).play(t.Context(), newOutriders)
			if o.Delivered != o.Expected || o.DutyPercent > 5 {
				t.Errorf("%d texts an hour, seed %d: %+v, want all delivered within 5 %% duty", textsPerHour, seed+1, o)
			}
			p95 = append(p95, o.P95S)
		}
		slices.Sort(p95)
		t.Logf("%d texts an hour: p95 %v s", textsPerHour, p95)
		if got := p95[runs/2]; got > target.Seconds() {
			t.Errorf("%d texts an hour: median p95 = %v s, want at most %v", textsPerHour, got, target)
		}
	}
}

// A forecaster is a node that notes the expected wait whenever it writes.
type forecaster struct {
	*outrider
	expected map[*text]time.Duration
}

func (f forecaster) write(t *text) {
	f.expected[t] = f.engine.Stats(f.world.Now()).Wait
	f.outrider.write(t)
}

// A forecast is the wait that a text's author was told, and the delay to its last reader.
type forecast struct{ expected, real time.Duration }

func forecasts(t *testing.T, w *world) (list []forecast) {
	expected := map[*text]time.Duration{}
	w.play(t.Context(), func(w *world) []writer {
		nodes := newOutriders(w)
		for i, n := range nodes {
			nodes[i] = forecaster{n.(*outrider), expected}
		}
		return nodes
	})
	for _, text := range w.texts {
		f := forecast{expected: expected[text]}
		for _, at := range text.arrived {
			f.real = max(f.real, at-text.written)
		}
		list = append(list, f)
	}
	return list
}

// percentWith returns the percentage of the forecasts that match among those that are selected.
func percentWith(list []forecast, selected, match func(forecast) bool) int {
	all, matching := 0, 0
	for _, f := range list {
		if selected(f) {
			all++
			if match(f) {
				matching++
			}
		}
	}
	return 100 * matching / max(all, 1)
}

func TestTheExpectedWaitFollowsTheRealOne(t *testing.T) {
	var light, heavy []forecast
	for seed := range uint64(3) {
		light = append(light, forecasts(t, threeHops(60, seed+1))...)
		heavy = append(heavy, forecasts(t, threeHops(140, seed+1))...)
	}
	warned := func(f forecast) bool { return f.expected >= time.Minute }
	late := func(f forecast) bool { return f.real >= 10*time.Minute }
	near := func(f forecast) bool { return f.real <= 3*f.expected && f.expected <= 3*f.real }
	needless, foreseen, right := percentWith(light, func(forecast) bool { return true }, warned), percentWith(heavy, late, warned), percentWith(heavy, warned, near)
	t.Logf("warned at half the capacity: %d %%; of late texts: %d %%; within a factor of 3: %d %%", needless, foreseen, right)
	if needless > 3 {
		t.Errorf("at half the capacity %d %% of the authors were told of a wait, want at most 3 %%", needless)
	}
	if foreseen < 80 {
		t.Errorf("%d %% of the texts that took ten minutes were expected to wait, want at least 80 %%", foreseen)
	}
	if right < 50 {
		t.Errorf("%d %% of the expected waits were right within a factor of 3, want at least 50 %%", right)
	}
}

func TestFlashPassesAnOverloadedSquad(t *testing.T) {
	const every = 30 * time.Minute
	var delays []time.Duration
	for seed := range uint64(3) {
		w := threeHops(160, seed+1)
		var alerts []*text
		w.play(t.Context(), func(w *world) []writer {
			nodes := newOutriders(w)
			for at := warmUp + time.Hour; at < w.end(); at += every {
				alert := &text{from: len(alerts) % w.Nodes, to: everybody, written: at, arrived: map[int]time.Duration{}}
				alerts = append(alerts, alert)
				w.After(at, func() {
					nodes[alert.from].(*outrider).submit(&bundle{text: alert}, broadcast.Urgent, w.TextBytes/2+signature)
				})
			}
			return nodes
		})
		for _, alert := range alerts {
			if got, want := len(alert.arrived), w.Nodes-1; got != want {
				t.Errorf("seed %d: the FLASH at %v reached %d readers, want %d", seed+1, alert.written, got, want)
			}
			for _, at := range alert.arrived {
				delays = append(delays, at-alert.written)
			}
		}
	}
	slices.Sort(delays)
	p50, p90, slowest := delays[len(delays)/2], delays[len(delays)*9/10], delays[len(delays)-1]
	t.Logf("FLASH: p50 %v, p90 %v, slowest %v", p50, p90, slowest)
	// Where all copies and answers are lost, one of the next beacons shows the difference.
	if p50 > 10*time.Second || p90 > time.Minute || slowest > 15*time.Minute {
		t.Errorf("FLASH: p50 %v, p90 %v, slowest %v; want at most 10 s, 1 min and 15 min", p50, p90, slowest)
	}
}
