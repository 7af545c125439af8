package chat

import (
	"fmt"
	"math"
	"time"
	"unicode/utf8"

	"outrider/mesh/envelope/content"
)

// EncodeLocation validates a position and returns it as a message body. The position's time is
// l.Fix.At if that is set, and otherwise the given current time.
func EncodeLocation(l Location, now time.Time) ([]byte, error) {
	if !(math.Abs(l.Lat) <= 90 && math.Abs(l.Lon) <= 180) {
		return nil, fmt.Errorf("chat: position is not on Earth: %w", ErrInvalid)
	}
	if len(l.Note) > MaxNote || !utf8.ValidString(l.Note) {
		return nil, fmt.Errorf("chat: a note has at most %d bytes of UTF-8: %w", MaxNote, ErrInvalid)
	}
	w := content.Location{
		Kind: content.LocationStatic, Latitude: int32(math.Round(l.Lat * 1e7)), Longitude: int32(math.Round(l.Lon * 1e7)),
		Altitude: content.AltitudeUnknown, Accuracy: content.AccuracyUnknown, Time: uint64(max(0, now.UnixMilli())),
		Course: content.CourseUnknown, Speed: content.SpeedUnknown, Note: l.Note,
	}
	if l.Live {
		w.Kind = content.LocationLive
	}
	if l.AccuracyM > 0 {
		w.Accuracy = uint32(min(uint64(l.AccuracyM)*100, content.AccuracyUnknown-1))
	}
	if l.Fix != nil {
		if err := l.Fix.encodeInto(&w); err != nil {
			return nil, err
		}
	}
	b, err := w.Encode()
	if err != nil {
		return nil, fmt.Errorf("chat: position: %v: %w", err, ErrInvalid)
	}
	return b, nil
}

// LocationView decodes a message body as a position. It returns nil if body is malformed.
func LocationView(body []byte) *Location {
	w, err := content.ParseLocation(body)
	if err != nil {
		return nil
	}
	l := &Location{
		Lat: float64(w.Latitude) / 1e7, Lon: float64(w.Longitude) / 1e7, Live: w.Kind == content.LocationLive,
	}
	l.Fix, l.Note = fixOf(w)
	if w.Accuracy != content.AccuracyUnknown {
		l.AccuracyM = uint32((uint64(w.Accuracy) + 99) / 100)
	}
	return l
}

// ShiftLocation returns l with its times moved by d, which converts them to another clock.
func ShiftLocation(l Location, d time.Duration) Location {
	if l.Fix == nil {
		return l
	}
	l.Fix = new(*l.Fix)
	for _, t := range []*time.Time{&l.Fix.At, &l.Fix.Until} {
		if !t.IsZero() {
			*t = t.Add(d)
		}
	}
	return l
}
