package depot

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
	"outrider/atak/internal/marti"
	"outrider/atak/mission"
	"outrider/mesh/lazyregexp"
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
	q := marti.QueryOf(r)
	span, err := mission.SpanOf(q.Get("secago"), q.Get("start"), q.Get("end"), h.Now())
	if err != nil {
		return err
	}
	events, err := h.events(r.Context(), r.PathValue("uid"), span)
	if err != nil {
		return err
	}
	edges := len(q.Values("left", "bottom", "right", "top"))
	if edges != 0 && edges != 4 {
		return bad("an area needs left, bottom, right and top")
	}
	events = slices.DeleteFunc(events, func(e cot.Event) bool {
		return edges > 0 && !isInArea(e.Point, q) || q.Bool("isFiltered", false) && !unitOrRoute().MatchString(e.Type)
	})
	return WriteText(w, "application/xml", string(mission.EventsXML(events)))
}

// unitOrRoute matches the types that the parameter isFiltered selects.
var unitOrRoute = lazyregexp.New(`^(a-[fnuh]|b-m-r)`)

// isInArea reports whether a point is in a query's area, which may cross the antimeridian.
func isInArea(p cot.Point, q marti.Query) bool {
	left, right := q.Float("left"), q.Float("right")
	inWidth := p.Lon >= left && p.Lon <= right || left > right && (p.Lon >= left || p.Lon <= right)
	return inWidth && p.Lat >= q.Float("bottom") && p.Lat <= q.Float("top")
}

// latestEvents responds with the newest event of each uid in the body.
func (h Depot) latestEvents(w http.ResponseWriter, r *http.Request) error {
	var uids []string
	if marti.ReadJSON(r.Body, &uids) != nil || len(uids) == 0 || len(uids) > mission.MaxContents {
		return bad("the body is a JSON list of 1 to %d uids", mission.MaxContents)
	}
	all, err := h.events(r.Context(), "", mission.Span{})
	if err != nil {
		return err
	}
	newest := map[string]cot.Event{}
	for _, e := range all {
		newest[e.UID] = e
	}
	var events []cot.Event
	for _, uid := range uids {
		e, found := newest[uid]
		if !found {
			p, _ := h.Person(r.Context(), uid) // tracks have the uid of the person, not of the device
			e, found = newest[p.UID]
			e.UID = uid
		}
		if found {
			events = append(events, e)
		}
	}
	return WriteText(w, "application/xml", string(mission.EventsXML(events)))
}

// inGroups keeps the tracks of the members of some groups, and the objects shared in them. It keeps
// everything if names is empty.
func (h Depot) inGroups(ctx context.Context, features []geo.Feature, names []string) ([]geo.Feature, error) {
	dir := h.Directory()
	if len(names) == 0 {
		return features, nil
	}
	if dir == nil {
		return nil, bad("this server cannot select by groups")
	}
	groups, err := dir.Groups(ctx)
	if err == nil {
		groups, err = marti.Named(groups, names)
	}
	if err != nil {
		return nil, err
	}
	uids, err := dir.UIDsIn(ctx, groups)
	return slices.DeleteFunc(features, func(f geo.Feature) bool { return !uids[f.UID] }), err
}

// exportKML takes its parameters from the query or from a form.
func (h Depot) exportKML(w http.ResponseWriter, r *http.Request) error {
	q := marti.QueryOf(r)
	form, err := marti.ReadBody(r.Body)
	q.AddForm(form)
	if err = cmp.Or(err, marti.Check(r.Pattern, q)); err != nil {
		return err
	}
	span, err := mission.SpanOf(q.Get("secago"), q.Get("startTime"), q.Get("endTime"), h.Now())
	if err != nil {
		return err
	}
	features, things, err := h.tracksAndObjects(r.Context(), q.Get("uid"), span)
	if err != nil {
		return err
	}
	for _, e := range things {
		features = append(features, geo.Of(e))
	}
	features, err = h.inGroups(r.Context(), features, q.Groups())
	if err != nil {
		return err
	}
	kml := geo.KML("Outrider", features)
	if !strings.EqualFold(q.Get("format"), "kmz") {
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
