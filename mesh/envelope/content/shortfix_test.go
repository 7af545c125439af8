package content

import (
	"encoding/hex"
	"reflect"
	"testing"

	"outrider/mesh/envelope/internal/format"
)

func liveInner(t testing.TB, change func(*Location, *Unit)) format.Inner {
	const sent = 1_772_366_400_000
	l := Location{
		Kind: LocationLive, Source: SourceGPS, Named: true, Latitude: 599127000, Longitude: -107461000, Altitude: -4130, Accuracy: 500,
		Time: sent - 1500, Holds: 75, Course: 27400, Speed: 120, Note: "V2",
	}
	u := Unit{Track: 1, Battery: 81, Team: "Red", Role: "Medic"}
	change(&l, &u)
	body, err := l.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return format.Inner{Type: TypeLocation, Sent: sent, Body: body, Beside: u.Encode()}
}

func TestShortFixSaysTheSameOrIsNotUsed(t *testing.T) {
	short, _ := Shorten(liveInner(t, func(*Location, *Unit) {}))
	if got, want := hex.EncodeToString(short.Body), "69"+"23b5f3d8"+"f9984678"+"ffefde"+"01f4"+"0005dc"+"6b08"+"0078"+"015155"+"5632"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	for name, c := range map[string]struct {
		change func(*Location, *Unit)
		fits   bool
	}{
		"unknown":        {func(l *Location, _ *Unit) { l.Altitude, l.Accuracy = AltitudeUnknown, AccuracyUnknown }, true},
		"clock ahead":    {func(l *Location, _ *Unit) { l.Time += 3_600_000 }, true},
		"a vehicle":      {func(_ *Location, u *Unit) { u.Type = "a-f-G-E-V" }, true},
		"in orbit":       {func(l *Location, _ *Unit) { l.Altitude = 1 << 23 }, false},
		"vague":          {func(l *Location, _ *Unit) { l.Accuracy = 65535 }, false},
		"old":            {func(l *Location, _ *Unit) { l.Time -= 1 << 23 }, false},
		"sent once":      {func(l *Location, _ *Unit) { l.Kind = LocationStatic }, false},
		"a share's":      {func(l *Location, _ *Unit) { l.Valid = 60 }, false},
		"without a unit": {func(_ *Location, u *Unit) { *u = Unit{} }, false},
	} {
		long := liveInner(t, c.change)
		if short, ok := Shorten(long); ok != c.fits || ok != (short.Type == TypeShortFix) || !reflect.DeepEqual(Lengthen(short), long) {
			t.Errorf("%s: %v, %+v", name, ok, short)
		}
	}
}

func FuzzShortFix(f *testing.F) {
	short, _ := Shorten(liveInner(f, func(*Location, *Unit) {}))
	f.Add(short.Sent, short.Body, []byte("a-f-A"))
	f.Fuzz(func(t *testing.T, sent uint64, body, beside []byte) {
		long := Lengthen(format.Inner{Type: TypeShortFix, Sent: sent, Body: body, Beside: beside})
		if _, err := ParseLocation(long.Body); err != nil {
			return
		}
		if again, ok := Shorten(long); !ok || string(again.Body) != string(body) || string(again.Beside) != string(beside) {
			t.Errorf("%x became %x", body, again.Body)
		}
	})
}
