package emergency

import (
	"testing"
	"time"

	"outrider/atak/object"
	"outrider/node/chat"
)

var noon = time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)

func TestUpdatesSpareTheRadio(t *testing.T) {
	for _, c := range []struct {
		metres   float64
		accuracy uint32
		later    time.Duration
		want     bool
	}{
		{3000, 8, time.Second, true}, {3000, 8, -time.Second, false}, {3000, 5000, time.Minute, false},
		{50, 8, 10 * time.Second, false}, {50, 8, 30 * time.Second, true}, {10, 8, 4 * time.Minute, false}, {0, 8, 5 * time.Minute, true},
	} {
		to := chat.Location{Lat: 48 + c.metres/111_200, Lon: 11, AccuracyM: c.accuracy, Fix: &chat.Fix{At: noon.Add(c.later)}}
		if due([2]float64{48, 11}, noon, to) != c.want {
			t.Errorf("%+v", c)
		}
	}
}

func FuzzStamp(f *testing.F) {
	for _, remarks := range []string{"", "\n", "two hurt\n" + unknownLine} {
		f.Add(remarks)
	}
	f.Fuzz(func(t *testing.T, remarks string) {
		for point, want := range map[[2]float64]time.Time{{48, 11}: noon, {}: {}} {
			if rest, fix := Unstamp(Stamp(object.Object{Remarks: remarks, Points: [][2]float64{point}}, noon)); rest != remarks || !fix.Equal(want) {
				t.Errorf("at %v: %q, %v", point, rest, fix)
			}
		}
	})
}
