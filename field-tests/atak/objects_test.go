package atak

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/scenario"
)

// say sends one of the events that the vectors have, as the library reads and writes it.
func (c *client) say(name string, replace ...string) {
	c.t.Helper()
	b, err := os.ReadFile(filepath.Join("..", "..", "atak", "object", "testdata", name+".xml"))
	if err != nil {
		c.t.Fatal(err)
	}
	c.do(map[string]any{"do": "xml", "text": strings.NewReplacer(replace...).Replace(string(b))})
}

// A mapObject is what the page gets.
type mapObject struct {
	ID, Kind, Label string
	Points          [][]float64
}

func (s *station) objects(t *testing.T, ctx context.Context) []mapObject {
	t.Helper()
	var out struct{ Objects []mapObject }
	if err := s.API.Do(ctx, "GET", "/v1/objects", nil, &out); err != nil {
		t.Fatal(err)
	}
	return out.Objects
}

// A network without any set-up: a library client at each node, one in XML and one in
// protobuf. What they say to all while the mesh is cut arrives whole and once, also for a
// client that comes later, the page and the command.
func TestObjectsAlertsAndChatToAllAcrossACut(t *testing.T) {
	library(t)
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	a, b := pair(t, ctx)
	certA, keyA := a.enrol(t, ctx)
	certB, keyB := b.enrol(t, ctx)
	alice, bob := a.client(t, ctx, certA, keyA), b.client(t, ctx, certB, keyB, "--v1")
	bob.wait("version 1", event("negotiated"))
	alice.wait("bob as a contact without a position", event("a-f-G-U-C", `"bob"`, "stcp"))
	const phone = "ANDROID-0a1b2c3d4e5f6071"
	err := scenario.Poll(ctx, "alice's position", func() (bool, error) { // until keys have crossed it goes to nobody
		now := time.Now().UTC()
		alice.do(map[string]any{"do": "xml", "text": fmt.Sprintf(`<event version="2.0" uid="%s" type="a-f-G-E-V" how="m-g" time="%[2]s" start="%[2]s" stale="%s">`+
			`<point lat="1.5" lon="2.5" hae="0" ce="5" le="5"/><detail><contact callsign="RAVEN" endpoint="*:-1:stcp"/><__group name="Red" role="Medic"/><status battery="81"/></detail></event>`,
			phone, now.Format(time.RFC3339), now.Add(time.Hour).Format(time.RFC3339))})
		return bob.count(event("a-f-G-E-V", "Red", "Medic", "81")) > 0, nil
	})
	if err != nil {
		t.Fatalf("%v\n%s\n%s", err, a.Tail(), b.Tail())
	}

	cut(t, ctx, a, b, true)
	bob.say("marker")
	bob.say("area")
	alice.say("route")
	alice.say("nineline")
	alice.do(map[string]any{"do": "group", "from": who(phone, "RAVEN"), "uid": "All Chat Rooms", "title": "All Chat Rooms", "parent": "RootContactGroup", "id": "m1", "text": "radio check"})
	alice.say("alert")
	alice.wait("word that nobody has the alert", event("b-t-f", "NOBODY HAS IT YET"))
	if n := bob.count(event("b-m-r")) + bob.count(event("b-a-o-tbl")) + alice.count(event("a-h-G")); n > 0 {
		t.Fatalf("%d things crossed a cut mesh", n)
	}
	cut(t, ctx, a, b, false)

	bob.wait("the alert", event("b-a-o-tbl", "911 Alert"))
	alice.wait("its confirmation", event("b-t-f", "Your alert has reached 1 of 1: bob"))
	route := bob.wait("the route", event("b-m-r", "59.92250117,10.75810923", "Ascending Check Points"))
	bob.wait("the 9-line", event("b-r-f-h-c", "splint"))
	bob.wait("the chat to all", event("b-t-f", "radio check", "All Chat Rooms"))
	alice.wait("its tick", event("b-t-f-d", "m1"))
	marker := alice.wait("the marker", event("a-h-G", "two, dug in", "COT_MAPPING_2525B"))
	alice.wait("the drawing", event("u-d-f", "AO North"))

	later := b.client(t, ctx, certB, keyB)
	later.wait("the alert, at a later client", event("b-a-o-tbl"))
	later.wait("the route, at a later client", event("b-m-r"))
	alice.say("alert", "b-a-o-tbl", "b-a-o-can", `type="911 Alert"`, `cancel="true"`)
	bob.wait("the cancellation", event("b-a-o-can", phone))
	if n := bob.count(event("b-m-r")) + alice.count(event("b-m-r")) + bob.count(event("b-t-f", "radio check")); n != 2 {
		t.Errorf("the route and the chat came %d times", n)
	}

	if _, err := b.CLI(ctx, scenario.UserPassword+"\n", "login", "bob", "--password-file", "-"); err != nil {
		t.Fatal(err)
	}
	if _, err := b.API.Login(ctx, "bob", scenario.UserPassword); err != nil {
		t.Fatal(err)
	}
	if got := b.objects(t, ctx); len(got) != 4 || !slices.ContainsFunc(got, func(o mapObject) bool { return o.Kind == "route" && len(o.Points) == 5 }) {
		t.Errorf("the page has %+v", got)
	}
	var places json.RawMessage
	if err := b.API.Do(ctx, "GET", "/v1/locations", nil, &places); err != nil || !strings.Contains(string(places), `"team":"Red","role":"Medic","type":"a-f-G-E-V","battery":81`) {
		t.Errorf("%v: %s", err, places)
	}
	for _, args := range [][]string{{"put", marker.UID, "61.25,11", "--label", "moved"}, {"delete", route.UID}, {"put", "c1", "1,2", "--kind", "circle", "--radius", "50"}} {
		if out, err := b.CLI(ctx, "", append([]string{"object"}, args...)...); err != nil {
			t.Fatal(err, out)
		}
	}
	if out, err := b.CLI(ctx, "", "object", "list"); err != nil || !strings.Contains(out, "61.25000,11.00000") || strings.Contains(out, route.UID) {
		t.Errorf("%v: %s", err, out)
	}
	alice.wait("the marker, moved and else unharmed", event("a-h-G", "moved", "61.25", "COT_MAPPING_2525B"))
	alice.wait("the deletion", event("t-x-d-d", route.UID))
	alice.wait("the circle", event("u-d-c-c", "ellipse"))

	if out, err := a.CLI(ctx, scenario.AdminPassword+"\n", "config", "push", "guests", "--member", "bob", "--atak", "off", "--admin-password-file", "-"); err != nil {
		t.Fatal(err, out)
	}
	ended := func(l line) bool { return l.Event == "end" || l.Event == "error" }
	bob.wait("the end of a client that the policy forbids", ended)
	again := a.client(t, ctx, certA, keyA)
	again.wait("alice's own 9-line", event("b-r-f-h-c"))
	again.wait("an answer to its ping", event("ping"))
	if n := again.count(event("u-d-c-c")); n > 0 {
		t.Error("a client is given the objects of somebody who may have no part in TAK")
	}
	refused := b.client(t, ctx, certB, keyB, "--v1")
	refused.wait("the reason", event("b-t-f", "forbids TAK clients"))
	if refused.wait("the refusal of a new client", ended); refused.count(event("b-r-f-h-c")) > 0 {
		t.Error("it was given objects")
	}
}
