package api

import (
	"context"
	"strings"
	"testing"
	"time"

	"outrider/node/chat"
)

func (fakeTalk) Tracks(_ context.Context, since, _ time.Time) ([]chat.Track, error) {
	return []chat.Track{{Who: chat.Person{Name: "Bob"}, Points: []chat.TrackPoint{{Lat: 48, Lon: 11, Time: since}, {Lat: 49, Lon: 12, Time: since.Add(time.Minute)}}}}, nil
}

func TestTracksAndPicture(t *testing.T) {
	b := newBench(t)
	token := b.login("Alice")
	for path, want := range map[string]string{
		"/v1/tracks?since=2026-03-01T12:00:00Z": `"points":[{"lat":48,"lon":11,"time":"2026-03-01T12:00:00.000Z"},`,
		"/v1/picture?format=kml":                "<gx:coord>11 48 0</gx:coord>",
		"/v1/picture?format=geojson":            `"coordinates":[[11,48],[12,49]]`,
	} {
		if got := b.socket("GET", path, "").bearer(token).want(200, "").Body.String(); !strings.Contains(got, want) {
			t.Errorf("%s: %s", path, got)
		}
	}
	for _, path := range []string{"/v1/tracks?until=noon", "/v1/picture?format=gpx"} {
		b.socket("GET", path, "").bearer(token).want(400, "")
	}
}
