package week

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/exercise"
	"outrider/node/home"
)

// TestExercise plays the short rows of exercise.Table, or with EXERCISE=all every row, each
// in a process of its own as the weeks are. EXERCISE=name plays one row in this process;
// WEEK_SEED and WEEK_LOG apply.
func TestExercise(t *testing.T) {
	only, played := os.Getenv("EXERCISE"), false
	for _, row := range exercise.Table {
		switch {
		case only == row.Name:
			playExercise(t, row)
		case only == "all" || only == "" && row.Short:
			t.Run(row.Name, func(t *testing.T) { inOwnProcess(t, "TestExercise", "EXERCISE="+row.Name) })
		default:
			continue
		}
		played = true
	}
	if !played {
		t.Fatalf("exercise.Table has no row %q", only)
	}
}

func playExercise(t *testing.T, row exercise.Row) {
	if os.Getenv("WEEK_SEED") != "" {
		row.Seed = number(t, "WEEK_SEED")
	}
	result, collisions := playPlan(t, row.Plan)
	fmt.Printf("%s: %v; %d collisions\n", row.Name, result, collisions)
	if row.Collisions != (collisions > 0) {
		t.Error("collisions are not as planned")
	}
	if err := row.Check(result); err != nil {
		t.Error(err)
	}
}

// playPlan plays an exercise in virtual time.
func playPlan(t *testing.T, p exercise.Plan) (result exercise.Result, collisions int) {
	inVirtualTime(t, func(t *testing.T, dir string, pool realTimePool, log *slog.Logger) {
		s, err := newSquad(t.Context(), dir, p, pool, log)
		if err != nil {
			t.Fatal(err)
		}
		result, err = exercise.Run(t.Context(), p, s)
		if err != nil {
			t.Fatal(err)
		}
		_, collisions = s.channel.Counters()
	})
	return result, collisions
}

// inVirtualTime calls play with what nodes need there, and ends the test if it fails. WEEK_LOG applies.
func inVirtualTime(t *testing.T, play func(t *testing.T, dir string, pool realTimePool, log *slog.Logger)) {
	home.SealAtFloor()
	dir, pool := scratch(t), newRealTimePool()
	defer pool.close()
	var level slog.Level
	if err := level.UnmarshalText([]byte(cmp.Or(os.Getenv("WEEK_LOG"), "error"))); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(began))
		play(t, dir, pool, slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level})))
	})
	if t.Failed() {
		t.FailNow()
	}
}
