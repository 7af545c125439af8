//go:build field

package moving

import (
	"fmt"
	"os"
	"strconv"
	"testing"

	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
)

// exitVoid is the exit status if no test has failed, but a run was void and must be repeated.
const exitVoid = 2

func TestMain(m *testing.M) {
	os.Exit(netns.Main(func() int {
		defer scenario.Clean()
		defer removeSimulatorProgram()
		code := m.Run()
		for _, run := range voidRuns.lines {
			fmt.Println(run)
		}
		if code == 0 && len(voidRuns.lines) > 0 {
			return exitVoid
		}
		return code
	}))
}

// eachSeed runs a subtest for each seed that MOVING_FIRST and MOVING_SEEDS select. A seed fixes
// the simulator's random numbers and the nodes' places. Nodes draw their own keys and timers.
func eachSeed(t *testing.T, run func(t *testing.T, seed uint64)) {
	first := setting(t, "MOVING_FIRST", 1)
	for i := range setting(t, "MOVING_SEEDS", 1) {
		seed := uint64(first + i)
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { run(t, seed) })
	}
}

// eachSeedInParallel is eachSeed for runs that leave the processors mostly idle.
func eachSeedInParallel(t *testing.T, run func(t *testing.T, seed uint64)) {
	t.Parallel()
	eachSeed(t, func(t *testing.T, seed uint64) {
		t.Parallel()
		run(t, seed)
	})
}

// setting returns the positive number in an environment variable, or usual if it is not set.
func setting(t *testing.T, name string, usual int) int {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return usual
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("%s = %q, want a positive number", name, text)
	}
	return n
}

// longFormOnly skips the test under -short.
func longFormOnly(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("not in the short form")
	}
}
