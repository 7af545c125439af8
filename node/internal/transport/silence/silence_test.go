package silence

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/node/api/wire"
	"outrider/store/keep"
)

func deps(t *testing.T) Deps {
	return Deps{
		Path: filepath.Join(t.TempDir(), "silence"), Log: slog.New(slog.DiscardHandler),
		Interfaces: func() []string { return []string{"eth0", "wlan0"} }, Radios: func() []string { return []string{"lora"} },
	}
}

func runFor(s *Service, d time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	_ = s.Run(ctx)
}

func want(t *testing.T, s *Service, err error, silent string) {
	t.Helper()
	got := slices.DeleteFunc([]string{"eth0", "wlan0", "lora", "new"}, func(l string) bool { return !s.On(l) })
	if err != nil || strings.Join(got, " ") != silent {
		t.Fatalf("silent are %v, not %q (%v)", got, silent, err)
	}
}

func TestOrdersAddUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, blocked := deps(t), false
		d.Block = func(silent func(string) bool) error { blocked = silent != nil; return nil }
		s := Open(d)
		want(t, s, s.Begin(wire.Silence{ForS: 600, Except: []string{"wlan0"}}), "eth0 lora new")
		want(t, s, s.Begin(wire.Silence{ForS: 3600, Links: []string{"lora"}}), "eth0 lora new")
		if want(t, s, s.End([]string{"eth0"}), "lora new"); !blocked {
			t.Error("no interface is blocked")
		}
		if runFor(s, 11*time.Minute); blocked {
			t.Error("a radio's silence blocks interfaces")
		}
		want(t, s, nil, "lora")
		want(t, s, s.End([]string{"lora"}), "")
		want(t, Open(d), nil, "")
	})
}

func TestOnlyRunningTimeCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := deps(t)
		s := Open(d)
		want(t, s, s.Begin(wire.Silence{ForS: 3600, Links: []string{"lora"}}), "lora")
		runFor(s, 25*time.Minute)
		time.Sleep(10 * 365 * 24 * time.Hour) // the date at the next start
		s = Open(d)
		runFor(s, 35*time.Minute-time.Second)
		want(t, s, nil, "lora")
		runFor(s, maxOffset+2*time.Second)
		want(t, s, nil, "")
	})
}

func TestNodesResumeAtDifferentTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, seen := Open(deps(t)), map[time.Time]bool{}
		for range 3 {
			want(t, s, s.Begin(wire.Silence{ForS: 3600, Links: []string{"lora"}}), "lora")
			ends, _ := s.Summary()
			seen[ends] = true
		}
		if len(seen) == 1 {
			t.Error("there is no random offset")
		}
	})
}

func TestDiskTroubleKeepsSilence(t *testing.T) {
	d := deps(t)
	s := Open(d)
	for _, path := range []string{d.Path, d.Path + keep.Ext} {
		if err := os.Mkdir(path, 0o700); err != nil { // neither readable nor replaceable
			t.Fatal(err)
		}
	}
	want(t, Open(d), nil, "eth0 wlan0 lora new")
	if err := os.RemoveAll(filepath.Dir(d.Path)); err != nil {
		t.Fatal(err)
	}
	if want(t, s, s.Begin(wire.Silence{ForS: 60, Links: []string{"lora"}}), "lora"); len(s.Status().Warnings) != 1 {
		t.Errorf("warnings: %q", s.Status().Warnings)
	}
}

func TestMistakesAreRefused(t *testing.T) {
	s := Open(deps(t))
	for _, in := range []wire.Silence{
		{}, {ForS: -1}, {ForS: 1 << 62}, {ForS: 1, Links: []string{"lroa"}}, {ForS: 1, Except: []string{""}}, {ForS: 1, Links: []string{"lora"}, Except: []string{"eth0"}},
	} {
		if s.Begin(in) == nil {
			t.Errorf("%+v was accepted", in)
		}
	}
	want(t, s, nil, "")
}
