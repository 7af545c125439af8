package week

import (
	"fmt"
	"log/slog"
	"os"
	"testing"
	"time"

	"outrider/field-tests/exercise"
)

// playTurnover takes a company through the events that need a new room key, in virtual time. It
// fails unless everything arrives.
func playTurnover(t *testing.T, p exercise.Company) (result exercise.TurnoverResult) {
	inVirtualTime(t, func(t *testing.T, dir string, pool realTimePool, log *slog.Logger) {
		c, err := newCompany(t.Context(), dir, p, pool, log)
		if err != nil {
			t.Fatal(err)
		}
		result, err = exercise.RunTurnover(t.Context(), p, c)
		if err != nil {
			t.Fatalf("%v; so far: %v", err, result)
		}
	})
	fmt.Printf("%d people: %v\n", p.People, result)
	if err := result.Check(); err != nil {
		t.Error(err)
	}
	return result
}

// checkFarPositions fails unless the positions of other teams have arrived.
func checkFarPositions(t *testing.T, result exercise.TurnoverResult) {
	if result.FarAge.Arrived() < len(result.FarAge) {
		t.Errorf("TAK clients show %d of %d positions of other teams", result.FarAge.Arrived(), len(result.FarAge))
	}
}

// checkTurnover holds a company on the command net to the limits of the reference company.
func checkTurnover(t *testing.T, result exercise.TurnoverResult) {
	for _, e := range exercise.Events {
		most := 15 * time.Second
		if e == exercise.LostNode {
			most = time.Minute
		}
		if got := result.Flash[e].Percentile(100); got == 0 || got > most {
			t.Errorf("%s: the slowest FLASH takes %v, want at most %v", e, got, most)
		}
	}
	if most := 30 * time.Second; result.LastReceipt > most {
		t.Errorf("the last receipt takes %v, want at most %v", result.LastReceipt, most)
	}
	if most := 10.0; result.TeamAir > most {
		t.Errorf("the teams take %.1f %% of the command net, want at most %.0f", result.TeamAir, most)
	}
}

// TestReferenceCompany plays the company of 96 if PEOPLE=96. Other numbers put so many people on
// its 24 nodes, without its limits; a larger company plays the brief turnover. WEEK_SEED applies.
// With TARGETS=off it only measures the delays, but still fails unless everything arrives.
func TestReferenceCompany(t *testing.T) {
	if os.Getenv("PEOPLE") == "" {
		t.Skip("it takes long: set PEOPLE=96")
	}
	p := exercise.Company96()
	reference := p.People
	p.People = int(number(t, "PEOPLE"))
	p.Brief = p.People > reference
	p.Narrate = func(format string, args ...any) { fmt.Printf(format+"\n", args...) }
	if os.Getenv("WEEK_SEED") != "" {
		p.Seed = number(t, "WEEK_SEED")
	}
	result := playTurnover(t, p)
	if p.People != reference {
		return
	}
	fmt.Println(exercise.FigureLine("company/96", result.Figures()))
	checkFarPositions(t, result)
	if os.Getenv("TARGETS") != "off" {
		checkTurnover(t, result)
	}
}
