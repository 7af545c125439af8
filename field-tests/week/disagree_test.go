package week

import (
	"fmt"
	"log/slog"
	"os"
	"testing"
	"time"

	"outrider/field-tests/exercise"
	"outrider/node"
	"outrider/node/config"
)

// TestNodesThatDisagreeAboutARadioMeet has two nodes on the broadcast link and two that use links on
// the same radio, without seeds or known peers. Probes can end like that if a radio has time slots.
func TestNodesThatDisagreeAboutARadioMeet(t *testing.T) {
	if os.Getenv(radioEnv) == "" {
		inOwnProcess(t, t.Name(), radioEnv+"=ip")
		return
	}
	const firstBroadcaster = 2
	p := exercise.Plan{
		Nodes: 4, Seed: 1, Radio: exercise.Radio{Bps: 5_000_000}, TextEvery: 25 * time.Second, FlashEvery: 50 * time.Second,
		Idle: 3 * time.Minute, Work: 5 * time.Minute, Rest: time.Minute,
	}
	inVirtualTime(t, func(t *testing.T, dir string, pool realTimePool, log *slog.Logger) {
		s, err := newSquad(t.Context(), dir, p, pool, log)
		if err != nil {
			t.Fatal(err)
		}
		field := newMovingSquad(t.Context(), s, p.Seed)
		for _, b := range s.w.boards[firstBroadcaster:] {
			equip := b.adjustOptions
			b.adjustOptions = func(o *node.Options, l *nodeRun) {
				equip(o, l)
				if field.onRadio.Load() {
					o.Config.Mesh.Broadcast = config.BroadcastOn
				}
			}
		}
		result, err := exercise.Run(t.Context(), p, field)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Println(result)
		if err := result.Check(100); err != nil {
			t.Error(err)
		}
	})
}
