package mission

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"outrider/atak/internal/marti"
	pack "outrider/atak/object"
)

// Prefix is the path prefix of the mission API.
const Prefix = "/Marti/api/missions"

// An object is a JSON object in a response.
type object = map[string]any

// A call is one HTTP request. The embedded mission and userRole are set when authorize has
// found the mission that the request names.
type call struct {
	mission
	ctx      context.Context
	w        http.ResponseWriter
	r        *http.Request
	query    marti.Query
	node     string // the server's id in responses
	userRole role
	args     []string // the path segments that match * in the route
}

// A route maps a request about one mission to its handler.
type route struct {
	pattern string // the HTTP method, then the path segments after the mission's name; * matches any segment
	needs   role   // the lowest role that may make the request
	do      func(call) error
}

var routes = []route{
	{"GET", reader, call.get},
	{"PUT", owner, call.update},
	{"POST", owner, call.update},
	{"DELETE", owner, call.remove},
	{"PUT password", owner, call.setPassword},
	{"DELETE password", owner, call.setPassword},
	{"PUT expiration", owner, call.setExpiration},
	{"GET token", reader, func(c call) error { return c.answer(http.StatusCreated, "java.lang.String", c.token()) }},
	{"GET parent", reader, call.showParent},
	{"PUT parent *", writer, call.setParent},
	{"PUT parent guid *", writer, call.setParent},
	{"DELETE parent", writer, func(c call) error { return c.erase(c.ctx, links, parentKey) }},
	{"GET children", reader, call.listChildren},
	{"PUT keywords", writer, call.setKeywords},
	{"DELETE keywords", writer, call.setKeywords},
	{"DELETE keywords *", writer, func(c call) error { return c.respondAfter(c.erase(c.ctx, keywords, c.args[0])) }},

	{"PUT subscription", reader, call.subscribe},
	{"GET subscription", reader, call.subscription},
	{"DELETE subscription", outsider, call.unsubscribe},
	{"GET subscriptions", reader, call.subscribedUIDs},
	{"GET subscriptions roles", reader, call.subscribedRoles},
	{"GET contacts", reader, call.contacts},
	{"GET role", reader, call.ownRole},
	{"PUT role", owner, call.setRole},
	{"POST invite", writer, call.inviteMany},
	{"PUT invite * *", writer, call.inviteOne},
	{"DELETE invite * *", reader, call.uninvite},
	{"GET invitations", reader, call.invited},

	{"PUT contents", writer, call.attach},
	{"DELETE contents", writer, call.detach},
	{"PUT contents missionpackage", writer, call.attachPackage},
	{"PUT uid * keywords", writer, call.setContentKeywords},
	{"DELETE uid * keywords", writer, call.setContentKeywords},
	{"PUT content * keywords", writer, call.setContentKeywords},
	{"DELETE content * keywords", writer, call.setContentKeywords},
	{"GET changes", reader, call.listChanges},
	{"GET cot", reader, call.cot},
	{"GET kml", reader, call.kml},
	{"GET archive", reader, call.archive},
	{"GET log", reader, call.log},

	{"GET layers", reader, call.listLayers},
	{"PUT layers", writer, call.addLayer},
	{"DELETE layers", writer, call.removeLayers},
	{"PUT layers * name", writer, call.renameLayer},
	{"GET layers *", reader, call.showLayer},
	{"PUT layers * position", writer, call.reorder},
	{"PUT layers parent", writer, call.moveToLayer},
}

// name returns the route's pattern in marti.Calls.
func (rt route) name() string {
	words := strings.Fields(rt.pattern)
	words[0] += " " + marti.Mission
	return strings.Join(words, "/")
}

// match compares a request's method and path segments with a route's pattern, and returns the
// segments that match *.
func match(pattern string, words []string) (args []string, ok bool) {
	want := strings.Fields(pattern)
	if len(want) != len(words) {
		return nil, false
	}
	for i, w := range want {
		if w == "*" {
			args = append(args, words[i])
		} else if w != words[i] {
			return nil, false
		}
	}
	return args, true
}

// Serve handles a request under Prefix. node is the server's id in responses. If Serve returns an
// error, the caller writes the response.
func (s Service) Serve(w http.ResponseWriter, r *http.Request, node string) error {
	c := call{mission: mission{s: s}, ctx: r.Context(), w: w, r: r, query: marti.QueryOf(r), node: node}
	err := c.dispatch()
	if invalid, ok := errors.AsType[marti.Invalid](err); ok {
		return &Refusal{http.StatusBadRequest, string(invalid)}
	}
	return err
}

func (c call) dispatch() error {
	r := c.r
	var path []string
	for part := range strings.FieldsFuncSeq(strings.TrimPrefix(r.URL.EscapedPath(), Prefix), func(r rune) bool { return r == '/' }) {
		word, err := url.PathUnescape(part)
		if err != nil {
			return refuse(http.StatusBadRequest, "the path is invalid")
		}
		path = append(path, word)
	}
	switch all := r.Method + " " + strings.Join(path, "/"); {
	case all == "GET ":
		return c.list()
	case all == "GET all/invitations" || all == "GET invitations":
		return c.ownInvitations(path[0] == "all")
	case len(path) == 0:
		path = []string{c.param("guid")}
	case len(path) > 1 && path[0] == "logs" && path[1] == "entries":
		return c.logEntry(path[2:])
	case len(path) > 1 && path[0] == "guid":
		path = path[1:]
	}
	for _, rt := range routes {
		if args, ok := match(rt.pattern, append([]string{r.Method}, path[1:]...)); ok {
			c.args = args
			if err := marti.Check(rt.name(), c.query); err != nil {
				return err
			}
			err := c.authorize(path[0], rt.needs)
			if errors.Is(err, errNoMission) && (rt.pattern == "PUT" || rt.pattern == "POST") && !isGUID(path[0]) {
				return c.create(path[0])
			}
			if err != nil {
				return err
			}
			return rt.do(c)
		}
	}
	return refuse(http.StatusNotFound, "this node has no such mission endpoint: see outrider help takapi")
}

// authorize finds the call's mission, and checks the user's role in it.
func (c *call) authorize(nameOrGUID string, needs role) error {
	secret := c.param("password")
	if secret == "" {
		secret = strings.TrimPrefix(cmp.Or(c.r.Header.Get("MissionAuthorization"), c.r.Header.Get("Authorization")), "Bearer ")
	}
	m, as, err := c.s.authorize(c.ctx, nameOrGUID, secret, needs)
	if err == nil {
		c.mission, c.userRole = m, as
	}
	return err
}

// authorize finds a mission and the user's role in it, and returns an error if that role is too
// low. secret is the request's password or token, if any. An authorized write also extends the
// lifetime of the mission's items.
func (s Service) authorize(ctx context.Context, nameOrGUID, secret string, needs role) (m mission, as role, err error) {
	if m, err = s.find(ctx, nameOrGUID); err != nil {
		return m, as, err
	}
	switch as, err = m.role(ctx, secret); {
	case err != nil || needs == outsider:
	case as == outsider:
		err = refuse(http.StatusForbidden, "that mission needs its password, or an invitation")
	case ranks[as] < ranks[needs]:
		err = refuse(http.StatusForbidden, "that needs the role %s in the mission; ask its owner", needs)
	case needs != reader:
		err = m.renew(ctx)
	}
	return m, as, err
}

func (c call) param(name string) string { return c.query.Get(name) }

// creator returns the uid of the device that made the request, or else of the user.
func (c call) creator() string { return cmp.Or(c.param("creatorUid"), c.s.Self().UID) }

func checkName(what, s string) error {
	if s == "" || len(s) > MaxName || !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) {
		return refuse(http.StatusBadRequest, "%s is one line of 1 to %d bytes", what, MaxName)
	}
	return nil
}

// body decodes the request's JSON body.
func (c call) body(into any) error { return marti.ReadJSON(c.r.Body, into) }

// send writes the response. It ignores write errors, which mean that the client has gone.
func (c call) send(status int, contentType string, body []byte) error {
	c.w.Header().Set("Content-Type", contentType)
	c.w.WriteHeader(status)
	_, _ = c.w.Write(body)
	return nil
}

func (c call) json(status int, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("mission: encode answer: %w", err)
	}
	return c.send(status, "application/json", b)
}

// answer writes data in the JSON envelope of the Marti API.
func (c call) answer(status int, kind string, data any) error {
	return c.json(status, marti.Envelope(c.node, kind, data))
}

func (c call) ok(kind string, data any) error { return c.answer(http.StatusOK, kind, data) }

// A Span is the time range that a request asks about. A zero time means no limit.
type Span struct{ Start, End time.Time }

// SpanOf parses the query parameters "secago" (the last so many seconds), "start" and "end". A
// positive secago overrides start.
func SpanOf(secago, start, end string, now time.Time) (s Span, err error) {
	var errs [3]error
	if start != "" {
		s.Start, errs[0] = time.Parse(time.RFC3339, start)
	}
	if end != "" {
		s.End, errs[1] = time.Parse(time.RFC3339, end)
	}
	if secago != "" {
		var n int64
		n, errs[2] = strconv.ParseInt(secago, 10, 64)
		if n > 0 && n < 1<<32 {
			s.Start = now.Add(-time.Duration(n) * time.Second)
		}
	}
	if errors.Join(errs[:]...) != nil {
		return s, refuse(http.StatusBadRequest, "secago is a number of seconds; start and end are times such as 2026-03-01T12:00:00.000Z")
	}
	return s, nil
}

// Has reports whether a time lies in the span.
func (s Span) Has(t time.Time) bool { return !t.Before(s.Start) && (s.End.IsZero() || !t.After(s.End)) }

// sees reports whether an item was changed within the span, or arrived at this node within it.
// Arrival counts because a partition can delay a change: a client that asks for the changes
// since its last request must also get older changes that arrived after that request.
func (s Span) sees(it Item) bool { return s.Has(it.Changed) || !it.Came.IsZero() && s.Has(it.Came) }

func (c call) span() (Span, error) {
	return SpanOf(c.param("secago"), c.param("start"), c.param("end"), c.s.Now())
}

// list responds with the missions of the requested tool ("public" by default). It omits
// password-protected missions unless the request asks for them.
func (c call) list() error {
	if err := marti.Check("GET "+Prefix, c.query); err != nil {
		return err
	}
	return c.listWhere(func(m mission) (bool, error) {
		return m.tool() == cmp.Or(c.param("tool"), "public") &&
			(m.Password == nil || c.query.Bool("passwordProtected", false)) &&
			(m.defaultRole() == writer || c.query.Bool("defaultRole", true)), nil
	})
}

// listWhere responds with some missions. If the user has no access to one, it is omitted if it is
// invite-only, and otherwise listed without its contents.
func (c call) listWhere(keep func(mission) (bool, error)) error {
	all, err := c.s.missions(c.ctx)
	if err != nil {
		return err
	}
	out := []object{}
	for _, c.mission = range all {
		if c.userRole, err = c.role(c.ctx, ""); err != nil {
			return err
		}
		wanted, err := keep(c.mission)
		if err != nil {
			return err
		}
		if !wanted || c.userRole == outsider && c.InviteOnly {
			continue
		}
		v, err := c.view()
		if err != nil {
			return err
		}
		out = append(out, v)
	}
	return c.ok("Mission", out)
}

// view returns the mission in the JSON form that clients expect.
func (c call) view() (object, error) {
	v := object{
		"name": c.Name, "guid": c.guid(), "creatorUid": c.Creator, "createTime": marti.Time(c.Created), "inviteOnly": c.InviteOnly, "expiration": cmp.Or(c.Ends, -1),
		"passwordProtected": c.Password != nil, "defaultRole": c.defaultRole().view(), "ownerRole": owner.view(),
	}
	for _, name := range texts {
		v[name] = c.Texts[name]
	}
	v["tool"] = c.tool()
	for _, name := range []string{"externalData", "feeds", "mapLayers", "groups", "keywords", "uids", "contents"} {
		v[name] = []any{}
	}
	group, err := c.group(c.ctx)
	if group != "" {
		v["groups"] = []string{group}
	}
	if err != nil || c.userRole == outsider {
		return v, err
	}
	err = c.addContents(v)
	if err == nil && c.query.Bool("changes", false) {
		v["missionChanges"], err = c.changes()
	}
	if err == nil && c.query.Bool("logs", false) {
		v["logs"], err = c.entries()
	}
	return v, err
}

// show responds with the mission and the user's access token for it.
func (c call) show(status int) error {
	v, err := c.view()
	if err != nil {
		return err
	}
	v["token"] = c.token()
	return c.answer(status, "Mission", []object{v})
}

func (c call) get() error { return c.show(http.StatusOK) }

// respondAfter returns err if a change failed, and otherwise responds with the changed mission.
func (c call) respondAfter(err error) error {
	if err != nil {
		return err
	}
	return c.get()
}

func (c call) remove() error {
	v, err := c.view()
	if err == nil && c.query.Bool("deepDelete", false) {
		err = c.checkNoCopies()
	}
	if err == nil {
		err = c.end(c.ctx, c.creator())
	}
	if err != nil {
		return err
	}
	return c.ok("Mission", []object{v})
}

// checkNoCopies refuses deepDelete, which asks to delete a mission's contents everywhere, if some
// of them would remain on the map or in another list.
func (c call) checkNoCopies() error {
	t, err := c.tree(c.ctx)
	if err != nil {
		return err
	}
	spaces := []string{pack.Space, roomsDrawer}
	err = c.s.eachAccessible(c.ctx, func(m mission, _ role) error {
		if m.guid() != c.guid() {
			spaces = append(spaces, m.space(marks), m.drawer().space)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, space := range spaces {
		items, err := c.s.Items(c.ctx, space)
		if err != nil || slices.ContainsFunc(items, func(it Item) bool { return !it.gone() && t.index(it.Key) >= 0 }) {
			return cmp.Or(err, refuse(http.StatusConflict, "some of its contents are also shared elsewhere: delete them there, or leave out deepDelete"))
		}
	}
	return nil
}
