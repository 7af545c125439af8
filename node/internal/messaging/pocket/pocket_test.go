package pocket

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/lang"
)

const (
	fullFix = "46.5 -7.25 ±9 540m 90° 10.0m/s at 1700000000"
	bareFix = "0 0 ±0 NaNm NaN° NaNm/s at 1700000000"
	form    = "id=1&timestamp=1700000000&lat=46.5&lon=-7.25&speed=19.44&bearing=90.0&altitude=540&accuracy=8.2&batt=71"
)

var reports = []struct {
	parse             parser
	query, body, want string
}{
	{parseOwnTracks, "", `{"_type":"location","tid":"a","lat":46.5,"lon":-7.25,"acc":9,"alt":540,"cog":90,"vel":36,"tst":1700000000,"created_at":1700000900}`, fullFix},
	{parseOwnTracks, "", `{"_type":"location","lat":0,"lon":0,"tst":1700000000}`, bareFix},
	{parseOwnTracks, "", `{"_type":"waypoint","lat":1,"lon":2,"tst":1700000000}`, "ignored"},
	{parseOwnTracks, "", ``, "ignored"},
	{parseOwnTracks, "", `{"_type":"encrypted","data":"AA"}`, "refused"},
	{parseOwnTracks, "", `{"_type":"location","lat":1,"lon":2}`, "refused"},
	{parseOwnTracks, "", `{"_type":"location","lat":null,"lon":2,"tst":1700000000}`, "refused"},
	{parseOwnTracks, "", `{"_type":"loc`, "refused"},
	{parseTraccar, form, "", fullFix},
	{parseTraccar, "", form, fullFix},
	{parseTraccar, "lat=0&lon=0&timestamp=1700000000000", "", bareFix},
	{parseTraccar, "lat=0&lon=0&timestamp=2023-11-14T22:13:20Z", "", bareFix},
	{parseTraccar, "", `{"device_id":"1","location":{"timestamp":"2023-11-14T22:13:20.000Z","coords":{"latitude":46.5,"longitude":-7.25,"accuracy":9,"speed":10,"heading":90,"altitude":540}}}`, fullFix},
	{parseTraccar, "", `{"location":{"timestamp":"2023-11-14T22:13:20Z","coords":{"latitude":0,"longitude":0,"accuracy":-1,"speed":-1,"heading":-1}}}`, bareFix},
	{parseTraccar, form + "&valid=false", "", "ignored"},
	{parseTraccar, "", "id=1&batt=5", "ignored"},
	{parseTraccar, "lat=91&lon=0&timestamp=1700000000", "", "refused"},
	{parseTraccar, "lat=1&lon=NaN&timestamp=1700000000", "", "refused"},
	{parseTraccar, "", `{}`, "refused"},
}

func TestReports(t *testing.T) {
	for _, c := range reports {
		got := "ignored"
		if l, err := c.parse(c.query, []byte(c.body)); err != nil {
			got = "refused"
		} else if l != nil {
			got = fmt.Sprintf("%v %v ±%d %vm %v° %.1fm/s at %d", l.Lat, l.Lon, l.AccuracyM, l.Fix.AltitudeM, l.Fix.CourseDeg, l.Fix.SpeedMS, l.Fix.At.Unix())
		}
		if got != c.want {
			t.Errorf("%s%s: %s, want %s", c.query, c.body, got, c.want)
		}
	}
}

func FuzzReports(f *testing.F) {
	for _, c := range reports {
		f.Add(c.query, []byte(c.body))
	}
	f.Fuzz(func(t *testing.T, query string, body []byte) {
		for _, parse := range []parser{parseOwnTracks, parseTraccar} {
			if l, err := parse(query, body); l != nil && (err != nil || !(l.Lat*l.Lat <= 90*90 && l.Lon*l.Lon <= 180*180) || l.Fix.At.Unix() <= 0) {
				t.Errorf("accepted %+v, %v", l, err)
			}
		}
	})
}

func TestBacklogSendsItsFirstAndNewestFix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, sent := time.Now(), make(chan string, 200)
		ts := newTrackers(time.Now, func(identity.UserID) time.Duration { return 30 * time.Second })
		report := func(at time.Duration, failure error) {
			err := ts.report("a", identity.UserID{}, chat.Location{Fix: &chat.Fix{At: start.Add(at)}}, func(l chat.Location) error {
				if failure == nil {
					sent <- fmt.Sprint(l.Fix.At.Sub(start), " at ", time.Since(start))
				}
				return failure
			})
			if !errors.Is(err, failure) {
				t.Errorf("got %v, want %v", err, failure)
			}
		}
		report(-50*time.Second, chat.ErrFull) // the app will repeat it
		for age := 50 * time.Second; age > 0; age -= time.Second {
			report(-age, nil)
		}
		time.Sleep(2 * time.Minute) // virtual time, past the least interval between fixes
		report(-time.Minute, nil)   // out of order
		report(time.Hour, nil)      // a wrong clock must not block later fixes
		time.Sleep(time.Minute)     // virtual time, past that interval again
		report(3*time.Minute, nil)
		var got []string
		for len(sent) > 0 {
			got = append(got, <-sent)
		}
		if want := []string{"-50s at 0s", "-1s at 30s", "2m0s at 2m0s", "3m0s at 3m0s"}; !slices.Equal(got, want) {
			t.Errorf("sent %q, want %q", got, want)
		}
	})
}

func TestOldestStreamGivesWay(t *testing.T) {
	var s streams
	var ended []int
	var removers []func()
	for i, id := range []string{"a", "b", "a", "a", "a"} {
		removers = append(removers, s.add(id, func() { ended = append(ended, i) }))
	}
	for _, remove := range removers {
		remove()
	}
	if !slices.Equal(ended, []int{0, 2}) || len(s.open) > 0 {
		t.Errorf("ended %v, left %v", ended, s.open)
	}
}

func TestEveryAlertHasAText(t *testing.T) {
	for kind := range priorities {
		if lang.Of(lang.English).Node.Plain("ntfy."+kind) == "" {
			t.Errorf("%s has none", kind)
		}
	}
}

func TestFixesStayCurrentWhenTheNodesClockSteps(t *testing.T) {
	const months = 100 * 24 * time.Hour
	synctest.Test(t, func(t *testing.T) {
		var ahead time.Duration
		ts := newTrackers(func() time.Time { return time.Now().Add(ahead) }, func(identity.UserID) time.Duration { return 0 })
		for _, ahead = range []time.Duration{0, 0, months, months, -months, 0} {
			time.Sleep(time.Minute) // virtual time
			ts.observe("a", time.Now())
			ts.observe("b", time.Now())
			l := chat.Location{Fix: &chat.Fix{At: ts.inNodeTime("a", time.Now())}}
			if newer(&l, ts.last("a")) != &l {
				t.Errorf("clock %v ahead: the previous fix counts as newer", ahead)
			}
			var sent time.Time
			err := ts.report("a", identity.UserID{}, l, func(l chat.Location) error {
				sent = l.Fix.At
				return nil
			})
			if err != nil || !sent.Equal(ts.now()) {
				t.Errorf("clock %v ahead: sent a fix of %v (%v), want %v", ahead, sent, err, ts.now())
			}
		}
	})
}
