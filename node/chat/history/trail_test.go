package history

import (
	"slices"
	"testing"

	"outrider/mesh/envelope/content"
	"outrider/node/chat/internal/chat"
)

// walk follows positions that come every 30 s and live for ttl seconds.
func walk(t *testing.T, n int, ttl int64, at func(i int) (lat, lon int32)) (r *Record) {
	for i := range n {
		lat, lon := at(i)
		body, err := content.Location{Kind: content.LocationLive, Latitude: lat, Longitude: lon, Time: uint64(i+1) * 30_000}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		next := &Record{Loc: body, Ends: int64(i)*30 + ttl}
		if r != nil {
			next.Follow(r, 0, int64(i)*30)
		}
		r = next
	}
	return r
}

func TestTrailIsBoundedAndKeepsItsTurn(t *testing.T) {
	r := walk(t, 2000, 86400, func(i int) (int32, int32) { return int32(min(i, 700)) * 4000, int32(max(i-700, 0)) * 4000 })
	steps := r.Trail.Steps()
	if len(steps) != chat.MaxTrackPoints-1 || len(r.Trail) > 1600 {
		t.Errorf("%d steps in %d bytes", len(steps), len(r.Trail))
	}
	for _, want := range []Step{{0, 0, 1999 * 30, 1999 * 30}, {700 * 40, 0, 1299 * 30, 1299 * 30}} {
		if !slices.Contains(steps, want) {
			t.Errorf("%+v is gone", want)
		}
	}
}

func TestTrailDropsWhatHasEndedAndTheMiddleOfAHalt(t *testing.T) {
	if s := walk(t, 50, 100, func(i int) (int32, int32) { return int32(i) * 4000, 0 }).Trail.Steps(); len(s) != 3 {
		t.Errorf("positions of 100 s: %+v", s)
	}
	if s := walk(t, 50, 86400, func(int) (int32, int32) { return 4000, 0 }).Trail.Steps(); len(s) != 1 || s[0].Before != 49*30 {
		t.Errorf("a halt: %+v", s)
	}
}

func FuzzTrail(f *testing.F) {
	f.Add([]byte(trailOf([]Step{{4813743, 1157549, 30, 30}, {-1, 2, 60, -5}})))
	f.Fuzz(func(t *testing.T, b []byte) {
		steps := Trail(b).Steps()
		if again := trailOf(steps).Steps(); len(steps) > chat.MaxTrackPoints || !slices.Equal(steps, again) {
			t.Errorf("%v became %v", steps, again)
		}
	})
}
