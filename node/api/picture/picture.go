// Package picture implements the HTTP endpoints that export a user's map: tracks, and the whole
// map as KML or GeoJSON.
//
// Start with [Routes]. Package api mounts the routes, and API.md describes them.
package picture

import (
	"context"
	"mime"
	"net/http"
	"slices"
	"time"

	"outrider/atak/cot"
	"outrider/atak/geo"
	"outrider/node/api/objects"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the endpoints of this package.
func Routes() (t httpd.Table) {
	t.Handle("GET /v1/picture", httpd.Users, withLayers(layers.export), httpd.Location, httpd.PerItem("map")).Describe(httpd.Doc{
		Summary: "Export the shared map", Query: "format since until", Response: httpd.AnyMedia,
		Text: "Returns positions, tracks and map objects in the `format` `kml` or `geojson`. `since` does not exclude map " +
			"objects that still exist.",
	})
	t.Handle("GET /v1/tracks", httpd.Users, withLayers(layers.serveTracks), httpd.Location).Describe(httpd.Doc{
		Summary: "List tracks", Query: "since until", Response: Tracks{},
		Text: "Returns `tracks`, each with `user_id`, `name`, `device` and `points` (`lat`, `lon`, `time`). There is one for " +
			"each device whose live position the user has, including the user's own. A track has 1 to 200 points, oldest " +
			"first. If a policy keeps tracks, it has up to 2,000 more, and outlives its position. `since` and `until` are " +
			"optional RFC 3339 times.",
	})
	return t
}

// layers gives access to the contents of a user's map: tracks, map objects and positions sent
// as messages.
type layers struct {
	tracker chat.Tracker
	objects func(context.Context) ([]cot.Event, error)
	places  func(context.Context) ([]chat.Message, error)
}

func withLayers(serve func(layers, http.ResponseWriter, *httpd.Request) error) httpd.Handler {
	return func(w http.ResponseWriter, r *httpd.Request) error {
		tracker, ok := r.Session.Talk().(chat.Tracker)
		if !ok {
			return chat.ErrNotFound
		}
		events := func(ctx context.Context) ([]cot.Event, error) { return objects.Events(ctx, r.Session.Talk().Items()) }
		return serve(layers{tracker, events, r.Session.Places}, w, r)
	}
}

// Tracks is the response of GET /v1/tracks.
type Tracks struct {
	Tracks []Track `json:"tracks"`
}

// A Track is the path of one device, oldest point first.
type Track struct {
	UserID string  `json:"user_id"`
	Name   string  `json:"name"`
	Device string  `json:"device"`
	Points []Point `json:"points"`
}

// A Point is the position of a device at one time, in degrees.
type Point struct {
	Lat  float64   `json:"lat"`
	Lon  float64   `json:"lon"`
	Time wire.Time `json:"time"`
}

func invalid(text string) error { return &chat.Plain{Text: text, Is: chat.ErrInvalid} }

// A span is a closed time interval. A zero time leaves that end open.
type span struct{ since, until time.Time }

func (s span) has(t time.Time) bool {
	return !t.Before(s.since) && (s.until.IsZero() || !t.After(s.until))
}

func spanOf(r *httpd.Request) (s span, err error) {
	for name, t := range map[string]*time.Time{"since": &s.since, "until": &s.until} {
		if v := r.URL.Query().Get(name); v != "" {
			if *t, err = time.Parse(time.RFC3339, v); err != nil {
				return s, invalid(name + " is a time such as 2026-03-01T12:00:00Z")
			}
		}
	}
	return s, nil
}

func (ls layers) tracks(r *httpd.Request, s span) ([]chat.Track, error) {
	list, err := ls.tracker.Tracks(r.Context(), s.since, s.until)
	return slices.DeleteFunc(list, func(t chat.Track) bool { return r.Hidden(t.In) }), err
}

func (ls layers) serveTracks(w http.ResponseWriter, r *httpd.Request) error {
	out, err := ls.trackList(r)
	return httpd.Respond(w, out, err)
}

func (ls layers) trackList(r *httpd.Request) (out Tracks, err error) {
	s, err := spanOf(r)
	if err != nil {
		return out, err
	}
	list, err := ls.tracks(r, s)
	out.Tracks = make([]Track, len(list))
	for i, t := range list {
		out.Tracks[i] = Track{UserID: t.Who.ID.String(), Name: t.Who.Name, Device: t.Source()}
		for _, p := range t.Points {
			out.Tracks[i].Points = append(out.Tracks[i].Points, Point{p.Lat, p.Lon, wire.At(p.Time)})
		}
	}
	return out, err
}

// export answers GET /v1/picture.
func (ls layers) export(w http.ResponseWriter, r *httpd.Request) error {
	format := r.URL.Query().Get("format")
	if format != "kml" && format != "geojson" {
		return invalid("format is kml or geojson")
	}
	features, err := ls.features(r)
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
	_, _ = w.Write(body) // fails only if the client is gone
	return nil
}

// features returns the map's contents within the request's time span. Each track yields its
// last position and, if it has several points, a line.
func (ls layers) features(r *httpd.Request) (out []geo.Feature, err error) {
	s, err := spanOf(r)
	if err != nil {
		return nil, err
	}
	tracks, err := ls.tracks(r, s)
	if err != nil {
		return nil, err
	}
	for _, t := range tracks {
		points := make([]geo.Point, len(t.Points))
		for i, p := range t.Points {
			points[i] = geo.Point(p)
		}
		uid := t.Who.ID.String() + "." + t.Source()
		out = append(out, geo.Way(uid, t.Who.Name, points[len(points)-1:]))
		if len(points) > 1 {
			out = append(out, geo.Way(uid+".track", t.Who.Name, points))
		}
	}
	events, err := ls.objects(r.Context())
	if err != nil {
		return nil, err
	}
	for _, e := range events {
		if s.until.IsZero() || !e.Time.After(s.until) { // the start of the span does not apply: an object is current until it is deleted
			out = append(out, geo.Of(e))
		}
	}
	places, err := ls.places(r.Context())
	for _, m := range places {
		if l := m.Location; !l.Live && s.has(m.Sent) && !r.Hidden(m.In) {
			out = append(out, geo.Feature{UID: m.ID.String(), Name: m.From.Name, Remarks: l.Note, Time: m.Sent, Stale: m.Expires, Points: []geo.Point{{Lat: l.Lat, Lon: l.Lon}}})
		}
	}
	return out, err
}
