package files

import (
	"slices"
	"testing"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/internal/componenttest"
	"outrider/mesh/internal/step"
)

func TestASlowChannelWaitsForAFasterOneThatDelivers(t *testing.T) {
	slow, fast := Channel{ID: 1, Rate: 1200}, Channel{ID: 2, Rate: 32_000}
	b := componenttest.New(t, step.Limits{})
	fs := New(b.Env, b.Links, b.Index, b.Tags)
	wanted, other := &file{desc: blob.Descriptor{Root: blob.Root{1}}}, blob.Root{2}
	want := func(when string, on Channel, waits bool) {
		t.Helper()
		if got := fs.comesFaster(wanted, on, b.Env.Now); got != waits {
			t.Errorf("%s: a channel of %d B/s waits = %t, want %t", when, on.Rate, got, waits)
		}
	}
	deliver := func(on Channel, span time.Duration) {
		for range span / time.Second {
			b.Env.Now = b.Env.Now.Add(time.Second)
			fs.HeardOnChannel(other, on)
		}
	}

	fs.HeardOnChannel(wanted.desc.Root, slow)
	want("offered on the slow channel", slow, false)
	fs.HeardOnChannel(wanted.desc.Root, fast)
	want("offered on both", slow, true)
	want("after a steep fall of the fast one", Channel{ID: fast.ID, Rate: slow.Rate}, false)
	want("beside one of a similar rate", Channel{ID: 3, Rate: fast.Rate * 2 / 3}, false)
	deliver(slow, time.Minute)
	want("the fast channel is silent", slow, false)

	fs.HeardOnChannel(wanted.desc.Root, fast)
	deliver(fast, maxQueued-time.Second)
	want("behind another file on the fast channel", slow, true)
	deliver(fast, 2*time.Second)
	want("the fast channel brings only other files", slow, false)

	fs.HeardOnChannel(wanted.desc.Root, fast)
	deliver(Channel{ID: fast.ID, Rate: slow.Rate}, time.Second)
	want("the fast channel has become as slow", slow, false)
}

func TestUnservedFilesTakeTurns(t *testing.T) {
	b := componenttest.New(t, step.Limits{})
	fs := New(b.Env, b.Links, b.Index, b.Tags)
	var files []*file
	for range 3 * maxUnserved {
		files = append(files, &file{})
	}
	sought := map[*file]bool{}
	for turn := range 3 {
		now := step.Time(0).Add(unservedAfter + time.Duration(turn)*unservedTurn)
		fresh := &file{since: now}
		list := fs.takeTurns(append(slices.Clone(files), fresh), now)
		if len(list) != maxUnserved+1 || !slices.Contains(list, fresh) {
			t.Fatalf("turn %d: %d files are sought, want %d and the new one", turn, len(list), maxUnserved)
		}
		for _, st := range list[:maxUnserved] {
			sought[st] = true
		}
	}
	if len(sought) != len(files) {
		t.Errorf("%d files had a turn, want all %d", len(sought), len(files))
	}
}
