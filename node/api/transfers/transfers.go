// Package transfers implements the HTTP endpoints for transfer schedules, which say when and
// over which links a file may travel.
//
// Start with [Routes]. Package api mounts the routes, and API.md describes them.
package transfers

import (
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the endpoints of this package.
func Routes() (t httpd.Table) {
	t.Handle("GET /v1/files/{id}/transfer", httpd.Users, httpd.Compressed(show)).Describe(httpd.Doc{
		Summary: "Get a transfer's schedule", Response: wire.Transfer{},
	})
	t.Handle("POST /v1/files/{id}/transfer", httpd.Users, httpd.Compressed(change)).Describe(httpd.Doc{
		Summary: "Change a transfer's schedule", Request: wire.Steering{}, Response: wire.Transfer{},
		Text: "Takes any of `state` (`going`, `paused`, `cancelled`), `way` (`any`, `not-over-radio`, `only-by-stick`), `hours` " +
			"and `radio`. `hours` is `always`, or a range like `22:00-06:00` followed by `Z` or `+02:00`; without that it is " +
			"in the node's time zone.\n\n" +
			"`cancelled` recalls an outgoing file. For a received file it deletes the parts that are here, and `going` " +
			"fetches them again. `radio` allows packet radios for an outgoing file, or withdraws that; for a recipient it is " +
			"`409`. So is any change after the file has arrived.",
	})
	return t
}

var states = []string{steer.Going: "going", steer.Paused: "paused", steer.Cancelled: "cancelled"}

func invalid(text string) error { return &chat.Plain{Text: text, Is: chat.ErrInvalid} }

// Rule returns the transfer schedule of a new file from the query parameters "way" (the links
// that the file may use) and "hours".
func Rule(query map[string]string) (steer.Rule, error) {
	c, err := parse(wire.Steering{Way: new(query["way"]), Hours: new(query["hours"])})
	return c.On(steer.Rule{}), err
}

func parse(in wire.Steering) (c steer.Change, err error) {
	if in.State != nil {
		i := slices.Index(states, *in.State)
		if i < 0 {
			return c, invalid("the state is going, paused or cancelled")
		}
		c.State = new(steer.State(i))
	}
	if in.Way != nil {
		way, err := steer.ParseWay(*in.Way)
		if err != nil {
			return c, invalid(err.Error())
		}
		c.Way = &way
	}
	if in.Hours != nil {
		hours, err := steer.ParseHours(*in.Hours, time.Now())
		if err != nil {
			return c, invalid(err.Error())
		}
		c.Hours = &hours
	}
	c.Radio = in.Radio
	return c, nil
}

func show(r *httpd.Request) (any, error) {
	id, err := chat.ParseMessageID(r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	return view(r.Session.Talk().Transfers().Transfer(r.Context(), id))
}

func change(r *httpd.Request) (any, error) {
	var in wire.Steering
	id, err := chat.ParseMessageID(r.PathValue("id"))
	if err == nil {
		err = r.Decode(&in)
	}
	if err != nil {
		return nil, err
	}
	if in == (wire.Steering{}) {
		return nil, invalid("one of state, way, hours and radio is needed")
	}
	c, err := parse(in)
	if err != nil {
		return nil, err
	}
	return view(r.Session.Talk().Transfers().Steer(r.Context(), id, c))
}

func view(t chat.Transfer, err error) (any, error) {
	nodes := func(ids []identity.NodeID) (list []wire.NamedNode) {
		for _, id := range ids {
			list = append(list, wire.NamedNode{Node: id.String(), Name: t.NodeName(id)})
		}
		return list
	}
	out := wire.Transfer{
		State: states[t.Rule.State], Way: t.Rule.Way.String(), Hours: t.Rule.Hours.String(), Left: t.Left,
		HeldBy: nodes(t.Holding), FalseParts: nodes(t.Liars), Said: []wire.Sentence{},
	}
	if t.Done {
		out.State = "arrived"
	}
	if t.ByRadio > 0 {
		out.Radio = &wire.ByRadio{InS: int64(t.ByRadio / time.Second), Confirmed: t.Confirmed}
	}
	if f := t.Forecast; f != nil {
		out.Due = &wire.Due{InS: int64(f.In / time.Second), Rate: f.Rate, Contacts: f.Contacts}
	}
	for _, s := range append([]chat.Sentence{t.Due}, t.Facts...) {
		if s.Code != "" {
			out.Said = append(out.Said, wire.Sentence(s))
		}
	}
	return out, err
}
