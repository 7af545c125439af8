package history

import (
	"encoding/binary"
	"math"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/node/chat/internal/chat"
)

// A Trail is the way that led to a live position. It lies in that position's row, so
// it is sealed, withheld and shredded with it. Each step, the newest first, is four
// varints: the differences of a Step's fields to the step before.
type Trail []byte

// A Step is an earlier position. Its times count back from those of its row, so that
// whatever corrects the row's times corrects them too.
type Step struct {
	Lat, Lon int64 // in units of StepDegrees
	Before   int64 // s before the row's fix, by the sender's clock
	Sooner   int64 // s by which it ends before the row
}

// StepDegrees is about a metre.
const StepDegrees = 1e-5

func (s *Step) fields() [4]*int64 { return [4]*int64{&s.Lat, &s.Lon, &s.Before, &s.Sooner} }

// Steps reads a trail, as far as it is whole.
func (t Trail) Steps() (out []Step) {
	var s Step
	for len(t) > 0 && len(out) < chat.MaxTrackPoints {
		for _, f := range s.fields() {
			d, n := binary.Varint(t)
			if n <= 0 {
				return out
			}
			*f, t = *f+d, t[n:]
		}
		out = append(out, s)
	}
	return out
}

func trailOf(steps []Step) (t Trail) {
	var last Step
	for _, s := range steps {
		for i, f := range s.fields() {
			t = binary.AppendVarint(t, *f-*last.fields()[i])
		}
		last = s
	}
	return t
}

func stepAt(l content.Location) Step {
	return Step{Lat: int64(math.Round(float64(l.Latitude) / 100)), Lon: int64(math.Round(float64(l.Longitude) / 100))}
}

// Follow gives a live position the trail of the one that it replaces, and that one as
// its newest step. Steps whose own time is over at elapsed are left behind. The
// position that ends a share has no trail: who stops sharing takes the way back.
func (r *Record) Follow(old *Record, sentMS, elapsed int64) {
	now, err1 := content.ParseLocation(r.Loc)
	was, err2 := content.ParseLocation(old.Loc)
	ended := now.Valid > 0 && int64(now.Time)+int64(now.Valid)*1000 <= sentMS+1000
	if err1 != nil || err2 != nil || ended || now.Time < was.Time || old.Barred && !r.Barred {
		return
	}
	later := int64(now.Time/1000) - int64(was.Time/1000)
	steps := []Step{stepAt(now)}
	for _, s := range append([]Step{stepAt(was)}, old.Trail.Steps()...) {
		ends := old.Ends - s.Sooner
		if s.Before, s.Sooner = s.Before+later, r.Ends-ends; ends > elapsed && s.Before > 0 {
			steps = append(steps, s)
		}
	}
	r.Trail = trailOf(thin(steps)[1:])
}

// thin drops the steps that say least, never the first or the last: the middle of a
// halt always, others while there are too many.
func thin(steps []Step) []Step {
	same := func(a, b Step) bool { return a.Lat == b.Lat && a.Lon == b.Lon }
	if len(steps) > 2 && same(steps[0], steps[1]) && same(steps[1], steps[2]) {
		steps = slices.Delete(steps, 1, 2)
	}
	for len(steps) > chat.MaxTrackPoints {
		least, at := math.Inf(1), 1
		for i := 1; i < len(steps)-1; i++ {
			if w := weight(steps[i-1], steps[i], steps[i+1]); w <= least {
				least, at = w, i
			}
		}
		steps = slices.Delete(steps, at, at+1)
	}
	return steps
}

// weight is how far b lies from where one would guess it by a, c and the time, times
// the time for which that guess would be wrong. So turns and halts stay.
func weight(a, b, c Step) float64 {
	span := float64(max(1, c.Before-a.Before))
	part := float64(b.Before-a.Before) / span
	off := math.Hypot(float64(b.Lat-a.Lat)-part*float64(c.Lat-a.Lat), float64(b.Lon-a.Lon)-part*float64(c.Lon-a.Lon))
	return (off + 1) * span
}
