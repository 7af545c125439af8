package history

import (
	"encoding/binary"
	"math"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/node/chat/internal/chat"
)

// A Trail is the encoded list of positions that preceded a live position. It is stored in that
// position's row (its stored message), so it is encrypted, withheld and erased with that
// position. Each step, newest first, is four varints: the differences between its Step fields
// and the previous step's.
type Trail []byte

// A Step is an earlier position. Its times are relative to its row's, so that a correction of
// the row's times applies to them too.
type Step struct {
	Lat, Lon int64 // in units of StepDegrees
	Before   int64 // s before the row's fix, by the sender's clock
	Sooner   int64 // seconds by which it expires before the row
}

// StepDegrees is about a metre.
const StepDegrees = 1e-5

func (s *Step) fields() [4]*int64 { return [4]*int64{&s.Lat, &s.Lon, &s.Before, &s.Sooner} }

// Steps decodes a trail. It ignores a truncated last step.
func (t Trail) Steps() (out []Step) {
	var s Step
	for len(t) > 0 && len(out) < chat.MaxTrackPoints {
		for _, f := range s.fields() {
			d, n := binary.Varint(t)
			if n <= 0 {
				return out
			}
			*f += d
			t = t[n:]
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

// Follow sets the trail of live position r, which replaces the previous position. The new trail
// is the previous position, followed by that position's trail. Steps that have expired by the
// given Clock.Elapsed time, in seconds, are dropped. The position that ends a share gets no
// trail, so stopping a share also withdraws its history.
func (r *Record) Follow(old *Record, sentMS, elapsed int64) {
	now, err1 := content.ParseLocation(r.Loc)
	was, err2 := content.ParseLocation(old.Loc)
	if err1 != nil || err2 != nil || endsShare(now, sentMS) || now.Time < was.Time || old.Barred && !r.Barred {
		return
	}
	later := int64(now.Time/1000) - int64(was.Time/1000)
	steps := []Step{stepAt(now)}
	for _, s := range append([]Step{stepAt(was)}, old.Trail.Steps()...) {
		ends := old.Ends - s.Sooner
		s.Before += later
		s.Sooner = r.Ends - ends
		if ends > elapsed && s.Before > 0 {
			steps = append(steps, s)
		}
	}
	r.Trail = trailOf(thin(steps)[1:])
}

func endsShare(l content.Location, sentMS int64) bool {
	return l.Valid > 0 && int64(l.Time)+int64(l.Valid)*1000 <= sentMS+1000
}

// Transient reports whether r is a live position that a power cut may lose, because another
// will follow. That excludes urgent positions, an archive's copies and the end of a share.
func (r *Record) Transient() bool {
	if !r.Live() || r.Urgent() || r.Arch != nil {
		return false
	}
	l, err := content.ParseLocation(r.Loc)
	return err == nil && !endsShare(l, r.SentMS-r.Ahead)
}

// thin drops the least informative steps, never the first or last. It always drops the second
// of three equal newest positions, and others while there are too many.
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

// weight is the error caused by dropping the middle one of three steps. It is that step's
// distance from the position interpolated between the other two, times the time between those
// two. So turns and halts are kept.
func weight(a, b, c Step) float64 {
	span := float64(max(1, c.Before-a.Before))
	part := float64(b.Before-a.Before) / span
	off := math.Hypot(float64(b.Lat-a.Lat)-part*float64(c.Lat-a.Lat), float64(b.Lon-a.Lon)-part*float64(c.Lon-a.Lon))
	return (off + 1) * span
}
