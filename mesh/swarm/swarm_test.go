package swarm

import (
	"slices"
	"testing"
	"time"

	"outrider/mesh/blob"
)

func TestRun(t *testing.T) {
	here, there := blob.NewBitmap(200), blob.NewBitmap(200)
	for i := range 200 {
		if i < 40 || i == 110 {
			here.Set(i)
		}
		if i != 120 && i < 128 || i >= 190 {
			there.Set(i)
		}
	}
	var got [][2]int
	for {
		first, end := Run(here, there, func(g int) bool { return g == 2 }, func(i int) bool { return i == 40 || i == 50 })
		if first == end {
			break
		}
		for got = append(got, [2]int{first, end}); first < end; first++ {
			here.Set(first)
		}
	}
	if want := [][2]int{{41, 50}, {51, 64}, {96, 110}, {111, 120}, {121, 128}, {190, 192}, {192, 200}}; !slices.Equal(got, want) {
		t.Fatalf("runs %v, want %v", got, want)
	}
}

func TestGivenNamesTheLatest(t *testing.T) {
	g := Given{}
	for i := range byte(5) {
		g.Note(7, Name{i})
	}
	if got := g.Refer(7, Name{0}); !slices.Equal(got, []Name{{2}, {3}, {4}}) || g.Refer(7, Name{0}) != nil || g.Refer(7, Name{3}) != nil || g.Refer(8, Name{0}) != nil {
		t.Fatalf("named %v", got)
	}
}

func TestWindows(t *testing.T) {
	var f Fast
	for _, step := range []struct {
		inFlight int
		took     time.Duration
		want     int
	}{{1000, time.Millisecond, minFast}, {maxFast, time.Millisecond, maxFast}, {maxFast, time.Second, minFast}} {
		for range 100 {
			f.Acknowledged(256<<10, step.inFlight, step.took)
		}
		if f.Bytes() != step.want {
			t.Errorf("%+v: window %d", step, f.Bytes())
		}
	}
	for rate := uint64(MinWide); rate < 125_000; rate += 500 {
		if piece, window := Wide(rate, 50*time.Millisecond); window < 2*piece || window > blob.LeafSize {
			t.Fatalf("%d B/s: pieces of %d in a window of %d", rate, piece, window)
		}
	}
}

func TestMeterLeavesPausesOut(t *testing.T) {
	var m Meter
	now, bytes := time.Hour, uint64(1<<20)
	for range 2 {
		for range 5 {
			now, bytes = now+time.Second, bytes+1000
			m.Note(now, bytes)
		}
		if m.Rate() != 1000 || !m.Moving(now) || m.Moving(now+meterPause) {
			t.Fatalf("rate %d, moving %v", m.Rate(), m.Moving(now))
		}
		m.Stop()
		now += 20 * time.Second
	}
}
