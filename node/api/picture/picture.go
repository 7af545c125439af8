// Package picture implements the HTTP endpoints that export a user's map: tracks, and
// the whole map as KML or GeoJSON. Package api routes them, and API.md describes
// them.
package picture

import (
	"context"
	"mime"
	"net/http"
	"slices"
	"time"

	"outrider/atak/cot"
	"outrider/atak/geo"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

// A Request is one call of a user who is logged in.
type Request struct {
	*http.Request
	Tracker chat.Tracker
	Objects func(context.Context) ([]cot.Event, error)
	Places  func(context.Context) ([]chat.Message, error)
	Hidden  func(identity.Conversation) bool // from the lists of this request
}

// Tracks is the answer of GET /v1/tracks.
type Tracks struct {
	Tracks []Track `json:"tracks"`
}

// A Track is the way of one device, the oldest point first.
type Track struct {
	UserID string  `json:"user_id"`
	Name   string  `json:"name"`
	Device string  `json:"device"`
	Points []Point `json:"points"`
}

// A Point is where a device was.
type Point struct {
	Lat  float64   `json:"lat"`
	Lon  float64   `json:"lon"`
	Time wire.Time `json:"time"`
}

func invalid(text string) error { return &chat.Plain{Text: text, Is: chat.ErrInvalid} }

// A span is a time from and to; a zero time is no limit.
type span struct{ since, until time.Time }

func (s span) has(t time.Time) bool {
	return !t.Before(s.since) && (s.until.IsZero() || !t.After(s.until))
}

func (r Request) span() (s span, err error) {
	for name, t := range map[string]*time.Time{"since": &s.since, "until": &s.until} {
		if v := r.URL.Query().Get(name); v != "" {
			if *t, err = time.Parse(time.RFC3339, v); err != nil {
				return s, invalid(name + " is a time such as 2026-03-01T12:00:00Z")
			}
		}
	}
	return s, nil
}

func (r Request) tracks(s span) ([]chat.Track, error) {
	list, err := r.Tracker.Tracks(r.Context(), s.since, s.until)
	return slices.DeleteFunc(list, func(t chat.Track) bool { return r.Hidden(t.In) }), err
}

// Tracks answers GET /v1/tracks.
func (r Request) Tracks() (out Tracks, err error) {
	s, err := r.span()
	if err != nil {
		return out, err
	}
	list, err := r.tracks(s)
	out.Tracks = make([]Track, len(list))
	for i, t := range list {
		out.Tracks[i] = Track{UserID: t.Who.ID.String(), Name: t.Who.Name, Device: t.Source()}
		for _, p := range t.Points {
			out.Tracks[i].Points = append(out.Tracks[i].Points, Point{p.Lat, p.Lon, wire.At(p.Time)})
		}
	}
	return out, err
}

// Export answers GET /v1/picture.
func (r Request) Export(w http.ResponseWriter) error {
	format := r.URL.Query().Get("format")
	if format != "kml" && format != "geojson" {
		return invalid("format is kml or geojson")
	}
	features, err := r.features()
	if err != nil {
		return err
	}
	var body []byte
	kind := geo.GeoJSONType
	if format == "kml" {
		body, kind = geo.KML("Outrider", features), geo.KMLType
	} else if body, err = geo.GeoJSON(features); err != nil {
		return err
	}
	w.Header().Set("Content-Type", kind)
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": "outrider." + format}))
	_, _ = w.Write(body) // a client that has gone hears nothing
	return nil
}

func (r Request) features() (out []geo.Feature, err error) {
	s, err := r.span()
	if err != nil {
		return nil, err
	}
	tracks, err := r.tracks(s)
	if err != nil {
		return nil, err
	}
	for _, t := range tracks {
		points := make([]geo.Point, len(t.Points))
		for i, p := range t.Points {
			points[i] = geo.Point(p)
		}
		uid := t.Who.ID.String() + "." + t.Source()
		if out = append(out, geo.Way(uid, t.Who.Name, points[len(points)-1:])); len(points) > 1 {
			out = append(out, geo.Way(uid+".track", t.Who.Name, points))
		}
	}
	objects, err := r.Objects(r.Context())
	if err != nil {
		return nil, err
	}
	for _, e := range objects {
		if s.until.IsZero() || !e.Time.After(s.until) { // it still stands, however old it is
			out = append(out, geo.Of(e))
		}
	}
	places, err := r.Places(r.Context())
	for _, m := range places {
		if l := m.Location; !l.Live && s.has(m.Sent) && !r.Hidden(m.In) {
			out = append(out, geo.Feature{UID: m.ID.String(), Name: m.From.Name, Remarks: l.Note, Time: m.Sent, Stale: m.Expires, Points: []geo.Point{{Lat: l.Lat, Lon: l.Lon}}})
		}
	}
	return out, err
}
