package api

import (
	"math"
	"strings"
	"testing"
	"time"

	"outrider/node/api/apitest"
	"outrider/node/chat"
	"outrider/node/live"
	"outrider/node/position"
)

func inMunich(state position.State, shares ...apitest.Share) *apitest.Position {
	own := apitest.Fixed(48.137154, 11.576124, 6.54, aTime)
	own.State, own.Fix.SpeedMS = state, 1.5
	p := apitest.NewPosition(own, func() time.Time { return aTime }, newFakeUser(alice, "Alice").Partner)
	p.Edit(func(s *apitest.PositionState) { s.Shares = shares })
	return p
}

// L01: where the node is, sent once or for a time.
func TestPosition(t *testing.T) {
	p := inMunich(position.Fixed)
	b := newBench(t, func(c *Config) { c.Position = p })
	b.page("GET", "/v1/position", "").want(401, "no_session")
	got := b.socket("GET", "/v1/position", "").want(200, "").Body.String()
	for _, want := range []string{`"state":"fix"`, `"mgrs":"32U PU 91`, `"age_s":3`, `"accuracy_m":6.5`, `"speed_ms":1.5`} {
		if !strings.Contains(got, want) {
			t.Errorf("no %s in %s", want, got)
		}
	}
	if strings.Contains(got, "altitude_m") {
		t.Errorf("a height from nowhere: %s", got)
	}
	token := b.login("Alice")
	user := func(method, path, body string) req { return b.socket(method, path, body).bearer(token) }
	user("POST", "/v1/locations", `{"to":"Bob","here":true,"note":"rally"}`).want(201, "")
	if d := b.alice.loc; !d.Here || d.Location.Lat != 48.137154 || d.Location.Note != "rally" || d.Location.Live {
		t.Errorf("%+v", d)
	}
	user("POST", "/v1/locations", `{"to":"Bob","here":true,"lat":1,"lon":2}`).want(400, "bad_request")
	w := user("POST", "/v1/locations/live", `{"to":"Bob","for_s":1800}`).want(201, "")
	if field(t, w, "every_s") != "60" || field(t, w, "to", "name") != "Bob" {
		t.Error(w.Body)
	}
	for _, bad := range []string{`{"to":"Bob","for_s":9}`, `{"to":"Bob","for_s":86401}`, `{"to":"Bob","for_s":60,"every_s":9}`, `{"to":"Bob","for_s":60,"every_s":3601}`, `{"for_s":60}`,
		`{"to":"Bob","for_s":60,"source":"guess"}`, `{"to":"Bob","for_s":60,"source":"entered"}`, `{"to":"Bob","for_s":60,"source":"entered","lat":91,"lon":0}`,
		`{"to":"Bob","for_s":60,"lat":1,"lon":2}`, `{"to":"Bob","for_s":60,"source":"device","lat":1,"lon":2}`} {
		user("POST", "/v1/locations/live", bad).want(400, "bad_request")
	}
	if w := user("GET", "/v1/locations/live", "").want(200, ""); !strings.Contains(w.Body.String(), `"every_s":60`) {
		t.Error(w.Body)
	}
	user("DELETE", "/v1/locations/live?to=nobody", "").want(404, "not_found")
	user("DELETE", "/v1/locations/live?to=Bob", "").want(200, "")
	user("DELETE", "/v1/locations/live?to=Bob", "").want(404, "not_found")
	if w := user("GET", "/v1/locations", "").want(200, ""); !strings.Contains(w.Body.String(), `"lat":48.5`) || !strings.Contains(w.Body.String(), `"mgrs":"32U `) {
		t.Error(w.Body)
	}
	b.page("GET", "/v1/locations", "").want(401, "no_session")
	p.Edit(func(s *apitest.PositionState) { s.Own = OwnPosition{State: position.Searching} })
	user("POST", "/v1/locations", `{"to":"Bob","here":true}`).want(409, "no_fix")
	p.Edit(func(s *apitest.PositionState) { s.Own.State = position.Off })
	user("POST", "/v1/locations", `{"to":"Bob","here":true}`).want(409, "no_receiver")
	user("POST", "/v1/locations/live", `{"to":"Bob","for_s":60}`).want(409, "no_receiver")
	if got := b.socket("GET", "/v1/position", "").want(200, "").Body.String(); !strings.Contains(got, `"fix":null`) {
		t.Error(got)
	}
}

// L01: a share of a typed position, and one of a device that tells where it is.
func TestL01LiveSources(t *testing.T) {
	p := inMunich(position.Off)
	b := newBench(t, func(c *Config) { c.Position = p })
	token := b.login("Alice")
	user := func(method, path, body string) req { return b.socket(method, path, body).bearer(token) }
	w := user("POST", "/v1/locations/live", `{"to":"Bob","for_s":600,"source":"entered","lat":48.5,"lon":11.25,"accuracy_m":20}`).want(201, "")
	if share := p.State().Shares[0]; field(t, w, "source") != "entered" || field(t, w, "location", "lat") != "48.5" || share.Place.AccuracyM != 20 || share.Place.Fix.Source != chat.SourceEntered {
		t.Errorf("%s, %+v", w.Body, share)
	}
	if w = user("POST", "/v1/locations/live", `{"to":"Bob","for_s":600,"source":"device"}`).want(201, ""); field(t, w, "source") != "device" {
		t.Error(w.Body)
	}
	const path = "/v1/locations/live/position"
	for _, bad := range []string{`{}`, `{"lat":1}`, `{"lat":91,"lon":0}`, `{"lat":0,"lon":181}`, `{"lat":0,"lon":0,"accuracy_m":-1}`, `{"lat":0,"lon":0,"to":"Bob"}`} {
		user("PUT", path, bad).want(400, "bad_request")
	}
	user("PUT", path, `{"lat":48.25,"lon":11.5,"accuracy_m":8,"speed_ms":1.5}`).want(204, "")
	if moved := p.State().Moves[0]; moved.Lat != 48.25 || moved.AccuracyM != 8 || moved.SpeedMS != 1.5 || !math.IsNaN(moved.CourseDeg) {
		t.Errorf("%+v", moved)
	}
	b.page("PUT", path, `{"lat":1,"lon":2}`).want(401, "no_session")
}

// L01: what a reader is told of a position.
func TestLocationView(t *testing.T) {
	l := &chat.Location{Lat: 48.137154, Lon: 11.576124, Live: true, Fix: &chat.Fix{At: aTime.Add(-time.Second), Holds: time.Minute, Until: aTime.Add(time.Hour), Source: chat.SourceGPS}}
	v := live.LocationView(l, aTime)
	if v.Time.String() != "2026-03-04T05:06:06.008Z" || v.StaleAt.String() != "2026-03-04T05:07:06.008Z" || v.LiveUntil.String() != "2026-03-04T06:06:07.008Z" || v.Source != "gps" || !strings.HasPrefix(v.MGRS, "32U PU ") {
		t.Errorf("%+v", v)
	}
	l.Fix.At = aTime.Add(time.Hour) // a clock that is ahead
	if v = live.LocationView(l, aTime); v.Time.String() != "2026-03-04T05:06:07.008Z" {
		t.Error(v.Time)
	}
	if v = live.LocationView(&chat.Location{Lat: 89}, aTime); v.MGRS != "Z AF 00000 88973" || !v.Time.IsZero() || !v.StaleAt.IsZero() {
		t.Errorf("%+v", v)
	}
}
