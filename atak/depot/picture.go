package depot

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"outrider/atak/cot"
	"outrider/atak/geo"
	"outrider/atak/mission"
)

// tracksAndObjects returns the tracks and objects within a time span, for one uid or, if uid is empty, for all.
func (h Depot) tracksAndObjects(ctx context.Context, uid string, span mission.Span) (tracks []geo.Feature, things []cot.Event, err error) {
	if tracks, err = h.Tracks(ctx, uid, span); err != nil {
		return nil, nil, err
	}
	things, err = h.allObjects(ctx)
	return tracks, slices.DeleteFunc(things, func(e cot.Event) bool { return uid != "" && e.UID != uid || !span.Has(e.Time) }), err
}

// events returns the result of tracksAndObjects as CoT events, oldest first.
func (h Depot) events(ctx context.Context, uid string, span mission.Span) ([]cot.Event, error) {
	tracks, out, err := h.tracksAndObjects(ctx, uid, span)
	for _, t := range tracks {
		for _, p := range t.Points {
			e := cot.Event{UID: cmp.Or(uid, t.UID), Type: "a-f-G", How: "m-r", Time: p.Time, Start: p.Time, Stale: p.Time.Add(75 * time.Second), Point: cot.NoPoint}
			e.Point.Lat = p.Lat
			e.Point.Lon = p.Lon
			e.Detail = []cot.Element{cot.E("contact", "callsign", t.Name)}
			out = append(out, e)
		}
	}
	slices.SortStableFunc(out, func(a, b cot.Event) int { return a.Time.Compare(b.Time) })
	return out, err
}

func (h Depot) latestEvent(w http.ResponseWriter, r *http.Request) error {
	events, err := h.events(r.Context(), r.PathValue("uid"), mission.Span{})
	if err != nil || len(events) == 0 {
		return cmp.Or(err, ErrNotFound)
	}
	return WriteText(w, "application/xml", string(events[len(events)-1].XML()))
}

func (h Depot) eventHistory(w http.ResponseWriter, r *http.Request) error {
	span, err := mission.SpanOf(param(r, "secago"), param(r, "start"), param(r, "end"), h.Now())
	if err != nil {
		return err
	}
	events, err := h.events(r.Context(), r.PathValue("uid"), span)
	if err != nil {
		return err
	}
	return WriteText(w, "application/xml", string(mission.EventsXML(events)))
}

// exportKML takes its parameters from the query or from a form.
func (h Depot) exportKML(w http.ResponseWriter, r *http.Request) error {
	r.Body = http.MaxBytesReader(w, r.Body, 16<<10)
	if r.ParseForm() != nil {
		return bad("the form is invalid, or has more than 16 KiB")
	}
	span, err := mission.SpanOf(r.Form.Get("secago"), r.Form.Get("startTime"), r.Form.Get("endTime"), h.Now())
	if err != nil {
		return err
	}
	features, things, err := h.tracksAndObjects(r.Context(), r.Form.Get("uid"), span)
	if err != nil {
		return err
	}
	for _, e := range things {
		features = append(features, geo.Of(e))
	}
	kml := geo.KML("Outrider", features)
	if r.Form.Get("format") != "kmz" {
		return WriteText(w, geo.KMLType, string(kml))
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
	return WriteText(w, "application/vnd.google-earth.kmz", b.String())
}

// refuseTrack refuses a device's request to publish a track that it recorded.
func (h Depot) refuseTrack(_ http.ResponseWriter, _ *http.Request) error {
	return h.refuse("Your recorded track was not published: others see the track of the positions that you share. To give them more, export it and send the file.")
}
