package exercise

import (
	"errors"
	"fmt"
	"time"
)

// A Row is a plan with what must hold in every run of it. Nodes draw their own keys and
// timers, so a 95th percentile over a few dozen deliveries varies: it is reported, and the
// engine's deterministic tests hold it to its targets.
type Row struct {
	Name string
	Plan
	Arrive  int     // per cent of texts and FLASH, at least
	Airtime float64 // per cent, at most
	Short   bool    // part of every CI run
}

func plan(r Radio, nodes, inRange int, events, tak bool) Plan {
	return Plan{Radio: r, Nodes: nodes, Range: inRange, Events: events, TAK: tak, Seed: 1, Idle: 2 * time.Minute, Work: 6 * time.Minute}
}

var (
	wideband   = Radio{Bps: 256_000, Loss: .05}
	vhf        = Radio{Bps: 64_000, Loss: .1}
	narrowband = Radio{Bps: 9600, Loss: .1}
	contended  = Radio{Bps: 64_000, Loss: .05, Keying: 20 * time.Millisecond, Collisions: true}
)

// Table lists the runs.
var Table = []Row{
	{"256k", plan(wideband, 8, 0, true, false), 100, 10, false},
	{"64k-plain", plan(vhf, 8, 0, false, false), 100, 8, false},
	{"64k", plan(vhf, 8, 0, true, false), 100, 35, true},
	{"64k-chain", plan(vhf, 5, 1, true, false), 100, 60, false},
	{"64k-thirty", plan(vhf, 30, 0, false, false), 100, 40, false},
	{"9k6-plain", plan(narrowband, 8, 0, false, false), 100, 37, true},
	{"9k6-tak", plan(narrowband, 6, 0, false, true), 100, 45, false},
	{"9k6", plan(narrowband, 8, 0, true, false), 95, 90, false},
	{"64k-collisions", plan(contended, 8, 0, true, false), 100, 50, false},
	{"64k-hidden-tak", plan(contended, 8, 4, true, true), 100, 90, true},
}

// Check holds a result against the row.
func (r Row) Check(res Result) error {
	err := res.Check(r.Arrive)
	if res.AirPercent > r.Airtime {
		err = errors.Join(err, fmt.Errorf("airtime of %.1f %%, want at most %.0f", res.AirPercent, r.Airtime))
	}
	if age := res.PositionAge.Percentile(50); age == 0 || age > 2*positionEvery {
		err = errors.Join(err, fmt.Errorf("the median position is %v old", age))
	}
	return err
}
