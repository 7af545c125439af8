package pocket

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math"
	"net/url"
	"strconv"
	"time"

	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

const (
	maxReport = 64 << 10
	knot      = 1852.0 / 3600 // in m/s
	kmPerHour = 1 / 3.6
)

var (
	unknown   = math.NaN()
	errReport = httpd.BadRequest("a position needs a latitude of -90 to 90, a longitude of -180 to 180, and the time of the fix")
)

// A parser returns nil for a report that is not about a position.
type parser func(query string, body []byte) (*chat.Location, error)

// coords are in degrees, metres and m/s. The names are those of Traccar's JSON.
type coords struct{ Latitude, Longitude, Accuracy, Altitude, Heading, Speed float64 }

// location drops implausible details: the apps send -1 for what they do not know.
func (c coords) location(at time.Time) (*chat.Location, error) {
	if !(math.Abs(c.Latitude) <= 90 && math.Abs(c.Longitude) <= 180) || at.Unix() <= 0 {
		return nil, errReport
	}
	within := func(v, low, high float64) float64 {
		if v >= low && v < high {
			return v
		}
		return unknown
	}
	l := &chat.Location{Lat: c.Latitude, Lon: c.Longitude, Live: true, Fix: &chat.Fix{
		At: at, Source: chat.SourcePhone, AltitudeM: within(c.Altitude, -1000, 30000), CourseDeg: within(c.Heading, 0, 360), SpeedMS: within(c.Speed, 0, 600),
	}}
	if c.Accuracy > 0 {
		l.AccuracyM = uint32(math.Ceil(min(c.Accuracy, 1e7)))
	}
	return l, nil
}

// unixTime takes seconds or milliseconds, and returns the zero time for anything else.
func unixTime(v float64) time.Time {
	if v < 1e11 {
		v *= 1000
	}
	if !(v > 0 && v < 1e14) {
		return time.Time{}
	}
	return time.UnixMilli(int64(v))
}

func parseOwnTracks(_ string, body []byte) (*chat.Location, error) {
	m := struct {
		Type                              string `json:"_type"`
		Lat, Lon, Acc, Alt, Cog, Vel, Tst float64
	}{Lat: unknown, Lon: unknown, Alt: unknown, Cog: unknown, Vel: unknown}
	switch err := json.Unmarshal(body, &m); {
	case m.Type == "encrypted":
		return nil, httpd.BadRequest("remove the encryption key in OwnTracks; the connection is already encrypted")
	case len(body) == 0, m.Type != "" && m.Type != "location": // a refusal would block the app's queue
		return nil, nil
	case err != nil:
		return nil, errReport
	}
	return coords{m.Lat, m.Lon, m.Acc, m.Alt, m.Cog, m.Vel * kmPerHour}.location(unixTime(m.Tst))
}

// parseTraccar reads both forms of the OsmAnd protocol: JSON, and parameters in the query or body.
func parseTraccar(query string, body []byte) (*chat.Location, error) {
	body = bytes.TrimSpace(body)
	if !bytes.HasPrefix(body, []byte("{")) {
		return parseTraccarForm(query + "&" + string(body))
	}
	var m struct {
		Location struct {
			Timestamp time.Time
			Coords    coords
		}
	}
	m.Location.Coords = coords{unknown, unknown, unknown, unknown, unknown, unknown}
	if json.Unmarshal(body, &m) != nil {
		return nil, errReport
	}
	return m.Location.Coords.location(m.Location.Timestamp)
}

func parseTraccarForm(form string) (*chat.Location, error) {
	q, err := url.ParseQuery(form)
	if err != nil {
		return nil, errReport
	}
	if valid := q.Get("valid"); valid == "false" || valid == "0" || q.Has("id") && !q.Has("lat") && !q.Has("lon") {
		return nil, nil
	}
	number := func(name string) float64 {
		if v, err := strconv.ParseFloat(q.Get(name), 64); err == nil {
			return v
		}
		return unknown
	}
	at, _ := time.Parse(time.RFC3339, q.Get("timestamp"))
	c := coords{number("lat"), number("lon"), number("accuracy"), number("altitude"), number("bearing"), number("speed") * knot}
	return c.location(cmp.Or(at, unixTime(number("timestamp"))))
}
