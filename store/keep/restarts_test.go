package keep

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// untilRestart plays a new process whose disk fails at once, and returns how long it waits.
func untilRestart(path string) time.Duration {
	r, began := NewRestarts(path), time.Now()
	for !r.Take() && time.Since(began) < 48*time.Hour {
		time.Sleep(30 * time.Second)
	}
	return time.Since(began)
}

func TestAtMostFiveRestartsInADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "restarts")
		want := []time.Duration{0, 30 * time.Second, 5 * time.Minute, 30 * time.Minute, 3 * time.Hour, 24 * time.Hour, 30 * time.Second}
		var got []time.Duration
		for range want {
			got = append(got, untilRestart(path))
		}
		if !slices.Equal(got, want) {
			t.Errorf("pauses = %v, want %v", got, want)
		}
	})
}

func TestRestartsWithAnotherClockOrADamagedCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // which begins in the year 2000
		for content, want := range map[string]time.Duration{
			`{"count":2,"last":"2030-01-01T00:00:00Z"}`: 5 * time.Minute,
			`{"count":5,"last":"1999-12-30T00:00:00Z"}`: 0,
			"\x00\x00": 0,
		} {
			path := filepath.Join(t.TempDir(), "restarts")
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			if got := untilRestart(path); got != want {
				t.Errorf("pause after %q = %v, want %v", content, got, want)
			}
		}
	})
}

func TestNoRestartUntilItCanBeCounted(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "disk")
	r := NewRestarts(filepath.Join(dir, "restarts"))
	if r.Take() {
		t.Error("got a restart without a disk, want none")
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if !r.Take() {
		t.Error("got no restart when the disk was back, want one at once")
	}
}

func FuzzRestartCount(f *testing.F) {
	f.Add([]byte(`{"count":6,"last":"2030-01-01T00:00:00Z"}`))
	f.Add([]byte(`{"count":-1}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if got := parseRestartCount(raw).Count; got < 0 || got >= len(restartPauses) {
			t.Errorf("count = %d, want an index of restartPauses", got)
		}
	})
}
