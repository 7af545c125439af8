package rules

import (
	"errors"
	"fmt"
	"testing"

	"outrider/mesh/envelope/room"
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
