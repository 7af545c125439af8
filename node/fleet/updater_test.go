package fleet

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

// A stick that hangs keeps a trial back for 15 minutes, and the next trial as long again.
func TestAStickHoldsATrialForALimitedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &updater{env: &env{}}
		k.env.Log, k.env.Stick = slog.New(slog.DiscardHandler), func() bool { return true }
		for trial := range 2 {
			if k.waitsForDrive(false) {
				t.Fatal("it waits, and no trial is due")
			}
			begun := time.Now()
			for k.waitsForDrive(true) && time.Since(begun) < time.Hour {
				time.Sleep(time.Second)
			}
			if got := time.Since(begun); got != 15*time.Minute {
				t.Errorf("trial %d waited %v", trial, got)
			}
		}
	})
}
