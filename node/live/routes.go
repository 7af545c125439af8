package live

import (
	"context"
	"math"
	"net/http"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/picture"
	"outrider/node/api/talk"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/position"
)

// Position gives the routes access to the node's own position and to the users' live shares. A
// live share sends a user's position to a conversation repeatedly, for a set time.
type Position interface {
	// Own returns the state of the node's GPS receiver, and its latest fix.
	Own() OwnPosition
	// Here returns the position as it would be sent now, or false without a fresh fix.
	Here() (chat.Location, bool)
	ShareLive(ctx context.Context, user identity.UserID, d chat.LiveDraft) (chat.LiveShare, error)
	// Moved records the position of a user's device, for shares that use it as their source.
	Moved(user identity.UserID, f position.Fix) error
	LiveShares(ctx context.Context, user identity.UserID) ([]chat.LiveShare, error)
	// StopLive ends the share with the given conversation, or all shares if the conversation is
	// zero. It returns the number of shares ended.
	StopLive(ctx context.Context, user identity.UserID, to identity.Conversation) (int, error)
}

// OwnPosition is the state of the node's receiver and its latest fix.
type OwnPosition struct {
	State position.State
	Fix   *position.Fix // nil before the first fix
	Age   time.Duration
	At    time.Time // by the node's clock
}

// placeRoutes serves the position routes. If its Position is nil, the routes for the node's own
// position and for live shares are left out.
type placeRoutes struct{ own Position }

// Routes returns the routes for positions. The argument may be nil.
func Routes(own Position) (t httpd.Table) {
	p := placeRoutes{own}
	t.Handle("POST /v1/locations", httpd.Active, p.send, httpd.Location).Describe(httpd.Doc{
		Summary: "Send a position", Request: wire.NewLocation{}, Response: wire.Message{}, Status: 201, Idempotent: true,
		Text: "Takes `to` or `in`, `lat` and `lon`, and optionally `accuracy_m`, `note`, `live`, and `precedence` and `ttl_s` " +
			"as for texts. `time` is the time of the fix, by the node's clock. Positions are kept to 1e-7 degrees. With " +
			"`live`, the position replaces the sender's earlier live positions in that conversation, here and at the " +
			"recipient.\n\n" +
			"`here` in place of `lat`, `lon` and `accuracy_m` sends the node's own position: `409 no_fix` if it has no fresh " +
			"one, `409 no_receiver` if no receiver is set. A retry is idempotent even if the node has moved.",
	})
	t.Handle("GET /v1/locations", httpd.Users, p.places, httpd.PerItem("location")).Describe(httpd.Doc{
		Summary: "List the positions of others", Response: wire.Messages{},
		Text: "Returns as `messages` the positions that others sent in the last day, and of live ones only the newest. At most " +
			"200, newest first.",
	})
	t.Include(picture.Routes())
	if p.own == nil {
		return t
	}
	t.Handle("GET /v1/position", httpd.Insiders, p.position, httpd.Location).Describe(httpd.Doc{
		Summary: "Get the node's position", Response: wire.Position{},
		Text: "`state` is `off` (no receiver is set), `unreachable`, `searching` or `fix` (at most 30 s old). `fix` is the " +
			"newest fix, or `null` before the first. It has `lat`, `lon`, `mgrs`, `time` and `age_s`, and where known " +
			"`accuracy_m` (at 95 % confidence), `altitude_m` (above the ellipsoid), `course_deg` and `speed_ms`.",
	})
	t.Handle("GET /v1/locations/live", httpd.Users, p.shares).Describe(httpd.Doc{
		Summary: "List your live shares", Response: wire.Shares{},
		Text: "Returns the `shares` that have not ended.",
	})
	t.Handle("POST /v1/locations/live", httpd.Active, p.share, httpd.Location).Describe(httpd.Doc{
		Summary: "Share your live position", Request: wire.NewShare{}, Response: wire.Share{}, Status: 201,
		Text: "Takes `to` or `in` (a group, or `everybody`), `for_s` (10 to 86400), `every_s` (10 to 3600, default 60) and " +
			"`source`. Returns `in`, `to`, `until`, `every_s` and `source`. The share replaces an earlier one in that " +
			"conversation. A user has at most 16.\n\n" +
			"The `source` `receiver` (default) is the node's receiver; `409 no_receiver` without one. `device` is the user's " +
			"device, which reports with `PUT /v1/locations/live/position`; a fix of the last two minutes is sent. `entered` " +
			"is the `lat`, `lon` and `accuracy_m` of this request, sent once and valid until the end.\n\n" +
			"Positions are sent while there is a fresh one and the user's keys are unlocked; after a restart, from the next " +
			"login. Each replaces the one before. Positions arrive as read. If a share is ended " +
			"early, the last position is sent once more, with an end in the past.",
	})
	t.Handle("DELETE /v1/locations/live", httpd.Users, p.stop).Describe(httpd.Doc{
		Summary: "Stop sharing your position", Query: "to in", Response: wire.Stopped{},
		Text: "Ends the share with `to` or `in`, or all shares, and returns the count `stopped`. `404` if the named share does " +
			"not exist. After the response, no further position is sent. The recipient is told that the share has ended " +
			"(`live_until` is past), even if the node restarts.",
	})
	t.Handle("PUT /v1/locations/live/position", httpd.Active, p.moved, httpd.Location).Describe(httpd.Doc{
		Summary: "Update your live position", Request: wire.Moved{},
		Text: "Takes `lat` and `lon`, and optionally `accuracy_m`, `altitude_m`, `course_deg`, `speed_ms` and the fix's `age_s` " +
			"(0 to 86400). The fix feeds live shares with the source `device`. It is kept only in memory, and replaces an " +
			"older one. `emergency` is the id of an emergency of the user that has a `fix_time` or no position. That " +
			"emergency then follows the newest fix of the user's devices.",
	})
	return t
}

// roundedOrNil rounds v to tenths. It returns nil for NaN and infinity, which JSON cannot represent.
func roundedOrNil(v float64) *float64 {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return nil
	}
	v = math.Round(v*10) / 10
	return &v
}

// gridOf is the MGRS reference of a point, empty where there is none.
func gridOf(lat, lon float64) string {
	s, err := position.MGRS(lat, lon)
	if err != nil {
		return ""
	}
	return s
}

// position is GET /v1/position.
func (p placeRoutes) position(w http.ResponseWriter, _ *httpd.Request) error {
	own := p.own.Own()
	out := wire.Position{State: string(own.State)}
	if f := own.Fix; f != nil {
		out.Fix = &wire.Fix{
			Lat: f.Lat, Lon: f.Lon, MGRS: gridOf(f.Lat, f.Lon), Time: wire.At(own.At), AgeS: int64(max(0, own.Age) / time.Second),
			AccuracyM: roundedOrNil(f.AccuracyM), AltitudeM: roundedOrNil(f.AltitudeM), CourseDeg: roundedOrNil(f.CourseDeg), SpeedMS: roundedOrNil(f.SpeedMS),
		}
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

// places is GET /v1/locations.
func (placeRoutes) places(w http.ResponseWriter, r *httpd.Request) error {
	ms, err := r.Session.Places(r.Context())
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusOK, r.MessageList(ms))
	return nil
}

// send is POST /v1/locations.
func (p placeRoutes) send(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.NewLocation
	if err := r.Decode(&in); err != nil {
		return err
	}
	if err := r.Require(httpd.Insiders); in.Here && err != nil { // the sender could read the node's position from the message
		return err
	}
	l, err := p.placeOf(in)
	if err != nil {
		return err
	}
	to, prec, ttl, err := httpd.Addressed(r, in.Draft)
	if err != nil {
		return err
	}
	once, err := r.IdempotencyKey()
	if err != nil {
		return err
	}
	l.Note, l.Live = in.Note, in.Live
	m, err := r.Session.SendLocation(r.Context(), chat.LocationDraft{Once: once, To: to, Precedence: prec, TTL: ttl, Location: l, Here: in.Here})
	return httpd.Created(w, r, m, err)
}

// placeOf returns the position to send: the one in the request, or the node's own.
func (p placeRoutes) placeOf(in wire.NewLocation) (l chat.Location, err error) {
	if !in.Here {
		given := wire.Place{Lat: in.Lat, Lon: in.Lon, AccuracyM: in.AccuracyM}
		if in.Lat == nil || in.Lon == nil {
			return l, httpd.BadRequest("lat and lon are needed, or here")
		}
		if err := checkPlace(given); err != nil {
			return l, err
		}
		l = chat.Location{Lat: *in.Lat, Lon: *in.Lon, AccuracyM: uint32(math.Ceil(in.AccuracyM))}
		if !in.Time.IsZero() {
			l.Fix = &chat.Fix{At: in.Time.Time, AltitudeM: math.NaN(), CourseDeg: math.NaN(), SpeedMS: math.NaN(), Source: chat.SourceGPS}
		}
		return l, nil
	}
	if in.Lat != nil || in.Lon != nil || in.AccuracyM != 0 {
		return l, httpd.BadRequest("here is the node's own position: leave out lat, lon and accuracy_m")
	}
	if p.own != nil {
		if l, ok := p.own.Here(); ok {
			return l, nil
		}
		if p.own.Own().State != position.Off {
			return l, apierr.ErrNoFix
		}
	}
	return l, apierr.ErrNoReceiver
}

// LocationView converts a message's position to its API form. Its time is that of the fix, but no
// later than the time at which the message was sent.
func LocationView(l *chat.Location, sent time.Time) *wire.Location {
	v := &wire.Location{Lat: l.Lat, Lon: l.Lon, AccuracyM: l.AccuracyM, Note: l.Note, Live: l.Live, MGRS: gridOf(l.Lat, l.Lon)}
	if l.Fix == nil {
		return v
	}
	at := sent
	if !l.Fix.At.IsZero() && l.Fix.At.Before(sent) {
		at = l.Fix.At
	}
	v.Time = wire.At(at)
	if l.Fix.Holds > 0 {
		v.StaleAt = wire.At(at.Add(l.Fix.Holds))
	}
	if !l.Fix.Until.IsZero() {
		v.LiveUntil = wire.At(at.Add(l.Fix.Until.Sub(l.Fix.At)))
	}
	v.Source = fixSources[l.Fix.Source]
	v.Callsign = l.Fix.Callsign
	v.Device = l.Device
	v.Team = l.Unit.Team
	v.Role = l.Unit.Role
	v.Type = l.Unit.Type
	v.Battery = l.Unit.Battery
	if l.Fix.SpeedMS > 0 && l.Fix.CourseDeg >= 0 { // false for NaN
		v.CourseDeg, v.SpeedMS = &l.Fix.CourseDeg, &l.Fix.SpeedMS
	}
	return v
}

// fixSources gives the API name of each source of a fix. An unknown source has none.
var fixSources = map[chat.Source]string{chat.SourceGPS: "gps", chat.SourcePhone: "gps", chat.SourceEntered: "entered", chat.SourceMachine: "machine"}

// liveSources maps the API names to the sources of live shares.
var liveSources = map[string]chat.LiveSource{"receiver": chat.LiveReceiver, "device": chat.LiveDevice, "entered": chat.LiveEntered}

func liveView(l chat.LiveShare) wire.Share {
	v := wire.Share{In: l.In.String(), To: talk.Person(l.To), Until: wire.At(l.Until), EveryS: int64(l.Every / time.Second)}
	for name, s := range liveSources {
		if s == l.Source {
			v.Source = name
		}
	}
	if l.Place != nil {
		v.Place = LocationView(l.Place, l.Until)
	}
	return v
}

func checkPlace(p wire.Place) error {
	switch {
	case p.Lat == nil || p.Lon == nil:
		return httpd.BadRequest("lat and lon are needed")
	case !(math.Abs(*p.Lat) <= 90 && math.Abs(*p.Lon) <= 180) || !(p.AccuracyM >= 0 && p.AccuracyM <= 1e7):
		return httpd.BadRequest("lat must be -90 to 90, lon -180 to 180, accuracy_m 0 to 10000000")
	}
	return nil
}

// moved is PUT /v1/locations/live/position: where the user's device is now.
func (p placeRoutes) moved(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.Moved
	if err := r.Decode(&in); err != nil {
		return err
	}
	if err := checkPlace(in.Place); err != nil {
		return err
	}
	f := position.Fix{Lat: *in.Lat, Lon: *in.Lon, AccuracyM: math.NaN(), AltitudeM: orNaN(in.AltitudeM), CourseDeg: orNaN(in.CourseDeg), SpeedMS: orNaN(in.SpeedMS)}
	if in.AccuracyM > 0 {
		f.AccuracyM = in.AccuracyM
	}
	if in.AgeS < 0 || in.AgeS > chat.MaxLive.Seconds() || len(in.Emergency) > maxObjectID {
		return httpd.BadRequest("age_s must be 0 to 86400, and emergency an object's id")
	}
	if in.AgeS > 0 {
		f.At = time.Now().Add(-time.Duration(in.AgeS * float64(time.Second)))
	}
	if own, ok := p.own.(follower); ok && in.Emergency != "" {
		own.Follow(r.User, in.Emergency)
	}
	if err := p.own.Moved(r.User, f); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func orNaN(v *float64) float64 {
	if v == nil {
		return math.NaN()
	}
	return *v
}

// share is POST /v1/locations/live.
func (p placeRoutes) share(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.NewShare
	if err := r.Decode(&in); err != nil {
		return err
	}
	d, err := shareOf(in)
	if err != nil {
		return err
	}
	if err := r.Require(httpd.Insiders); d.Source == chat.LiveReceiver && err != nil {
		return err
	}
	if in.In == wire.Everybody && in.To == "" {
		d.To, err = r.Session.Talk().Items().Everybody(r.Context())
	} else {
		d.To, _, _, err = httpd.Addressed(r, wire.Draft{To: in.To, In: in.In})
	}
	if err != nil {
		return err
	}
	l, err := p.own.ShareLive(r.Context(), r.User, d)
	if err != nil {
		return err
	}
	r.Session.KeepKeys(d.Span)
	httpd.WriteJSON(w, http.StatusCreated, liveView(l))
	return nil
}

// shareOf validates a request and converts it to a draft, without the recipient.
func shareOf(in wire.NewShare) (d chat.LiveDraft, err error) {
	every := int64(60)
	if in.EveryS != nil {
		every = *in.EveryS
	}
	low, high := int64(chat.MinLive/time.Second), int64(chat.MaxLive/time.Second)
	lowE, highE := int64(chat.MinLiveEvery/time.Second), int64(chat.MaxLiveEvery/time.Second)
	if in.ForS < low || in.ForS > high || every < lowE || every > highE {
		return d, httpd.BadRequest("for_s must be %d to %d, every_s %d to %d", low, high, lowE, highE)
	}
	source, ok := liveSources[in.Source]
	if !ok && in.Source != "" {
		return d, httpd.BadRequest("source must be receiver, device or entered")
	}
	d = chat.LiveDraft{Span: time.Duration(in.ForS) * time.Second, Every: time.Duration(every) * time.Second, Source: source}
	switch given := in.Lat != nil || in.Lon != nil || in.AccuracyM != 0; {
	case given && source != chat.LiveEntered:
		return d, httpd.BadRequest("lat, lon and accuracy_m go with the source entered")
	case source == chat.LiveEntered:
		if err := checkPlace(in.Place); err != nil {
			return d, err
		}
		d.Place = &chat.Location{Lat: *in.Lat, Lon: *in.Lon, AccuracyM: uint32(math.Ceil(in.AccuracyM)), Fix: &chat.Fix{
			AltitudeM: math.NaN(), CourseDeg: math.NaN(), SpeedMS: math.NaN(), Source: chat.SourceEntered,
		}}
	}
	return d, nil
}

// shares is GET /v1/locations/live.
func (p placeRoutes) shares(w http.ResponseWriter, r *httpd.Request) error {
	list, err := p.own.LiveShares(r.Context(), r.User)
	if err != nil {
		return err
	}
	out := wire.Shares{Shares: make([]wire.Share, len(list))}
	for i, l := range list {
		out.Shares[i] = liveView(l)
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

// stop is DELETE /v1/locations/live?to= or ?in=.
func (p placeRoutes) stop(w http.ResponseWriter, r *httpd.Request) error {
	var to identity.Conversation
	if q := r.URL.Query(); q.Get("to") != "" || q.Get("in") != "" {
		var err error
		if to, err = r.Conversation(q.Get("to"), q.Get("in")); err != nil {
			return err
		}
	}
	n, err := p.own.StopLive(r.Context(), r.User, to)
	if err != nil {
		return err
	}
	if left, err := p.own.LiveShares(r.Context(), r.User); err == nil && len(left) == 0 {
		r.Session.KeepKeys(0)
	}
	httpd.WriteJSON(w, http.StatusOK, wire.Stopped{Stopped: n})
	return nil
}
