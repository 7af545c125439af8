//go:build field

package moving

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/exercise"
)

// voidRuns has a line for each void run, which TestMain prints last.
var voidRuns struct {
	sync.Mutex
	lines []string
}

// A verdict collects the targets that a run misses. They fail the test only at the end, when it
// is known that the simulator has kept real time. Only the test's own goroutine may use it.
type verdict struct {
	t      *testing.T
	air    *simulator
	lag    lag // of the periods that count
	misses []string
}

func (v *verdict) miss(format string, args ...any) {
	v.misses = append(v.misses, fmt.Sprintf(format, args...))
}

// atMost prints a time beside its target, and notes a miss.
func (v *verdict) atMost(what string, got, limit time.Duration) {
	v.t.Helper()
	v.t.Logf("%s: %s (target: at most %s)", what, seconds(got), seconds(limit))
	if got >= exercise.Never || got > limit {
		v.miss("%s: %s, want at most %s", what, seconds(got), seconds(limit))
	}
}

// atLeastPercent prints a share beside its target, and notes a miss.
func (v *verdict) atLeastPercent(what string, got, least float64) {
	v.t.Helper()
	v.t.Logf("%s: %.1f %% (target: at least %.0f %%)", what, got, least)
	if got < least {
		v.miss("%s: %.1f %%, want at least %.0f %%", what, got, least)
	}
}

// require ends the run with a miss if err is not nil.
func (v *verdict) require(err error) {
	v.t.Helper()
	if err != nil {
		v.miss("the run cannot go on: %v", err)
		v.conclude()
		v.t.FailNow()
	}
}

// ignoringLag runs a period in which nothing is measured, so that a late simulator does no harm.
func (v *verdict) ignoringLag(period func()) {
	v.lag.add(v.air.takeLag())
	period()
	v.air.takeLag()
}

// conclude skips the test if the run is void, and otherwise fails it for each miss.
func (v *verdict) conclude() {
	v.t.Helper()
	v.lag.add(v.air.takeLag())
	if v.lag.fellBehind() {
		for _, miss := range v.misses {
			v.t.Logf("not judged: %s", miss)
		}
		line := fmt.Sprintf("VOID %s: ns-3 fell behind real time, so this run says nothing about the product. Repeat it on an idle machine. (%v)", v.t.Name(), v.lag)
		voidRuns.Lock()
		voidRuns.lines = append(voidRuns.lines, line)
		voidRuns.Unlock()
		v.t.Skip(line)
	}
	v.t.Logf("ns-3 kept real time: %v", v.lag)
	for _, miss := range v.misses {
		v.t.Error(miss)
	}
}

func seconds(d time.Duration) string {
	if d >= exercise.Never {
		return "never"
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}
