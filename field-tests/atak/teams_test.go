package atak

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
)

// Bob's client is the newest node-cot. He and alice are Red and have no room; both write to
// the team while the nodes are cut.
func TestTeamsAndKeptTracksWithTheNewestLibrary(t *testing.T) {
	t.Parallel()
	s := newSquad(t, nil, "--newest")
	at := func(c *client, who map[string]string, team string, lat float64) {
		c.do(map[string]any{"do": "position", "uid": who["uid"], "callsign": who["callsign"], "lat": lat, "lon": 10.5, "team": team})
	}
	toRed := func(c *client, from map[string]string, id, text, to string) {
		c.do(map[string]any{"do": "group", "from": from, "uid": "Red", "title": "Red", "parent": "TeamGroups", "id": id, "text": text, "to": []string{to}})
	}
	inRed := func(c *client, text string) line {
		l := c.wait(text, event("b-t-f", text))
		if chat := chatOf(l); chat["id"] != "Red" || chat["parent"] != "TeamGroups" || c.count(event("b-t-f", text)) != 1 {
			t.Errorf("%q came as %v", text, chat)
		}
		return l
	}
	at(s.alice, raven, "Red", 59.25)
	at(s.bob, bobsPhone, "Red", 58.25)
	s.alice.wait("bob in red", event("a-f-G-U-C", "58.25", `"Red"`))
	s.bob.wait("alice in red", event("a-f-G-U-C", "59.25", `"Red"`, "RAVEN"))

	cut(t, s.ctx, s.a, s.b, true)
	toRed(s.alice, raven, "r1", "red from alice", "bob")
	toRed(s.bob, bobsPhone, "r2", "red from bob", "RAVEN")
	for _, c := range []*client{s.alice, s.bob} {
		inRed(c, "In “Red (TAK team)”: alice, bob.")
	}
	cut(t, s.ctx, s.a, s.b, false)
	inRed(s.alice, "red from bob")
	s.bob.do(map[string]any{"do": "read", "id": chatOf(inRed(s.bob, "red from alice"))["messageId"]})
	s.alice.wait("the second tick", tick("b-t-f-r", "r1"))
	s.bob.wait("the tick", tick("b-t-f-d", "r2"))

	at(s.bob, bobsPhone, "Blue", 57.25)
	s.alice.wait("bob in blue", event("a-f-G-U-C", "57.25", `"Blue"`))
	s.must(s.carol.Send(takclient.Event("ANDROID-cc", "a-f-G-U-C", "m-g", time.Minute, cot.E("contact", "callsign", "carol"), cot.E("__group", "name", "Red"))))
	s.alice.wait("carol in red", event("a-f-G-U-C", `"carol"`, `"Red"`))
	toRed(s.alice, raven, "r3", "red without bob", "carol")
	s.carolGets("red without bob")
	s.alice.wait("the tick", tick("b-t-f-d", "r3"))
	s.alice.do(map[string]any{"do": "chat", "from": raven, "to": s.contact["bob"], "text": "after that"})
	s.bob.wait("a later chat", event("b-t-f", "after that"))
	if n := s.bob.count(event("b-t-f", "red without bob")) + len(s.carol.All(takclient.Text("red from alice"))); n > 0 {
		t.Errorf("%d chats have reached who was not in the team", n)
	}

	s.objectsAndPackages()

	// A policy keeps alice's track at bob's node after she has taken her positions back.
	_, err := s.a.CLI(s.ctx, scenario.AdminPassword+"\n", "config", "push", "default", "--keep-tracks", "7d", "--admin-password-file", "-")
	s.must(err)
	for at, user := range map[*station]string{s.a: "alice", s.b: "bob"} {
		_, err = at.CLI(s.ctx, scenario.UserPassword+"\n", "login", user, "--password-file", "-")
		s.must(err)
	}
	s.atBob("tracks are kept for 7d in group default", "config", "list")
	at(s.alice, raven, "Red", 56.25)
	s.atBob("10.5,56.25", "location", "export", "--since", "1h")
	var sent struct{ ID string }
	s.must(s.a.API.Do(s.ctx, "POST", "/v1/locations", map[string]any{"to": "bob", "lat": 55.25, "lon": 10.5, "live": true}, &sent))
	s.atBob("55.25", "location", "export", "--format", "geojson")
	_, err = s.a.CLI(s.ctx, "", "recall", sent.ID)
	s.must(err)
	s.atBob("the sender recalled it", "--json", "inbox", "list", "alice")
	s.atBob("[10.5,56.25]", "location", "export", "--format", "geojson", "--since", "1h")
	var shared struct{ Objects []struct{ In string } } // all are for everybody
	s.must(s.a.API.Do(s.ctx, "GET", "/v1/objects", nil, &shared))
	s.must(s.a.API.Do(s.ctx, "POST", "/v1/locations", map[string]any{"in": shared.Objects[0].In, "lat": 54.25, "lon": 10.5, "live": true}, nil))
	s.bob.wait("a position as it goes to more than 64", event("a-f-G-U-C", "54.25"))
	if n := s.bob.count(event("failed")); n > 0 {
		t.Errorf("the library has failed: %+v", s.bob.wait("that", event("failed")))
	}
}

// atBob repeats a command until it prints something.
func (s *squad) atBob(want string, args ...string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	var last string
	err := scenario.Poll(ctx, want, func() (bool, error) {
		out, err := s.b.CLI(s.ctx, "", args...)
		last = out
		return strings.Contains(out, want), err
	})
	if err != nil {
		s.must(fmt.Errorf("%w; it prints %s", err, last))
	}
}

// objectsAndPackages has each cross in both directions.
func (s *squad) objectsAndPackages() {
	for kind, name := range map[string]string{"a-h-G": "marker", "b-m-r": "route"} {
		xml, err := os.ReadFile("../../atak/object/testdata/" + name + ".xml")
		s.must(err)
		for from, to := range map[*client]*client{s.alice: s.bob, s.bob: s.alice} {
			e, err := cot.ParseXML(xml)
			s.must(err)
			e.UID, e.Type, e.Time = takclient.NewID(), kind, time.Now()
			e.Start, e.Stale = e.Time, e.Time.Add(time.Hour)
			from.do(map[string]any{"do": "xml", "text": string(e.XML())})
			to.wait("a "+name, event(kind, e.UID, e.Callsign()))
		}
	}
	file, hash := packageFile(s.t)
	s.bob.do(map[string]any{"do": "share", "file": file, "uid": "ANDROID-bb", "callsign": "bob", "to": "alice"})
	s.alice.wait("the offer", event("b-f-t-r", hash))
	s.alice.do(map[string]any{"do": "share", "file": file, "uid": "ANDROID-aa", "callsign": "RAVEN", "to": "bob"})
	s.bob.wait("the offer", event("b-f-t-r", hash))
}
