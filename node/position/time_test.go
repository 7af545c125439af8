package position

import (
	"fmt"
	"testing"
	"time"
)

func TestReceiversTellTheTime(t *testing.T) {
	rmc := func(clock, status, date string) (Fix, bool, error) {
		body, sum := fmt.Sprintf("GNRMC,%s,%s,4807.038,N,01131.000,E,0.0,0.0,%s,,,A", clock, status, date), byte(0)
		for i := range len(body) {
			sum ^= body[i]
		}
		return new(nmea).line(fmt.Appendf(nil, "$%s*%02X", body, sum), time.Now())
	}
	tpv := func(mode int, at string) (Fix, bool, error) {
		return parseGPSD(fmt.Appendf(nil, `{"class":"TPV","mode":%d,"lat":48.1,"lon":11.5,"time":%s}`, mode, at), time.Now())
	}
	told := func(f Fix, ok bool, err error) (at time.Time) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		s := New(Options{})
		s.OnTime(func(utc time.Time) { at = utc })
		if ok {
			s.found(f)
		}
		return at.Truncate(time.Second)
	}
	want := time.Date(2027, 3, 23, 12, 35, 19, 0, time.UTC)
	for i, got := range []time.Time{told(rmc("123519", "A", "230327")), told(rmc("123519.25", "A", "230327")), told(tpv(3, `"2027-03-23T12:35:19.000Z"`))} {
		if !got.Equal(want) {
			t.Errorf("report %d tells %v", i, got)
		}
	}
	for name, got := range map[string]time.Time{
		"no fix": told(rmc("123519", "V", "230327")), "no date": told(rmc("123519", "A", "")), "no such day": told(rmc("123519", "A", "310227")),
		"week rollover": told(rmc("123519", "A", "070807")), "gpsd without a fix": told(tpv(1, `"2027-03-23T12:35:19Z"`)), "a number": told(tpv(3, "1805805319.0")),
	} {
		if !got.IsZero() {
			t.Errorf("%s tells %v", name, got)
		}
	}
}
