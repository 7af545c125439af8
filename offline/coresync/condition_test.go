package coresync

import (
	"log/slog"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/wake"
)

func TestLimitsAreAnnounced(t *testing.T) {
	c := settings(t, "announced-limits")
	c.Metering = Metering{DailyBytes: 100, File: filepath.Join(t.TempDir(), "usage")}
	synctest.Test(t, func(t *testing.T) {
		e, err := New(c, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		check := func(name string, want bool, do func()) {
			changed := e.ConditionChanged()
			do()
			if got := wake.Fired(changed); got != want {
				t.Errorf("%s: got announced %t, want %t", name, got, want)
			}
		}
		gate := e.gates[streamBox]
		admit := func() *spaceWaiter {
			w := &spaceWaiter{}
			if err := gate.wait(t.Context(), w); err != nil {
				t.Fatal(err)
			}
			return w
		}
		check("upload", false, func() { gate.done(admit(), nil) })
		inFlight := admit()
		check("full", true, func() { gate.done(admit(), ErrFull) })
		check("an earlier upload's success", false, func() { gate.done(inFlight, nil) })
		midnight := time.Now()
		check("space", true, func() { gate.done(admit(), nil) })
		check("within the budget", false, func() { e.meter.add(99) })
		check("budget spent", true, func() { e.meter.add(1) })
		time.Sleep(24*time.Hour - time.Second - time.Since(midnight)) // virtual time, which began at midnight
		go e.meter.run(t.Context(), func(err error) { t.Error(err) })
		check("new day", true, func() {
			time.Sleep(2 * time.Second) // virtual time, past midnight
		})
	})
}
