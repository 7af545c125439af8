package chat

import (
	"fmt"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"outrider/mesh/envelope/content"
)

// A Fix holds the details of a position beyond its coordinates, such as time, altitude and speed.
type Fix struct {
	At        time.Time     // when the position was measured; if zero, the time of sending is used
	Holds     time.Duration // how long the position stays valid, or 0 if unknown; sent rounded up to one of content.HoldSteps
	Until     time.Time     // when the live share ends; zero if unknown
	AltitudeM float64       // metres above the WGS 84 ellipsoid; NaN if unknown
	CourseDeg float64       // degrees from true north; NaN if unknown
	SpeedMS   float64       // metres per second; NaN if unknown
	Source    Source
	Callsign  string // the name that the device gives itself, a single line
}

// A Source is the origin of a position, such as GPS or manual entry.
type Source = content.LocationSource

// The values of Source.
const (
	// SourceUnknown means that the origin of a position is not known.
	SourceUnknown = content.SourceUnknown
	// SourceGPS means that a position comes from a satellite receiver.
	SourceGPS = content.SourceGPS
	// SourceEntered means that a person entered a position.
	SourceEntered = content.SourceEntered
	// SourceMachine means that a program reported a position.
	SourceMachine = content.SourceMachine
	// SourcePhone means that a position comes from the user's own phone or tracker.
	SourcePhone = content.SourcePhone
)

// MaxCallsign is the longest callsign, in bytes.
const MaxCallsign = 64

// encodeInto copies the fix into w, the wire form of a position.
func (f *Fix) encodeInto(w *content.Location) error {
	if len(f.Callsign) > MaxCallsign || strings.ContainsAny(f.Callsign, "\r\n") || !utf8.ValidString(f.Callsign) {
		return fmt.Errorf("chat: a callsign is one line of at most %d bytes of UTF-8: %w", MaxCallsign, ErrInvalid)
	}
	if !f.At.IsZero() {
		w.Time = uint64(max(0, f.At.UnixMilli()))
	}
	w.Source = f.Source
	w.Holds = content.HoldStep(uint32(min(max(0, (f.Holds+time.Second-1)/time.Second), math.MaxUint32)))
	if validFor := f.Until.Sub(w.When()); !f.Until.IsZero() {
		w.Valid = uint32(min(max(1, validFor/time.Second), math.MaxUint32))
	}
	if v := f.AltitudeM * 100; math.Abs(v) < math.MaxInt32 { // false for NaN
		w.Altitude = int32(math.Round(v))
	}
	if f.CourseDeg >= 0 && f.CourseDeg <= 360 {
		w.Course = uint16(math.Round(f.CourseDeg*100)) % 36000
	}
	if f.SpeedMS >= 0 {
		w.Speed = uint16(min(math.Round(f.SpeedMS*100), content.SpeedUnknown-1))
	}
	if f.Callsign != "" {
		w.Named, w.Note = true, strings.TrimSuffix(f.Callsign+"\n"+w.Note, "\n")
	}
	return nil
}

// fixOf extracts the fix and the note from the wire form of a position.
func fixOf(w content.Location) (*Fix, string) {
	f := &Fix{
		At: w.When(), Holds: time.Duration(w.Holds) * time.Second, AltitudeM: math.NaN(), CourseDeg: math.NaN(), SpeedMS: math.NaN(), Source: w.Source,
	}
	if w.Kind == content.LocationLive && w.Valid > 0 {
		f.Until = f.At.Add(time.Duration(w.Valid) * time.Second)
	}
	if w.Altitude != content.AltitudeUnknown {
		f.AltitudeM = float64(w.Altitude) / 100
	}
	if w.Course != content.CourseUnknown {
		f.CourseDeg = float64(w.Course) / 100
	}
	if w.Speed != content.SpeedUnknown {
		f.SpeedMS = float64(w.Speed) / 100
	}
	note := w.Note
	if w.Named {
		f.Callsign, note, _ = strings.Cut(note, "\n")
		f.Callsign = f.Callsign[:min(len(f.Callsign), MaxCallsign)]
		f.Callsign = strings.ToValidUTF8(f.Callsign, "")
	}
	return f, note
}
