package compliance

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// Bravo logs and reports all that it can. The other nodes have the defaults.
func TestA19A21UsageAndEventLog(t *testing.T) {
	s := newStage(t)
	s.Must(s.bravo.Stop())
	s.Must(s.bravo.Append("[log]\nevents = \"messaging\"\nuser_ids = true\nusage = \"report\"\n"))
	bob := s.Start(s.bravo, "bob")
	alice := s.person(s.Step(), s.bravo, "alice")
	for from, to := range map[*scenario.Box]string{s.alpha: "bob", s.bravo: "alice", s.charlie: "alice"} {
		_, err := from.API.Send(s.Step(), s.person(s.Step(), from, to), "fuel at the bridge")
		s.Must(err)
	}
	_, err := s.bravo.API.SendFile(s.Step(), alice, "route.kmz", strings.NewReader("x"))
	s.Must(err)
	s.refused(s.bravo, "password", "login", "mallory", "--password-file", "-")

	log := s.cli(s.bravo, "node", "activity")
	for _, want := range []string{"POST /v1/session user=" + bob, "POST /v1/session error=bad_password address=", "send text user=" + bob + " to=" + alice, `POST /v1/messages user=\w+ address=\S+ client=\w+ platform=`} {
		if !regexp.MustCompile(want).MatchString(log) {
			t.Errorf("no %q in\n%s", want, log)
		}
	}
	stored, err := os.ReadFile(filepath.Join(s.bravo.Dir, "activity", "events"))
	s.Must(err)
	ordinary, err := os.ReadFile(s.bravo.Log())
	s.Must(err)
	if found := regexp.MustCompile(`\b(fuel|route\.kmz|alice|mallory)\b`).Find(append(stored, ordinary...)); found != nil || strings.Contains(string(ordinary), alice) {
		t.Errorf("%q or a recipient is logged:\n%s%s", found, stored, ordinary)
	}
	if out := s.cli(s.alpha, "node", "activity"); out != "log.events is off\n" {
		t.Errorf("by default: %s", out)
	}

	_, err = s.alpha.CLI(s.Step(), scenario.AdminPassword+"\n", "node", "ask", "--admin-password-file", "-")
	s.Must(err)
	var u wire.Usage
	s.Await("all reports", func() (bool, error) {
		u = wire.Usage{}
		err := s.alpha.API.Do(s.Step(), "GET", "/v1/usage", nil, &u)
		return u.Nodes == 3 && u.Devices == 3 && u.Versions["unknown"] == 0, err
	})
	messages, files := 0, 0
	for _, d := range u.Days {
		messages, files = messages+d.Messages, files+d.Files
	}
	if u.Counted != 2 || u.Active[0].Week != 2 || messages != 2 || files != 1 {
		t.Errorf("%+v", u)
	}
	if out := s.cli(s.alpha, "node", "usage", "--csv", "users"); out != "REGISTERED,PENDING,DEVICES\n3,0,3\n" {
		t.Error(out)
	}
	t.Log(s.cli(s.alpha, "node", "usage"))
}
