package federation

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/field-tests/week/story"
	"outrider/node/api/wire"
)

// Bob and erin are each one hop behind their borders. Alice and carol live on those, and
// carol is in no chosen group.
func TestN01TwoUnitsJoinHandsAndPart(t *testing.T) { story.Run(t, twoNetworksFederate) }

func twoNetworksFederate(t *testing.T, r *scenario.Rig) {
	s := newStage(t, r)
	eagle, hawk := s.network("eagle", "alice", "bob"), s.network("hawk", "carol", "erin")
	alice, bob, carol, erin := eagle[0], eagle[1], hawk[0], hawk[1]
	s.admin(carol, "config", "push", "recce", "--new", "--member", "erin")

	offer, code := s.paper(alice, "federation", "offer", "--group", "default", "--for", "3d")
	for want, args := range map[string][]string{
		"not the code":      {"--code", "0000 0000 0000 0000 0000", "--group", "recce"},
		"it has default, r": {"--code", code, "--group", "reece"},
	} {
		if _, err := s.try(carol, append([]string{"federation", "accept", offer, "--out", filepath.Join(s.Dir, "none")}, args...)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("want %q: %v", want, err)
		}
	}
	answer, code := s.paper(carol, "federation", "accept", offer, "--code", code, "--group", "recce")
	s.admin(alice, "federation", "accept", answer, "--code", code)

	s.finds(bob, "erin@hawk")
	s.finds(erin, "bob@eagle")
	s.finds(erin, "alice@eagle")
	s.say(bob, erin, "erin@hawk", "We hold the northern ford.")
	s.say(erin, bob, "bob@eagle", "Coming up from the south.")
	s.say(erin, alice, "alice@eagle", "To the border itself.")

	t.Log("who was not chosen is not known on the other side, and knows nobody there")
	if got := s.sees(carol); !slices.Equal(got, []string{"carol", "erin"}) {
		t.Errorf("carol sees %v", got)
	}
	if _, err := carol.API.Send(s.ctx, bob.id, "by the id"); err == nil || !strings.Contains(err.Error(), "no agreement") {
		t.Errorf("carol writes to bob: %v", err)
	}
	m, err := bob.API.Send(s.ctx, carol.id, "by the id")
	s.Must(err)
	if m.State != "waiting-for-keys" || !strings.Contains(m.Reason, "nobody with the identifier") {
		t.Errorf("bob's node knows of carol: %s, %+v", m.State, m.Reason)
	}
	err = erin.API.Do(s.ctx, "POST", "/v1/rooms", map[string]any{"title": "ours", "members": []string{bob.id}}, nil)
	if err == nil || !strings.Contains(err.Error(), "another network") {
		t.Errorf("a room of hawk takes bob: %v", err)
	}

	t.Log("all who were chosen have a room")
	room := s.room(bob, "eagle + hawk")
	s.Must(bob.API.Do(s.ctx, "POST", "/v1/messages", map[string]any{"in": room, "text": "Radio check, all stations."}, &m))
	s.delivered(bob, m, nil)
	for p, want := range map[person]int{alice: 1, erin: 1, carol: 0} {
		if n := len(s.got(p, "Radio check, all stations.")); n != want {
			t.Errorf("%s has the room's message %d times", p.Name, n)
		}
	}

	t.Log("the groups are followed: who leaves, who comes, a switch, a revocation")
	s.admin(carol, "config", "push", "recce", "--add", "carol", "--remove", "erin")
	s.loses(bob, "erin@hawk")
	s.finds(bob, "carol@hawk")
	s.say(bob, carol, "carol@hawk", "Welcome.")
	s.admin(alice, "config", "push", "quiet", "--new", "--member", "bob")
	s.loses(carol, "bob@eagle")
	s.admin(alice, "config", "expire", "quiet")
	s.finds(carol, "bob@eagle")
	s.admin(alice, "config", "push", "default", "--other-networks", "off")
	s.loses(carol, "bob@eagle")
	if _, err := bob.API.Send(s.ctx, carol.id, "against the policy"); err == nil {
		t.Error("bob writes abroad against the policy")
	}
	s.admin(alice, "config", "push", "default", "--other-networks", "on")
	s.finds(carol, "bob@eagle")
	s.admin(carol, "config", "push", "recce", "--add", "erin")
	s.finds(erin, "bob@eagle")
	s.admin(alice, "revoke", "user", "bob")
	s.loses(erin, "bob@eagle")

	t.Log("parting reaches every node of both, and keeps names and messages")
	s.admin(alice, "federation", "part", "hawk")
	s.state(erin, "they_parted")
	if _, err := erin.API.Send(s.ctx, alice.id, "after the end"); err == nil || !strings.Contains(err.Error(), "no agreement") {
		t.Errorf("erin writes after the parting: %v", err)
	}
	s.Must(erin.Stop())
	s.up(erin)
	if old := s.got(erin, "We hold the northern ford."); len(old) != 1 || old[0].From.Name != "bob@eagle" {
		t.Errorf("after the parting: %+v", old)
	}
	if _, err := s.try(alice, "federation", "accept", answer, "--code", code); err == nil || !strings.Contains(err.Error(), "ended permanently") {
		t.Errorf("the old answer is taken again: %v", err)
	}

	t.Log("a new agreement goes on where the old one ended")
	s.agree(carol, alice, "recce", "default", "1h")
	s.finds(erin, "alice@eagle")
	s.say(erin, alice, "alice@eagle", "Back again.")
}

func (s *stage) room(p person, title string) (in string) {
	s.Helper()
	s.Await("the room at "+p.Name, func() (bool, error) {
		var v wire.Rooms
		err := p.API.Do(s.ctx, "GET", "/v1/rooms", nil, &v)
		for _, r := range v.Rooms {
			if r.Title == title {
				in = r.In
			}
		}
		return in != "", err
	})
	return in
}

func TestN01EachArchiveGetsWhatWasAgreed(t *testing.T) { story.Run(t, eachArchiveGetsWhatWasAgreed) }

func eachArchiveGetsWhatWasAgreed(t *testing.T, r *scenario.Rig) {
	s := newStage(t, r)
	alice, hawk := s.network("eagle", "alice")[0], s.network("hawk", "carol", "keeper")
	carol, keeper := hawk[0], hawk[1]
	s.admin(carol, "config", "push", "default", "--compliance", keeper.id)
	s.agree(alice, carol, "default", "default", "1d")
	s.finds(alice, "carol@hawk")
	s.finds(carol, "alice@eagle")

	var told wire.Archive
	s.Must(alice.API.Do(s.ctx, "GET", "/v1/archive", nil, &told))
	if len(told.Readers) != 1 || told.Readers[0].Network != "hawk" {
		t.Errorf("alice is told of %+v", told.Readers)
	}
	if _, err := alice.API.Send(s.ctx, keeper.id, "to the archive itself"); err == nil {
		t.Error("the other network's archive is written to")
	}
	s.say(alice, carol, "carol@hawk", "On the record, from eagle.")
	s.say(carol, alice, "alice@eagle", "On the record, from hawk.")
	out := t.TempDir()
	s.Await("both texts in hawk's archive", func() (bool, error) {
		if _, err := keeper.CLI(s.ctx, scenario.UserPassword+"\n", "compliance", "run", "keeper", "--out", out, "--once", "--password-file", "-"); err != nil {
			t.Fatal(err)
		}
		var all []byte
		files, err := filepath.Glob(filepath.Join(out, "*"))
		for _, name := range files {
			raw, _ := os.ReadFile(name)
			all = append(all, raw...)
		}
		return bytes.Contains(all, []byte("from eagle.")) && bytes.Contains(all, []byte("from hawk.")) && bytes.Contains(all, []byte("alice@eagle")), err
	})

	t.Log("eagle has agreed to that archive, and to no other arrangement")
	s.admin(carol, "config", "push", "default", "--compliance", "")
	s.state(carol, "archive_changed")
	s.loses(alice, "carol@hawk")
}
