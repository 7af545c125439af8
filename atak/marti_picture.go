package atak

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/geo"
	"outrider/atak/mission"
)

// A Tracker is a User that also knows the ways that live positions have taken.
type Tracker interface {
	// Tracks returns one for each device, the user's own too. A zero time is no limit.
	Tracks(ctx context.Context, since, until time.Time) ([]Track, error)
}

// A Track is the way of one device, the oldest point first. It has a point at least.
type Track struct {
	Who    Person
	Points []geo.Point
}

// known returns the tracks and the objects of a span: of one uid, or with none all. A
// person's tracks are found by any of their uids, the user's also by that of a device.
func (h depot) known(ctx context.Context, uid string, span mission.Span) (tracks []Track, things []cot.Event, err error) {
	if u, ok := h.d.user.(Tracker); ok {
		if tracks, err = u.Tracks(ctx, span.Start, span.End); err != nil {
			return nil, nil, err
		}
	}
	own := slices.ContainsFunc(h.d.all(), func(c *client) bool { device, _, _ := c.identity(); return device == uid })
	tracks = slices.DeleteFunc(tracks, func(t Track) bool {
		return uid != "" && !strings.HasPrefix(uid, uidOf(t.Who.ID)) && (!own || t.Who.ID != h.d.self.ID)
	})
	things, err = h.things(ctx)
	return tracks, slices.DeleteFunc(things, func(e cot.Event) bool { return uid != "" && e.UID != uid || !span.Has(e.Time) }), err
}

// events is known as events, the oldest first.
func (h depot) events(ctx context.Context, uid string, span mission.Span) ([]cot.Event, error) {
	tracks, out, err := h.known(ctx, uid, span)
	for _, t := range tracks {
		for _, p := range t.Points {
			e := cot.Event{UID: cmp.Or(uid, uidOf(t.Who.ID)), Type: "a-f-G", How: "m-r", Time: p.Time, Start: p.Time, Stale: p.Time.Add(defaultSpan), Point: cot.NoPoint}
			e.Point.Lat, e.Point.Lon, e.Detail = p.Lat, p.Lon, []cot.Element{cot.E("contact", "callsign", t.Who.Name)}
			out = append(out, e)
		}
	}
	slices.SortStableFunc(out, func(a, b cot.Event) int { return a.Time.Compare(b.Time) })
	return out, err
}

func latestEvent(w http.ResponseWriter, r *http.Request, d *desk) error {
	events, err := d.depot().events(r.Context(), r.PathValue("uid"), mission.Span{})
	if err != nil || len(events) == 0 {
		return cmp.Or(err, ErrNotFound)
	}
	return writeText(w, "application/xml", string(events[len(events)-1].XML()))
}

func (s *Server) eventHistory(w http.ResponseWriter, r *http.Request, d *desk) error {
	span, err := mission.SpanOf(param(r, "secago"), param(r, "start"), param(r, "end"), s.cfg.Now())
	if err != nil {
		return err
	}
	events, err := d.depot().events(r.Context(), r.PathValue("uid"), span)
	if err != nil {
		return err
	}
	return writeText(w, "application/xml", string(mission.EventsXML(events)))
}

// exportKML takes its parameters from the query or from a form.
func (s *Server) exportKML(w http.ResponseWriter, r *http.Request, d *desk) error {
	r.Body = http.MaxBytesReader(w, r.Body, 16<<10)
	if r.ParseForm() != nil {
		return bad("the form is none, or has more than 16 KiB")
	}
	span, err := mission.SpanOf(r.Form.Get("secago"), r.Form.Get("startTime"), r.Form.Get("endTime"), s.cfg.Now())
	if err != nil {
		return err
	}
	tracks, things, err := d.depot().known(r.Context(), r.Form.Get("uid"), span)
	if err != nil {
		return err
	}
	var features []geo.Feature
	for _, t := range tracks {
		features = append(features, geo.Way(uidOf(t.Who.ID), t.Who.Name, t.Points))
	}
	for _, e := range things {
		features = append(features, geo.Of(e))
	}
	kml := geo.KML("Outrider", features)
	if r.Form.Get("format") != "kmz" {
		return writeText(w, geo.KMLType, string(kml))
	}
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	doc, err := z.Create("doc.kml")
	if err == nil {
		_, err = doc.Write(kml)
	}
	if err = errors.Join(err, z.Close()); err != nil {
		return err
	}
	return writeText(w, "application/vnd.google-earth.kmz", b.String())
}

// refuseTrack answers a device that publishes the track that it has recorded.
func refuseTrack(_ http.ResponseWriter, _ *http.Request, d *desk) error {
	return d.refuseCall("Your recorded track was not published: others have the way of the positions that you share. To give them more, export it and send the file.")
}
