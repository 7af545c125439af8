package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"outrider/field-tests/wait"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// phone is a client on another machine, with a cookie or without.
func (b *botNode) phone(cookie string) *apiClient {
	return &apiClient{b.server.Handler(), httpd.Anonymous, http.Header{"Content-Type": {"application/json"}, "X-Outrider": {"1"}, "Origin": {"https://localhost"}, "Cookie": {cookie}}}
}

func (b *botNode) rememberedCookie() string { return b.remembered(false) }

func (b *botNode) remembered(phone bool) string {
	c := b.phone("").must(b.t, "POST /v1/session", wire.Login{User: "Echo", Password: alicePassword}, nil).Result().Cookies()[0]
	cookie := c.Name + "=" + c.Value
	b.phone(cookie).must(b.t, "POST /v1/session/remember", wire.Remember{Password: alicePassword, Phone: phone}, nil)
	return cookie
}

func (b *botNode) connect(app wire.NewApp) (out wire.APIToken) {
	c := b.owner()
	app.Password = alicePassword
	c.must(b.t, "POST /v1/apps", app, &out)
	c.must(b.t, "DELETE /v1/session", nil, nil)
	return out
}

func (b *botNode) tell(precedence string) {
	b.must(b.ask("POST", "/v1/messages", map[string]string{"to": "Echo", "text": "take cover", "precedence": precedence}, nil))
}

func TestWhatEndsARememberedBrowser(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	kept, plain, out, locked := b.rememberedCookie(), b.rememberedCookie(), b.rememberedCookie(), b.rememberedCookie()
	b.phone(plain).must(t, "DELETE /v1/session/remember", nil, nil)
	b.phone(plain).wants(t, "bad_password", "POST /v1/session/remember", wire.Password{Password: bobPassword})
	b.phone(out).must(t, "DELETE /v1/session", nil, nil)
	b.phone(locked).must(t, "POST /v1/session/lock", nil, nil)
	b.restart()
	for cookie, code := range map[string]string{kept: "", plain: "no_session", out: "no_session", locked: "page_locked", "outrider_session=" + b.issued.Token: "no_session"} {
		b.phone(cookie).wants(t, code, "GET /v1/conversations", nil)
	}
	listed := b.awaitCredentials(b.bot, "session api_token browser device")
	b.owner().must(t, "DELETE /v1/credentials/"+listed[2].ID, nil, nil)
	b.phone(kept).wants(t, "no_session", "GET /v1/session", nil)

	for _, end := range []func(){ // while the phone has not returned yet
		func() { b.must(b.ask("POST", "/v1/lock/all", nil, nil)) },
		func() { b.owner().must(t, "DELETE /v1/credentials", nil, nil) },
		func() {
			c := b.owner()
			c.must(t, "POST /v1/password", wire.NewPassword{Old: alicePassword, Password: bobPassword}, nil)
			c.must(t, "POST /v1/password", wire.NewPassword{Old: bobPassword, Password: alicePassword}, nil)
		},
		func() {
			cookie := b.rememberedCookie()
			b.setOptions(map[string]string{"remember-browsers": "off"})
			b.phone(cookie).wants(t, "policy", "POST /v1/session/remember", wire.Password{Password: alicePassword})
		},
	} {
		cookie := b.rememberedCookie()
		b.restart()
		end()
		b.phone(cookie).wants(t, "no_session", "GET /v1/session", nil)
	}
}

func TestLockedWatchReachesNoContent(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	cookie := b.rememberedCookie()
	b.phone(cookie).must(t, "PUT /v1/watch", nil, nil)
	b.phone(cookie).must(t, "POST /v1/session/lock", nil, nil)
	b.restart()
	b.tell("flash")
	c := b.phone(cookie)
	wait.Until(t, "the alert", func() bool {
		var w wire.Watch
		c.must(t, "PUT /v1/watch", nil, &w)
		return w.Locked && len(w.Alerts) == 1 && w.Alerts[0].Kind == "FLASH"
	})
	if open := b.routesOpenTo(c, "DELETE /v1/watch"); !slices.Equal(open, []string{"GET /v1/rooms/{in}/net", "GET /v1/watch", "PUT /v1/locations/live/position", "PUT /v1/watch", "PUT /v1/watch/emergency/{id}"}) {
		t.Errorf("a locked page reaches %q", open)
	}
	b.setOptions(map[string]string{"watch": "off"})
	wait.Until(t, "the watch to end", func() bool { return errorCode(c.call("PUT /v1/watch", nil)) == "page_locked" })
}

// routesOpenTo tries all routes that need a session, but the one that would end it.
func (b *botNode) routesOpenTo(c *apiClient, but string) (open []string) {
	for _, route := range b.server.Routes() {
		if route.Audience.Has(httpd.Anonymous) || route.Pattern == but {
			continue
		}
		if w := c.call(route.Pattern, nil); w.Code != http.StatusUnauthorized && errorCode(w) != "operator_only" {
			open = append(open, route.Pattern)
		}
	}
	slices.Sort(open)
	return open
}

func TestALockedPhoneReachesNeitherContentNorSpeech(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	cookie, signedOut := b.remembered(true), b.remembered(true)
	b.phone(cookie).must(t, "POST /v1/session/lock", nil, nil)
	b.phone(signedOut).must(t, "POST /v1/session/lock", nil, nil)
	b.owner().must(t, "DELETE /v1/session", nil, nil) // a logout at a desk ends other locked pages
	b.restart()
	b.tell("flash")
	c := b.phone(cookie)
	wait.Until(t, "the alert", func() bool {
		var w wire.Watch
		c.must(t, "GET /v1/watch", nil, &w)
		return w.Locked && len(w.Alerts) == 1 && w.Alerts[0].Kind == "FLASH"
	})
	if open := b.routesOpenTo(c, "DELETE /v1/session"); !slices.Equal(open, []string{"GET /v1/watch", "PUT /v1/locations/live/position", "PUT /v1/watch/emergency/{id}"}) {
		t.Errorf("a locked phone reaches %q", open)
	}
	b.setOptions(map[string]string{"watch": "off"})
	wait.Until(t, "the alerts to end", func() bool { return errorCode(c.call("GET /v1/watch", nil)) == "page_locked" })
	c.must(t, "DELETE /v1/session", nil, nil)
	c.wants(t, "no_session", "GET /v1/session", nil)

	b.phone(signedOut).wants(t, "page_locked", "GET /v1/session", nil)
	b.owner().must(t, "DELETE /v1/credentials", nil, nil)
	b.phone(signedOut).wants(t, "no_session", "GET /v1/session", nil) // which erases the phone's store
}

// objects returns the map of a client by id.
func (c *apiClient) objects(t *testing.T) map[string]wire.Object {
	t.Helper()
	var list wire.Objects
	c.must(t, "GET /v1/objects", nil, &list)
	byID := map[string]wire.Object{}
	for _, o := range list.Objects {
		byID[o.ID] = o
	}
	return byID
}

func TestLockedWatchOnlyRaisesAnEmergency(t *testing.T) {
	t.Parallel()
	const raise = "PUT /v1/watch/emergency/"
	b := newBotNode(t)
	owner, c, offWatch := b.owner(), b.phone(b.rememberedCookie()), b.phone(b.rememberedCookie())
	id, marker, unused := strings.Repeat("a", 32), strings.Repeat("b", 32), strings.Repeat("c", 32)
	owner.must(t, "PUT /v1/objects/"+marker, wire.Object{Kind: "marker", Points: [][]float64{{1, 2}}}, nil)
	c.must(t, "PUT /v1/watch", nil, nil)
	c.must(t, "POST /v1/session/lock", nil, nil)
	offWatch.must(t, "POST /v1/session/lock", nil, nil)

	fix := wire.At(time.Now().Add(-time.Hour).Truncate(time.Second))
	for i, id := range []string{id, id, marker} {
		if w := c.call(raise+id, wire.NewEmergency{Lat: float64(46 + i), Lon: 7, FixTime: fix}); w.Code != http.StatusNoContent || w.Body.Len() > 0 {
			t.Fatalf("%d %s", w.Code, w.Body)
		}
	}
	offWatch.wants(t, "page_locked", raise+unused, wire.NewEmergency{})
	c.wants(t, "bad_request", raise+"retreat", wire.NewEmergency{})
	c.wants(t, "bad_request", raise+unused, map[string]string{"label": "retreat"})
	if w := c.call(raise+unused, wire.NewEmergency{Lat: 91}); w.Code != http.StatusBadRequest {
		t.Errorf("latitude 91: %d", w.Code)
	}
	all := owner.objects(t)
	if o := all[id]; len(all) != 2 || all[marker].Kind != "marker" || o.Label != "SOS Echo" || !o.Everybody || o.Points[0][0] != 46 || !o.FixTime.Equal(fix.Time) {
		t.Errorf("%+v", all)
	}

	owner.must(t, "DELETE /v1/objects/"+id, nil, nil)
	if c.must(t, raise+id, wire.NewEmergency{}, nil); owner.objects(t)[id].Kind != "emergency" {
		t.Error("one that was ended elsewhere cannot be raised again")
	}
	b.setOptions(map[string]string{"location": "off"})
	c.wants(t, "policy", raise+unused, wire.NewEmergency{})
}

func TestTrackerAppsMoveAnEmergency(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	own, traccar := b.connect(wire.NewApp{App: "owntracks"}), b.connect(wire.NewApp{App: "traccar"})
	c, at := b.owner(), time.Now().Add(-time.Hour)
	for id, fix := range map[string]time.Time{"older": at.Add(-time.Minute), "newer": at.Add(time.Minute), "by-hand": {}} {
		c.must(t, "PUT /v1/objects/"+id, wire.Object{Kind: "emergency", Points: [][]float64{{45, 7}}, FixTime: wire.Time{Time: fix}}, nil)
	}
	check := func(want map[string]float64) {
		t.Helper()
		all := c.objects(t)
		for id, lat := range want {
			if o := all[id]; o.Points[0][0] != lat || lat != 45 && o.FixTime.Unix() != at.Unix() {
				t.Errorf("want latitude %v: %+v", lat, o)
			}
		}
	}
	b.phone("").must(t, "POST /v1/owntracks/"+own.Token, map[string]any{"_type": "location", "lat": 46, "lon": 7, "tst": at.Unix()}, nil)
	check(map[string]float64{"older": 46, "newer": 45, "by-hand": 45})
	at = at.Add(2 * time.Minute)
	b.phone("").must(t, fmt.Sprintf("POST /v1/traccar/%s?lat=47&lon=7&timestamp=%d", traccar.Token, at.Unix()), nil, nil)
	check(map[string]float64{"older": 47, "newer": 47, "by-hand": 45})
}

func TestNtfyAlertsHaveNoContent(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	app := b.connect(wire.NewApp{App: "ntfy"})
	b.restart()
	b.tell("flash") // while Echo's keys are locked
	server := httptest.NewServer(b.server.Handler())
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	r, _ := http.NewRequestWithContext(ctx, "GET", server.URL+"/v1/ntfy/revoked,"+app.Token+"/json?since=all", nil)
	stream, err := server.Client().Do(r)
	b.must(err)
	defer stream.Body.Close()
	socket, _, err := websocket.Dial(ctx, server.URL+"/v1/ntfy/"+app.Token+"/ws", nil)
	b.must(err)
	defer socket.CloseNow()
	readers := []*json.Decoder{json.NewDecoder(stream.Body), json.NewDecoder(websocket.NetConn(ctx, socket, websocket.MessageText))}
	next := func(text string, priority int) (id any) {
		t.Helper()
		for _, reader := range readers {
			var e map[string]any
			for e["event"] != "message" {
				b.must(reader.Decode(&e))
			}
			id = e["id"]
			want := map[string]any{"id": id, "time": e["time"], "event": "message", "topic": app.Token, "title": "Outrider", "message": text, "priority": priority, "click": server.URL + "/"}
			if fmt.Sprint(e) != fmt.Sprint(want) {
				t.Fatalf("got %v, want %v", e, want)
			}
		}
		return id
	}
	first := next("FLASH waiting", 5)
	b.tell("routine")
	next("New message", 3)
	if poll := fmt.Sprintf("GET /v1/ntfy/%s/json?poll=1&since=%s", app.Token, first); !b.phone("").sees(t, poll, "New message") || b.phone("").sees(t, poll, "FLASH waiting") {
		t.Error("a poll does not continue after its id")
	}
	var order wire.Message
	b.must(b.ask("POST", "/v1/messages", map[string]any{"to": "Echo", "text": "move", "precedence": "flash"}, &order))
	next("FLASH waiting", 5)
	b.must(b.ask("POST", "/v1/messages/"+order.ID+"/edit", map[string]any{"text": "stay"}, nil))
	next("FLASH waiting", 5)
	b.must(b.ask("POST", "/v1/messages/"+order.ID+"/recall", nil, nil))
	next("FLASH waiting", 5)
	b.must(b.ask("PUT", "/v1/objects/sos", map[string]any{"kind": "emergency", "label": "Man down", "points": [][]float64{{46, 7}}}, nil))
	next("EMERGENCY", 5)
	b.owner().must(t, "POST /v1/lock", nil, nil)
	next("Alerts have stopped. Log in again.", 4)
	b.must(b.ask("DELETE", "/v1/accounts/Echo/credentials/"+app.ID, nil, nil))
	next("This subscription gets no more alerts.", 4)
	_, err = io.ReadAll(stream.Body) // returns only when the node ends the stream
	b.must(err)
}

func TestTrackerAppsKeepTheTimeOfTheFix(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	own, traccar := b.connect(wire.NewApp{App: "owntracks"}), b.connect(wire.NewApp{App: "traccar", In: "dm:" + b.alice.String()})
	b.restart()
	at := time.Now().Add(-20 * time.Minute).Unix()
	arrives := func(lat float64, in string) {
		wait.Until(t, "the position", func() bool {
			var got wire.Messages
			c := logInAs(t, b.server, persona{kind: httpd.Operator})
			c.header.Set("Authorization", "Bearer "+b.token)
			c.header.Set(wire.RoomsHeader, "1")
			c.must(t, "GET /v1/locations", nil, &got)
			return slices.ContainsFunc(got.Messages, func(m wire.Message) bool {
				return m.Location.Lat == lat && strings.HasPrefix(m.In, in) && m.Location.Time.Unix() == at && m.Location.StaleAt.Before(m.Sent.Time)
			})
		})
	}
	b.phone("").must(t, "POST /v1/owntracks/"+own.Token, map[string]any{"_type": "location", "lat": 46, "lon": 7, "tst": at, "alt": 29999, "cog": 359.999, "vel": 2150, "acc": 1e9}, nil)
	arrives(46, "room:")
	b.phone("").must(t, fmt.Sprintf("POST /v1/traccar/%s?id=1&lat=47&lon=7&timestamp=%d", traccar.Token, at+1), nil, nil)
	at++
	arrives(47, "dm:")
}

func TestPhoneAppTokensAreNarrowAndRevocable(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	ntfy, own, c := b.connect(wire.NewApp{App: "ntfy"}).Token, b.connect(wire.NewApp{App: "owntracks"}).Token, b.phone("")
	report := "POST /v1/owntracks/" + own
	b.awaitCredentials(b.bot, "api_token phone_app phone_app device")
	b.owner().wants(t, "bad_password", "POST /v1/apps", wire.NewApp{App: "ntfy", Password: bobPassword})
	b.owner().wants(t, "bad_request", "POST /v1/apps", wire.NewApp{App: "read", Password: alicePassword})
	c.wants(t, "", "GET /v1/ntfy/"+ntfy+"/auth", nil)
	c.wants(t, "out_of_scope", "GET /v1/ntfy/"+own+"/auth", nil)
	c.wants(t, "out_of_scope", "POST /v1/owntracks/"+ntfy, nil)
	c.wants(t, "bad_token", "POST /v1/owntracks/"+b.issued.Token, nil)
	c.wants(t, "too_large", report, strings.Repeat("a", 1<<17))
	b.bearer(ntfy).wants(t, "no_session", "GET /v1/session", nil)
	b.phone("outrider_session="+ntfy).wants(t, "no_session", "GET /v1/session", nil)
	w := httptest.NewRecorder()
	if c.handler.ServeHTTP(w, httptest.NewRequest("POST", "http://localhost/v1/owntracks/"+own, nil)); errorCode(w) != "tls_required" {
		t.Errorf("over plain HTTP: %s", w.Body)
	}
	for _, option := range []string{"location", "phone-apps"} {
		b.setOptions(map[string]string{option: "off"})
		c.wants(t, "policy", report, nil)
		b.owner().wants(t, "policy", "POST /v1/apps", wire.NewApp{App: "traccar", Password: alicePassword})
		b.setOptions(map[string]string{option: "on"})
		c.wants(t, "", report, nil)
	}
	b.must(b.suspension("suspend", "Echo"))
	c.wants(t, "suspended", report, nil)
	b.must(b.ask("DELETE", "/v1/accounts/Echo/credentials", nil, nil))
	c.wants(t, "bad_token", report, nil)
}
