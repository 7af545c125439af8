package atak

import (
	"os"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
)

// Alice's client is refused what her group may not send, and is told why. Bob's gets
// nothing of what his group may not get.
func TestF01L02SwitchesHoldForTAKClients(t *testing.T) {
	t.Parallel()
	s := newSquad(t, nil, "--newest")
	push := func(args ...string) {
		_, err := s.a.CLI(s.ctx, scenario.AdminPassword+"\n", append([]string{"config", "push", "convoy", "--admin-password-file", "-"}, args...)...)
		s.must(err)
	}
	xml, err := os.ReadFile("../../atak/object/testdata/marker.xml")
	s.must(err)
	file, hash := packageFile(t)
	share := func() (marker string) {
		e, err := cot.ParseXML(xml)
		s.must(err)
		e.UID, e.Time = takclient.NewID(), time.Now()
		e.Start, e.Stale = e.Time, e.Time.Add(time.Hour)
		s.alice.do(map[string]any{"do": "xml", "text": string(e.XML())})
		s.alice.do(map[string]any{"do": "share", "file": file, "uid": "ANDROID-aa", "callsign": "RAVEN", "to": "bob"})
		return e.UID
	}
	_, err = s.b.CLI(s.ctx, scenario.UserPassword+"\n", "login", "bob", "--password-file", "-")
	s.must(err)
	push("--member", "alice", "--map", "off", "--max-file", "100B")
	s.atBob("the map is off", "config", "list")
	refused := share()
	s.alice.wait("why not the marker", event("b-t-f", "forbids map objects"))
	s.alice.wait("why not the package", event("b-t-f", "forbids files of more than 100B"))

	push("--member", "bob")
	s.atBob(`"sequence":2`, "--json", "config", "list")
	withheld := share()
	s.bob.wait("that it is withheld", event("b-t-f", "a file was withheld"))
	_, err = s.carol.Wait(s.ctx, "the marker", func(e takclient.Received) bool { return e.UID == withheld })
	s.must(err)
	if n := s.bob.count(event("b-f-t-r", hash)) + s.bob.count(func(l line) bool { return l.UID == refused || l.UID == withheld }); n > 0 {
		t.Errorf("bob's client has got %d things", n)
	}
	if n := len(s.carol.All(func(e takclient.Received) bool { return e.UID == refused })); n > 0 {
		t.Error("what was refused has reached a client of the same node")
	}
	push("--map", "on", "--max-file", "off")
	s.bob.wait("the package", event("b-f-t-r", hash))
	s.bob.wait("the marker", func(l line) bool { return l.UID == withheld })
}
