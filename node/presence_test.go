package node

import (
	"testing"

	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

func (c *apiClient) rosterEntry(t *testing.T, name string) wire.RosterEntry {
	t.Helper()
	var roster wire.Roster
	c.must(t, "GET /v1/roster", nil, &roster)
	for _, e := range roster.People {
		if e.Name == name {
			return e
		}
	}
	t.Fatalf("the roster lacks %s", name)
	return wire.RosterEntry{}
}

func TestRosterHearsPeopleAndNotTheirNodes(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	alice, echo := b.founder(), b.owner()
	want := func(when, state, phone string) {
		t.Helper()
		if got := alice.rosterEntry(t, "Echo"); got.State != state || got.Phone != phone {
			t.Errorf("%s: state %q, phone %q; want %q, %q", when, got.State, got.Phone, state, phone)
		}
	}
	b.tell("flash")
	alice.awaitObligations(t, "unconfirmed Echo:at_node")
	want("after the node's receipt", "silent", "away")

	echo.must(t, "PUT /v1/locations/live/position", map[string]any{"lat": 48, "lon": 11}, nil)
	echo.must(t, "POST /v1/locations/live", map[string]any{"to": b.alice.String(), "for_s": 600, "source": "device"}, nil)
	wait.Until(t, "the position", func() bool { return !alice.rosterEntry(t, "Echo").Position.IsZero() })
	want("after a position from the phone", "heard", "connected")
	var places wire.Messages
	alice.must(t, "GET /v1/locations", nil, &places)
	if m := places.Messages[0]; m.Unread || m.Location.Source != "gps" {
		t.Errorf("the share has unread %v and the source %q; want false and gps", m.Unread, m.Location.Source)
	}

	b.setOptions(map[string]string{"last-seen": "off"})
	want("with last-seen off", "untracked", "")
	if got := alice.rosterEntry(t, "Echo").LastHeard; !got.IsZero() {
		t.Errorf("with last-seen off: last_heard = %v, want none", got)
	}
}

func TestRosterHearsABrowserOfThisNode(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	b.phone(b.rememberedCookie()).must(t, "GET /v1/conversations", nil, nil)
	got := b.founder().rosterEntry(t, "Echo")
	if got.State != "heard" || got.Phone != "connected" || got.Node == nil || !got.Node.Here {
		t.Errorf("got %+v, want heard, connected and on this node", got)
	}
}
