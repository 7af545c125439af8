package archive

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/offline/compliance"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

// few are lindqvist, a guest, and mora, who was revoked.
type few struct{}

func (few) Everybody() []identity.UserID { return []identity.UserID{{6}, {7}} }
func (few) User(id identity.UserID) (roster.User, bool) {
	return roster.User{ID: id, Roles: identity.RoleGuest}, id[0] == 6
}
func (few) Heard(id identity.UserID) (string, bool) {
	return map[byte]string{6: "lindqvist", 7: "mora"}[id[0]], true
}
func (few) Devices(identity.UserID) []roster.Device { return nil }
func (few) RevokedAt(identity.UserID) time.Time     { return said }

func TestGuestsLinksAndAudiencesAreRecorded(t *testing.T) {
	rs := Recorder{People: few{}}.Records(textOf(func(e *chat.ArchiveEntry) {
		e.Text, e.Group, e.Audience = "see (https://weather.example/alps?a=1).", identity.Conversation{Kind: chat.KindRoom}, few{}.Everybody()
	}))
	if len(rs) != 2 || rs[0].Message != "sealed for lindqvist, mora" || rs[1].Outrider.Audience != rs[0].Event().Subject {
		t.Fatalf("%+v", rs)
	}
	if r := rs[1]; r.SenderType != "guest" || len(r.Links) != 1 || r.Links[0].URL != "https://weather.example/alps?a=1" {
		t.Errorf("%+v", r)
	}
}

func TestPeopleAndPoliciesInWords(t *testing.T) {
	s := Recorder{People: few{}}
	g := policy.Group{Version: policy.Version{Config: policy.Config{Group: "bravo", Sequence: 3, Members: few{}.Everybody(), Switches: policy.Switches{Location: true}}}}
	rs := append(s.userEvents(said), s.policyEvents(policy.State{Groups: []policy.Group{g}, Withdrawn: map[string]uint64{"bravo": 2, "delta": 4}}, said)...)
	want := []string{"lindqvist: member; role guest; key ", "mora: revoked; since 2026-01-02T10:03:01Z", "policy of bravo (lindqvist, mora); version 3; forbids files;", "policy of delta is withdrawn; version 4"}
	if len(rs) != len(want) {
		t.Fatalf("%+v", rs)
	}
	for i, r := range rs {
		if !strings.HasPrefix(r.Message, want[i]) {
			t.Errorf("%s, want %s", r.Message, want[i])
		}
	}
}

func TestOperatorsAreNoWithdrawnPolicy(t *testing.T) {
	st := policy.State{Withdrawn: map[string]uint64{policy.OperatorList: 3}, Operators: []policy.Operator{
		{User: identity.UserID{6}, Reach: policy.AnyNode}, {User: identity.UserID{7}, Reach: policy.NoNode}, {User: identity.UserID{8}, Reach: policy.InvitedNode},
	}}
	rs := Recorder{People: few{}}.policyEvents(st, said)
	if want := "list of node operators; version 3; any node lindqvist; no node mora"; len(rs) != 1 || rs[0].Message != want {
		t.Errorf("got %+v, want one record %q", rs, want)
	}
}

type bookOf struct {
	chat.Logbook
	ever bool
}

func (b bookOf) Reader(context.Context) (bool, bool, error)         { return false, b.ever, nil }
func (b bookOf) Reads(context.Context) ([]chat.ArchiveEntry, error) { return nil, nil }

func TestOnlyANamedReaderHearsOfTheNetwork(t *testing.T) {
	for _, was := range []bool{false, true} {
		l := Logbook{Recorder: Recorder{People: few{}}, Of: func(identity.UserID) (chat.Logbook, error) { return bookOf{ever: was}, nil }}
		if got, err := l.Next(t.Context(), identity.UserID{6}, true); len(got.Network) > 0 || (err == nil) != was {
			t.Errorf("was a reader %v: %+v, %v", was, got, err)
		}
		if !was {
			if _, err := l.Done(t.Context(), identity.UserID{6}, wire.LogbookDone{Sign: &compliance.Statement{Book: compliance.Acts}}); !errors.Is(err, chat.ErrState) {
				t.Errorf("who never was one signs: %v", err)
			}
		}
	}
}

func TestOldKeysAndUnopenedCopiesAreRecorded(t *testing.T) {
	for want, keys := range map[string][2]bool{"": {}, "valid_on_arrival": {true, false}, "invalid_on_arrival": {true, true}} {
		rs := Recorder{}.Records(textOf(func(e *chat.ArchiveEntry) { e.OldKey, e.LateKey = keys[0], keys[1] }))
		if got := rs[0].Outrider.OldKey; got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	raw, err := Recorder{}.gapEvent(chat.ArchiveGap{Missing: 2, Unopened: true}, said).Encode()
	if err != nil {
		t.Fatal(err)
	}
	if r, err := compliance.Parse(raw); err != nil || r.Event().Facts["unopened"] == "" || r.Event().Facts["missing"] != "2" {
		t.Errorf("%s, %v", raw, err)
	}
}
