// Package objects implements the HTTP endpoints for shared map objects: markers, drawings,
// routes and emergency alerts. Start with [Routes]. Package api mounts the routes, and API.md
// describes them.
//
// The same object id can exist in several conversations, because a TAK client sends a marker to
// each recipient separately. Users see one object per id: an alert if there is one, otherwise
// the newest.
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
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/messaging/emergency"
	"outrider/node/internal/messaging/fieldreport"
)

// Routes returns the endpoints of this package.
func Routes() httpd.Table { return routes(fieldreport.PutObject) }

// A storeFunc stores a new version of an object in a user's name.
type storeFunc func(context.Context, fieldreport.Sender, chat.ItemDraft) (chat.Item, error)

func routes(store storeFunc) (t httpd.Table) {
	t.Handle("GET /v1/objects", httpd.Users, httpd.JSON(list), httpd.PerItem("location"), httpd.PerItem("map")).Describe(httpd.Doc{
		Summary: "List map objects", Query: "kind", Response: wire.Objects{},
		Text: "Returns `objects`, newest last. `kind`, such as `emergency`, selects one kind.",
	})
	t.Handle("PUT /v1/objects/{id}", httpd.Active, httpd.JSON(store.put), httpd.Objects, httpd.PerItem("map")).Describe(httpd.Doc{
		Summary: "Create or change a map object", Request: wire.Object{}, Response: wire.Object{},
		Text: "Returns the object once it is durable. `to` or `in` names the recipients as for a text, and `in` may be " +
			"`everybody`. With neither, a new object goes to everybody, and an existing one keeps its conversation. Any " +
			"details that a TAK client has added beyond the API's fields are kept. An id has up to 512 bytes and does not " +
			"begin with `OUTRIDER`. A new or changed CASEVAC (type `b-r-f-h-c`) is also sent as a MEDEVAC report.",
	})
	t.Handle("DELETE /v1/objects/{id}", httpd.Active, httpd.JSON(remove), httpd.Objects, httpd.PerItem("map")).Describe(httpd.Doc{
		Summary: "Remove a map object",
		Text:    "The deletion is durable when the response arrives.",
	})
	return t
}

// A mapObject is a stored item of a conversation with its decoded Cursor-on-Target event.
// Item.Personal is set for an emergency alert, which only its author may change.
type mapObject struct {
	chat.Item
	event cot.Event
}

// decodeObjects decodes items, skipping those that are deleted or are not valid objects. It
// sorts them so that, for each id, the version that users see comes last.
func decodeObjects(items []chat.Item) (out []mapObject) {
	for _, i := range items {
		if e, err := object.Unpack(i.Key, i.Body); err == nil && i.Space == object.Space && i.Personal == object.IsAlert(e.Type) {
			out = append(out, mapObject{i, e.Redated(i.Skew, i.Changed)})
		}
	}
	slices.SortStableFunc(out, func(a, b mapObject) int { return object.Compare(a.Personal, a.Version, b.Personal, b.Version) })
	return out
}

// metadataView returns the fields of a wire.Object that do not depend on the item's content.
func metadataView(i chat.Item) wire.Object {
	return wire.Object{
		ID: i.Key, In: i.In.String(), Everybody: i.Everybody, Author: i.Author.ID.String(), AuthorName: i.Author.Name, Mine: i.Author.Self,
		Points: [][]float64{}, Changed: wire.Time{Time: i.Changed}, Deleted: i.Deleted, Readers: i.Readers, Reached: len(i.Reached), Fetched: len(i.Fetched),
		MayBeOld: i.MayBeOld, Dated: wire.At(i.Dated),
	}
}

func (h mapObject) view() wire.Object {
	v, o := metadataView(h.Item), object.Of(&h.event)
	v.Kind = string(o.Kind)
	v.Type = o.Type
	v.Label = o.Label
	v.Remarks = o.Remarks
	v.Colour = o.Colour
	v.Fill = o.Fill
	v.RadiusM = o.Radius
	if !h.FetchID.IsZero() {
		v.FetchID = h.FetchID.String()
	}
	for _, p := range o.Points {
		v.Points = append(v.Points, []float64{p[0], p[1]})
	}
	v.Stale.Time = o.Stale
	if h.Personal {
		v.Stale.Time = h.Expires // an alert holds until it is cancelled, whatever its event says
		v.Remarks, v.FixTime.Time = emergency.FixOf(h.Item, o.Remarks)
	}
	return v
}

// Changed returns the data of the "object" event for u. It returns false if u causes no such event.
func Changed(u chat.Update) (wire.Object, bool) {
	c := u.Item
	if c == nil || c.Space != object.Space {
		return wire.Object{}, false
	}
	isNews := u.Kind == chat.UpdateItem || c.Personal // otherwise only the count of recipients has changed
	if all := decodeObjects(append(slices.Clone(c.Beside), c.Item)); len(all) > 0 {
		shown := all[len(all)-1]
		return shown.view(), isNews || !object.Moves(&shown.event) // the receipts for a feed's tracks would flood the stream
	}
	gone := metadataView(c.Item)
	gone.Deleted = true
	return gone, isNews
}

// visibleObjects returns the version that users see of each object, the newest last.
func visibleObjects(ctx context.Context, from chat.Items) ([]mapObject, error) {
	items, err := from.List(ctx, object.Space, "")
	all, seen := decodeObjects(items), map[string]bool{}
	slices.Reverse(all)
	all = slices.DeleteFunc(all, func(h mapObject) bool {
		defer func() { seen[h.Key] = true }()
		return seen[h.Key]
	})
	slices.Reverse(all)
	return all, err
}

// Events returns the objects on a user's map as Cursor-on-Target events.
func Events(ctx context.Context, from chat.Items) (out []cot.Event, err error) {
	all, err := visibleObjects(ctx, from)
	for _, h := range all {
		out = append(out, h.event)
	}
	return out, err
}

func list(r *httpd.Request) (any, error) {
	all, err := visibleObjects(r.Context(), r.Session.Talk().Items())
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

// decodeAndLookUp decodes the request body into v, and returns the existing versions of the
// object whose id is in the path.
func decodeAndLookUp(r *httpd.Request, v any) ([]mapObject, error) {
	if err := r.Decode(v); err != nil {
		return nil, err
	}
	items, err := r.Session.Talk().Items().List(r.Context(), object.Space, r.PathValue("id"))
	return decodeObjects(items), err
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

func (store storeFunc) put(r *httpd.Request) (any, error) {
	var in wire.Object
	before, err := decodeAndLookUp(r, &in)
	if err != nil {
		return nil, err
	}
	d := chat.ItemDraft{Space: object.Space, Key: r.PathValue("id"), Personal: in.Kind == string(object.Emergency)}
	var old *cot.Event
	if n := len(before) - 1; n >= 0 {
		old = &before[n].event
		d.To = before[n].In // the object keeps its recipients unless the request names others
		switch {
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
	if in.FixTime.After(r.Date()) {
		in.FixTime.Time = r.Date()
	}
	o, err := objectOf(in)
	if err != nil {
		return nil, err
	}
	e, err := o.Event(d.Key, old, r.Date())
	if err == nil {
		d.Body, err = object.Pack(object.WithoutSource(e))
	}
	if err != nil {
		return nil, invalid(err.Error())
	}
	d.TTL = object.Life(&e)
	if d.Personal {
		d.Precedence = bundle.Flash
	}
	i, err := store(r.Context(), r.Session, d)
	return mapObject{i, e}.view(), err
}

// remove deletes the object in every conversation that has it.
func remove(r *httpd.Request) (any, error) {
	all, err := decodeAndLookUp(r, nil)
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
