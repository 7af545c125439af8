// Package pocket serves phones that nobody is looking at: a web app on watch, which may be
// locked, and the apps ntfy, OwnTracks and Traccar Client, which run with the screen off. Start
// with [New], which returns the [Service].
//
// None of them is given a name or a text. Each app has a token that is valid for its own
// protocol only. The token is in the path, because an address is all that every app can be given.
package pocket

import (
	"cmp"
	"net/http"
	"strings"
	"sync"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/messaging/emergency"
	"outrider/node/internal/messaging/obligations"
	"outrider/node/lang"
)

// Deps is what a Service needs of the node.
type Deps struct {
	Now func() time.Time
	// OffBy returns the security group that turns a policy option off for a user, or "".
	OffBy func(user identity.UserID, option string) string
	// Ringing returns the ids of a user's incoming calls.
	Ringing func(identity.UserID) []string
	// Interval is the least time that the radio allows between two positions.
	Interval func(identity.UserID) time.Duration
	// Silent reports whether the node keeps radio silence. It may be nil.
	Silent func() bool
	// Obligations lists emergencies, open orders and unconfirmed messages.
	Obligations obligations.Service
	// Reporter returns the key with which a token sends Reports while its user is logged out.
	Reporter func(token string) (envelope.Reporter, error)
	Reports  *users.Reports
}

// A Service is safe for concurrent use.
type Service struct {
	offBy     func(identity.UserID, string) string
	silent    func() bool
	alerts    *alerts
	trackers  *trackers
	loggedOut *loggedOut
	streams   streams
	raising   sync.Mutex // makes simultaneous alarms of an app one emergency
}

// New returns the service. Pass every update of chat to Update, and report calls to CallChanged.
func New(d Deps) *Service {
	return &Service{offBy: d.OffBy, silent: d.Silent, alerts: newAlerts(d.Now, d.Ringing, d.Obligations), trackers: newTrackers(d.Now, d.Interval), loggedOut: newLoggedOut(d)}
}

// Update notes what has changed for a user. It does not block.
func (s *Service) Update(user identity.UserID, u chat.Update) { s.alerts.update(user, u) }

// CallChanged notes that the result of Deps.Ringing may have changed. It does not block.
func (s *Service) CallChanged() { s.alerts.wake() }

// ConditionsChanged notes that a user's access may have changed, or the clock was set. It does not block.
func (s *Service) ConditionsChanged() { s.alerts.wake() }

// Routes returns the endpoints of this package.
func (s *Service) Routes() (t httpd.Table) {
	apps, location := httpd.PerItem("phone-apps"), httpd.PerItem("location")
	t.Handle("GET /v1/watch", httpd.Active, httpd.JSON(s.waiting)).Describe(httpd.Doc{
		Summary: "List alerts without content", Response: wire.Watch{},
		Text: "Returns the same as `PUT /v1/watch`, and starts no watch.",
	})
	t.Handle("PUT /v1/watch", httpd.Active, httpd.JSON(s.watch), httpd.PerItem("watch")).Describe(httpd.Doc{
		Summary: "Stay on watch, and list alerts without content", Response: wire.Watch{},
		Text: "Puts the session on watch for an hour. Returns `locked` and `alerts`, each with `id` and `kind`. A `kind` is " +
			"`EMERGENCY`, `FLASH`, `IMMEDIATE`, `CALL`, `UNCONFIRMED` for an overdue own message, `ALL_CLEAR` for the end of an " +
			"emergency, or `MESSAGE` for the newest ordinary message while it is unread. `obligations` has only counts. Ids " +
			"change when the node restarts. A locked web app on watch can still use the endpoints under `/v1/watch`, " +
			"`GET /v1/rooms/{in}/net` and `PUT /v1/locations/live/position`.",
	})
	t.Handle("DELETE /v1/watch", httpd.Users, httpd.JSON(endWatch)).Describe(httpd.Doc{
		Summary: "End the watch",
	})
	t.Handle("PUT /v1/watch/emergency/{id}", httpd.Active, httpd.JSON(s.raise), httpd.Objects, httpd.PerItem("map")).Describe(httpd.Doc{
		Summary: "Raise an emergency, also from a locked page on watch", Request: wire.NewEmergency{},
		Text: "Takes `lat`, `lon` and `fix_time`, or `{}` if the position is unknown. The emergency goes to everybody, labelled " +
			"with SOS and the user's name. The id is 32 random hexadecimal digits. If it is already in use, the request " +
			"succeeds and changes nothing, except that it reopens an emergency that is done.",
	})
	t.Handle("POST /v1/apps", httpd.Member, s.connect, apps, location).Describe(httpd.Doc{
		Summary: "Create the token of a phone app", Request: wire.NewApp{}, Response: wire.APIToken{}, Status: 201,
		Text: "Takes `password` and `app`: `owntracks` or `traccar` with `in` (such as `everybody`), or `ntfy` with `lang`. The " +
			"response and the token's lifetime are as for `POST /v1/tokens`. A user can have 4. The token works only in its " +
			"app's paths, on loopback or over TLS.\n\n" +
			"With `send_only`, and always in a hardened network, a tracker's token holds none of the user's keys. While " +
			"those are locked, it sends alarms, and positions to everybody, a default room or one user. It gets `401 locked` " +
			"for other chats, and for an alarm that a node of an earlier release cannot read before the next login.",
	})
	t.Handle("GET /v1/ntfy/{topics}/auth", httpd.Public, httpd.JSON(s.ntfyAuth), apps).Describe(httpd.Doc{
		Summary: "Check an ntfy topic", Response: httpd.Fields{"success": true},
	})
	t.Handle("GET /v1/ntfy/{topics}/json", httpd.Public, s.ntfyJSON, apps).Describe(httpd.Doc{
		Summary: "Stream alerts to ntfy", Query: "poll since", Response: httpd.MediaType("application/x-ndjson"),
		Text: "ntfy's subscription protocol, with up to 8 tokens as topics. The stream begins with the alerts that still wait, " +
			"after the id in `since`; `poll=1` ends it there. A third stream of one token ends the first.",
	})
	t.Handle("GET /v1/ntfy/{topics}/ws", httpd.Public, s.ntfySocket, apps).Describe(httpd.Doc{
		Summary: "Stream alerts to ntfy by WebSocket", Query: "poll since", Status: 101,
		Text: "As `GET /v1/ntfy/{topics}/json`, over a WebSocket.",
	})
	t.Handle("POST /v1/owntracks/{token}", httpd.Public, s.track("owntracks", parseOwnTracks), apps, location).Describe(httpd.Doc{
		Summary: "Report a position from OwnTracks", Request: httpd.AnyMedia, Response: []string{},
		Text: "OwnTracks' HTTP mode. Types other than `location` are ignored. An `alarm` counts as it does from Traccar Client.",
	})
	t.Handle("POST /v1/traccar/{token}", httpd.Public, s.track("traccar", parseTraccar), apps, location).Describe(httpd.Doc{
		Summary: "Report a position from Traccar Client", Request: httpd.AnyMedia, Response: []string{},
		Text: "The OsmAnd protocol, as JSON, form or query. The `alarm` `sos`, `fallDown` or `accident` raises an emergency, " +
			"even if the fix is old, invalid or missing.",
	})
	return t
}

func (s *Service) watch(r *httpd.Request) (any, error) {
	r.Logins.Watch(r, s.offBy(r.User, "watch") == "")
	return s.waiting(r)
}

func (s *Service) waiting(r *httpd.Request) (any, error) {
	out := wire.Watch{Locked: r.Logins.PageLocked(r), Alerts: []wire.Alert{}, Silent: s.silent != nil && s.silent()}
	list, err := s.alerts.of(r.Context(), r.Caller)
	for _, a := range list {
		out.Alerts = append(out.Alerts, a.Alert)
	}
	out.Obligations = s.alerts.counts(r.User)
	return out, err
}

func endWatch(r *httpd.Request) (any, error) {
	r.Logins.Watch(r, false)
	return nil, nil
}

// raise is open to a locked page, so it takes no text, changes no object and returns nothing.
func (s *Service) raise(r *httpd.Request) (any, error) {
	var in wire.NewEmergency
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	id := r.PathValue("id")
	if !emergency.IsSingleUse(id) {
		return nil, httpd.BadRequest("the id must be 32 random hexadecimal digits")
	}
	if in.FixTime.After(r.Date()) {
		in.FixTime.Time = r.Date()
	}
	if err := emergency.Raise(r.Context(), r.Session.Talk().Items(), id, r.Session.Self().Name, [2]float64{in.Lat, in.Lon}, in.FixTime.Time, r.Date()); err != nil {
		return nil, err
	}
	return nil, s.alerts.obligations.Reports.ReopenOwn(r.Context(), r.Caller, id)
}

// connect issues a token. Its scope is the app and one argument: a language or a conversation.
func (s *Service) connect(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.NewApp
	if err := httpd.SecretBody(r, &in); err != nil {
		return err
	}
	label := map[string]string{"ntfy": "ntfy", "owntracks": "OwnTracks", "traccar": "Traccar Client"}[in.App]
	if label == "" {
		return httpd.BadRequest("app must be ntfy, owntracks or traccar")
	}
	if in.SendOnly && in.App == "ntfy" {
		return httpd.BadRequest("send_only is for owntracks and traccar")
	}
	if err := s.allowed(r.Caller, in.App); err != nil {
		return err
	}
	argument := cmp.Or(in.In, wire.Everybody)
	if in.App == "ntfy" {
		argument = lang.Of(in.Lang).Code
	} else if argument != wire.Everybody {
		to, err := r.Conversation("", in.In)
		if err != nil {
			return err
		}
		argument = to.String()
	}
	sendOnly := in.App != "ntfy" && (in.SendOnly || s.offBy(r.User, "hardened") != "")
	out, err := r.Logins.IssueAppToken(r, wire.NewAPIToken{Label: label, Scope: in.App + " " + argument, Password: in.Password}, sendOnly)
	if err == nil {
		httpd.WriteJSON(w, http.StatusCreated, out)
	}
	return err
}

func (s *Service) allowed(c httpd.Caller, app string) error {
	if group := s.offBy(c.User, "phone-apps"); group != "" {
		return httpd.OptionOff("phone-apps", group)
	}
	if app == "ntfy" {
		return c.Require(httpd.Member)
	}
	return c.Require(httpd.Member, httpd.Location)
}

// A client is an app that has shown its token. It has no Session while its user's keys are locked.
type client struct {
	httpd.Caller
	id, argument, token string
}

// admit returns the id and argument of a valid token even if its user is refused now.
func (s *Service) admit(r *httpd.Request, app, token string) (c client, err error) {
	admitted, err := r.Logins.AdmitApp(r, token, func(who httpd.Caller, id, scope string) error {
		argument, ok := strings.CutPrefix(scope, app+" ")
		if !ok {
			return httpd.Fail(http.StatusForbidden, "out_of_scope", "the token is for another app", "connect this app under More, Devices, Phone apps")
		}
		c = client{who, id, argument, token}
		return s.allowed(who, app)
	})
	if err == nil {
		c.Caller = admitted
	}
	return c, err
}
