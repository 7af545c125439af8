package steer

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"outrider/mesh/blob"
)

var noon = time.Date(2026, 5, 4, 12, 0, 0, 0, time.FixedZone("", 2*3600))

func TestParseHours(t *testing.T) {
	for in, want := range map[string]string{
		"": "always", "always": "always", "22:00-06:00": "22:00-06:00+02:00", "08:30-24:00Z": "08:30-00:00Z", "01:00-02:00-03:30": "01:00-02:00-03:30",
		"22-06": "", "10:00-10:00": "", "24:00-01:00": "", "10:00-11:60": "", "10:00-11:00+15:00": "", "10:00-11:00 ": "", "10:00-11:00+": "", "-1:00-11:00": "",
	} {
		if h, err := ParseHours(in, noon); (err != nil) != (want == "") || err == nil && h.String() != want {
			t.Errorf("%q is %v, %v; want %q", in, h, err, want)
		}
	}
}

func TestForecast(t *testing.T) {
	const minute = time.Minute
	ago := func(from, to time.Duration) Contact {
		return Contact{Start: noon.Add(-from), End: noon.Add(-to), Rate: 500}
	}
	since := func(d time.Duration) Contact { return Contact{Start: noon.Add(-d), Rate: 500} }
	hourly := []Contact{ago(180*minute, 170*minute), ago(120*minute, 110*minute), ago(60*minute, 50*minute), ago(59*minute, 55*minute)}
	for name, c := range map[string]struct {
		Case
		in       time.Duration
		contacts int
	}{
		"no contact":              {Case{Rate: 1000}, -1, 0},
		"first contact":           {Case{Rate: 1000, Contacts: []Contact{since(minute)}}, 25 * minute, 0},
		"by the link's rate":      {Case{Contacts: []Contact{since(minute)}}, 50 * minute, 0},
		"ten minutes an hour":     {Case{Rate: 1000, Contacts: hourly}, (25 + 25 + 2*50) * minute, 3},
		"in one of those":         {Case{Rate: 1000, Contacts: append(hourly, since(0))}, (25 + 2*50) * minute, 2},
		"longer than all before":  {Case{Rate: 1000, Contacts: append(hourly, since(11*minute))}, 25 * minute, 0},
		"at night":                {Case{Rate: 1000, Hours: Hours{22 * 60, 6 * 60, 120}, Contacts: []Contact{since(0)}}, (600 + 25) * minute, 0},
		"hours that end too soon": {Case{Rate: 1000, Hours: Hours{11 * 60, 12*60 + 10, 120}, Contacts: []Contact{since(0)}}, (23*60 + 15) * minute, 0},
	} {
		c.Left = 1_500_000
		if f, ok := c.Forecast(noon); ok != (c.in >= 0) || ok && (f.In != c.in || f.Contacts != c.contacts) {
			t.Errorf("%s: %+v, %v; want %v and %d contacts", name, f, ok, c.in, c.contacts)
		}
	}
	slow := Case{Left: blob.MaxLength, Rate: 1, Hours: Hours{0, 1, 0}, Contacts: []Contact{ago(day, day-time.Second)}}
	if f, _ := slow.Forecast(noon); f.In < 365*day || f.In > 368*day {
		t.Errorf("a hopeless case takes %v", f.In)
	}
}

func TestBookIsBounded(t *testing.T) {
	b, lives := Book{}, true
	put := func(i int, e Entry) error {
		return b.Put(blob.Root{byte(i), byte(i >> 8)}, e, 0, func(blob.Root) bool { return lives })
	}
	paused := Entry{Rule: Rule{State: Paused}}
	for i := range 2 * MaxEntries {
		_ = put(i, Entry{Passed: NotOverRadio})
	}
	for i := range MaxEntries / 2 {
		if err := put(5000+i, paused); err != nil {
			t.Fatalf("others' wishes leave no room for rule %d: %v", i, err)
		}
	}
	if err := put(9000, paused); !errors.Is(err, ErrFull) {
		t.Fatalf("one too many: %v", err)
	}
	if lives = false; put(9000, paused) != nil || len(b) != 1 {
		t.Fatalf("%d entries when their files have ended", len(b))
	}
}

func FuzzBook(f *testing.F) {
	f.Add(Book{{1}: {Rule: Rule{Paused, OnlyByStick, Hours{1, 2, -60}}, Passed: NotOverRadio, Until: 9}}.Bytes())
	f.Fuzz(func(t *testing.T, raw []byte) {
		b, err := ParseBook(raw)
		if err != nil {
			return
		}
		if again, err := ParseBook(b.Bytes()); err != nil || !bytes.Equal(again.Bytes(), b.Bytes()) {
			t.Fatalf("does not read as it was written: %v", err)
		}
	})
}

func FuzzHours(f *testing.F) {
	f.Add("22:00-06:00-03:30")
	f.Fuzz(func(t *testing.T, s string) {
		h, err := ParseHours(s, noon)
		if again, err2 := ParseHours(h.String(), noon); err == nil && (err2 != nil || again != h) {
			t.Fatalf("%q became %v, then %v", s, h, again)
		}
	})
}
