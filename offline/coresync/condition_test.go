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
		check("upload", false, func() { e.gates[streamBox].done(nil) })
		check("full", true, func() { e.gates[streamBox].done(ErrFull) })
		check("space", true, func() { e.gates[streamBox].done(nil) })
		check("within the budget", false, func() { e.meter.add(99) })
		check("budget spent", true, func() { e.meter.add(1) })
		time.Sleep(24*time.Hour - time.Second) // virtual time, which began at midnight
		go e.meter.run(t.Context(), func(err error) { t.Error(err) })
		check("new day", true, func() {
			time.Sleep(2 * time.Second) // virtual time, past midnight
		})
	})
}
