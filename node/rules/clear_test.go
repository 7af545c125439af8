package rules

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/offline/policy"
)

func TestOnlyTheNamedRoomLeavesInTheClear(t *testing.T) {
	m := newMinistry(t)
	c := policy.Config{Group: "medics", Sequence: 1, Pushed: true, NotBefore: m.now.UTC(), Switches: policy.Allowed}
	if err := fillRooms(&c, NewConfig{Rooms: []string{"Aid"}, Clear: []string{"Camp"}}); !errors.Is(err, chat.ErrInvalid) {
		t.Errorf("a room that the policy does not make: %v", err)
	}
	if err := fillRooms(&c, NewConfig{Rooms: []string{"Aid", "Camp"}, Clear: []string{"Camp"}}); err != nil {
		t.Fatal(err)
	}
	network, rules := m.root.ID(), m.service.Rules
	s, err := c.Sign(network, m.admins[0].Key)
	if err == nil {
		err = rules.addDurably(storedVersion{Raw: s.Raw(), Source: policy.FromMesh})
	}
	if err != nil {
		t.Fatal(err)
	}
	clear := func(group, title string) bool { return rules.Clear(network, room.Default(network, group, title)) }
	if got := fmt.Sprint(clear("medics", "Camp"), clear("medics", "Aid"), clear("convoy", "Camp"), clear("", "Camp")); got != "true false false false" {
		t.Errorf("the named room, another, and two of its title: %s", got)
	}
	if rules.state.Lost = true; clear("medics", "Camp") {
		t.Error("it leaves while a policy is lost")
	}
	if err := fillRooms(&c, NewConfig{Rooms: []string{"Aid"}}); err != nil || len(c.Clear) > 0 {
		t.Errorf("of a room that is frozen: %v, %v", c.Clear, err)
	}
}

func TestUnconfirmedClockWarnsOnlyIfForwardingWaits(t *testing.T) {
	for name, allow := range map[string]func(*policy.Config){
		"nothing": nil,
		"room":    func(c *policy.Config) { c.Rooms, c.Clear = []string{"Camp"}, []string{"Camp"} },
		"bridge":  func(c *policy.Config) { c.Switches.MeshtasticBridges = "Town@" + identity.NodeID{1}.Short() },
		"gateway": func(c *policy.Config) { c.Switches.TAKGateways = identity.UserID{1}.String() },
	} {
		m := newMinistry(t)
		m.open(false)
		warnings := func() (codes string) {
			for _, w := range wire.Warned(m.service.Rules.Warnings(m.now), 0) {
				if !w.Note {
					codes += w.Code
				}
			}
			return codes
		}
		config, want := m.convoy(1), ""
		if allow != nil {
			allow(&config)
			want = "config_waits"
		}
		m.mustApply(m.link(config, m.admins[0]))
		if got := warnings(); got != want {
			t.Errorf("%s: warnings %q, want %q", name, got, want)
		}
		if err := m.service.Rules.Confirm(m.now.Add(time.Minute), time.Second, false); err != nil {
			t.Fatal(err)
		}
		if got := warnings(); got != "" {
			t.Errorf("%s: warnings %q with a confirmed clock", name, got)
		}
	}
}
