// Package objects implements the HTTP endpoints for shared map objects. Package api
// routes them, and API.md describes them.
//
// One id may stand in several conversations, since a TAK client sends a marker to one
// person after the other. Users see one object: an alert before all else, then the newest.
package objects

import (
	"context"
	"errors"
	"slices"

	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/emergency"
	"outrider/node/internal/httpd"
)

// Routes returns the endpoints of this package.
func Routes() (t httpd.Table) {
	t.Handle("GET /v1/objects", httpd.Users, httpd.JSON(list), httpd.PerItem("location"), httpd.PerItem("map"))
	t.Handle("PUT /v1/objects/{id}", httpd.Active, httpd.JSON(put), httpd.Objects, httpd.PerItem("map"))
	t.Handle("DELETE /v1/objects/{id}", httpd.Active, httpd.JSON(remove), httpd.Objects, httpd.PerItem("map"))
	return t
}

// A held object is an item that stands and can be read.
type held struct {
	chat.Item
	event cot.Event
}

// standing reads items, and puts last the one that users see of each id.
func standing(items []chat.Item) (out []held) {
	for _, i := range items {
		if e, err := object.Unpack(i.Key, i.Body); err == nil && i.Space == object.Space && i.Personal == object.IsAlert(e.Type) {
			out = append(out, held{i, e})
		}
	}
	slices.SortStableFunc(out, func(a, b held) int { return object.Compare(a.Personal, a.Version, b.Personal, b.Version) })
	return out
}

func about(i chat.Item) wire.Object {
	return wire.Object{
		ID: i.Key, In: i.In.String(), Everybody: i.Everybody, Author: i.Author.ID.String(), AuthorName: i.Author.Name, Mine: i.Author.Self,
		Points: [][]float64{}, Changed: wire.Time{Time: i.Changed}, Deleted: i.Deleted, Readers: i.Readers, Reached: len(i.Reached), Fetched: len(i.Fetched),
	}
}

func (h held) view() wire.Object {
	v, o := about(h.Item), object.Of(&h.event)
	v.Kind, v.Type, v.Label, v.Remarks, v.Colour, v.Fill, v.RadiusM = string(o.Kind), o.Type, o.Label, o.Remarks, o.Colour, o.Fill, o.Radius
	if !h.FetchID.IsZero() {
		v.FetchID = h.FetchID.String()
	}
	for _, p := range o.Points {
		v.Points = append(v.Points, []float64{p[0], p[1]})
	}
	if v.Stale.Time = o.Stale; h.Personal {
		v.Stale.Time = h.Expires // an alert holds until it is cancelled, whatever its event says
		v.Remarks, v.FixTime.Time = emergency.Unstamp(o.Remarks)
	}
	return v
}

// Changed is the event of an update; false if it has none.
func Changed(u chat.Update) (wire.Object, bool) {
	c := u.Item
	if c == nil || c.Space != object.Space || u.Kind != chat.UpdateItem && !c.Personal { // only of alerts each receipt is news
		return wire.Object{}, false
	}
	if all := standing(append(slices.Clone(c.Beside), c.Item)); len(all) > 0 {
		return all[len(all)-1].view(), true
	}
	gone := about(c.Item)
	gone.Deleted = true
	return gone, true
}

// shown returns what users see, the newest last.
func shown(ctx context.Context, from chat.Items) ([]held, error) {
	items, err := from.List(ctx, object.Space, "")
	all, seen := standing(items), map[string]bool{}
	slices.Reverse(all)
	all = slices.DeleteFunc(all, func(h held) bool {
		defer func() { seen[h.Key] = true }()
		return seen[h.Key]
	})
	slices.Reverse(all)
	return all, err
}

// Events returns what stands on a user's map.
func Events(ctx context.Context, from chat.Items) (out []cot.Event, err error) {
	all, err := shown(ctx, from)
	for _, h := range all {
		out = append(out, h.event)
	}
	return out, err
}

func list(r *httpd.Request) (any, error) {
	all, err := shown(r.Context(), r.Session.Talk().Items())
	out, kind := wire.Objects{Objects: []wire.Object{}}, r.URL.Query().Get("kind")
	for _, h := range all {
		if v := h.view(); kind == "" || v.Kind == kind {
			out.Objects = append(out.Objects, v)
		}
	}
	return out, err
}

func invalid(text string) error { return &chat.Plain{Text: text, Is: chat.ErrInvalid} }

var errOthersAlert = &chat.Plain{Text: "only the user who raised an alert can change or cancel it", Is: chat.ErrState}

// read reads the body and finds what stands under the id.
func read(r *httpd.Request, body any) ([]held, error) {
	if err := r.Decode(body); err != nil {
		return nil, err
	}
	items, err := r.Session.Talk().Items().List(r.Context(), object.Space, r.PathValue("id"))
	return standing(items), err
}

func objectOf(in wire.Object) (object.Object, error) {
	o := object.Object{
		Kind: object.Kind(in.Kind), Type: in.Type, Label: in.Label, Remarks: in.Remarks, Colour: in.Colour, Fill: in.Fill, Radius: in.RadiusM, Stale: in.Stale.Time,
	}
	for _, p := range in.Points {
		if len(p) != 2 {
			return o, invalid("a point is [latitude, longitude]")
		}
		o.Points = append(o.Points, [2]float64(p))
	}
	if o.Kind == object.Emergency {
		o.Remarks = emergency.Stamp(o, in.FixTime.Time)
	}
	return o, nil
}

func put(r *httpd.Request) (any, error) {
	var in wire.Object
	before, err := read(r, &in)
	if err != nil {
		return nil, err
	}
	d := chat.ItemDraft{Space: object.Space, Key: r.PathValue("id"), Personal: in.Kind == string(object.Emergency)}
	var old *cot.Event
	if n := len(before) - 1; n >= 0 {
		switch old, d.To = &before[n].event, before[n].In; { // unless it is told to, it goes to nobody new
		case before[n].Personal && !before[n].Author.Self:
			return nil, errOthersAlert
		case before[n].Personal != d.Personal:
			return nil, invalid("an alert stays an alert, and another object does not become one: give it a new id")
		}
	}
	switch {
	case in.ID != "" && in.ID != d.Key || in.Deleted:
		return nil, invalid("the body names another id, or a deleted object; DELETE deletes")
	case in.In == wire.Everybody && in.To == "":
		d.To = identity.Conversation{}
	case in.To != "" || in.In != "":
		if d.To, err = r.Conversation(in.To, in.In); err != nil {
			return nil, err
		}
	}
	if in.FixTime.After(r.Received) {
		in.FixTime.Time = r.Received
	}
	o, err := objectOf(in)
	if err != nil {
		return nil, err
	}
	e, err := o.Event(d.Key, old, r.Received)
	if err == nil {
		d.Body, err = object.Pack(e)
	}
	if err != nil {
		return nil, invalid(err.Error())
	}
	if d.TTL = object.Life(&e); d.Personal {
		d.Precedence = bundle.Flash
	}
	i, err := r.Session.Talk().Items().Put(r.Context(), d)
	return held{i, e}.view(), err
}

// remove deletes an id wherever it stands.
func remove(r *httpd.Request) (any, error) {
	all, err := read(r, nil)
	if err == nil && len(all) == 0 {
		err = &chat.Plain{Text: "no object has that id", Is: chat.ErrNotFound}
	}
	for _, h := range all {
		if h.Personal && !h.Author.Self {
			err = errors.Join(err, errOthersAlert)
			continue
		}
		_, failed := r.Session.Talk().Items().Put(r.Context(), chat.ItemDraft{To: h.In, Space: h.Space, Key: h.Key, Personal: h.Personal, Precedence: h.Precedence, TTL: object.Life(&h.event)})
		err = errors.Join(err, failed)
	}
	return nil, err
}
