package rules

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/policy"
)

func TestGroupsForRooms(t *testing.T) {
	m := newMinistry(t)
	a, b, c := identity.UserID{1}, identity.UserID{2}, identity.UserID{3}
	push := func(admin int, c policy.Config) {
		c.Sequence, c.Pushed = 1, true
		s, err := c.Sign(m.root.ID(), m.admins[admin].Key)
		if err == nil {
			err = m.service.Rules.addDurably(storedVersion{Raw: s.Raw(), Source: policy.FromMesh})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	now := m.now.UTC()
	push(0, policy.Config{Group: policy.Default, NotBefore: now.Add(-time.Hour), Switches: policy.Allowed, NetworkRooms: []string{"All"}})
	// Two admins in two partitions give one number.
	push(0, policy.Config{Group: "convoy", NotBefore: now, Members: []identity.UserID{a, b}, Rooms: []string{"Convoy"}})
	push(1, policy.Config{Group: "convoy", NotBefore: now, Members: []identity.UserID{b, c}, Rooms: []string{"Convoy", "Aid"}, Switches: policy.Switches{NoReadReceipts: true}})
	want := []chat.SecurityGroup{
		{Name: "convoy", Members: []identity.UserID{b}, Issued: now, Rooms: []string{"Aid", "Convoy"}},
		{Name: policy.Default, Rest: true, Except: []identity.UserID{a, b, c}, Issued: now, NetworkRooms: []string{"All"}},
	}
	if got := m.service.Rules.Groups(); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v\nwant %+v", got, want)
	}
	if in, out := m.service.Rules.Policy(a), m.service.Rules.Policy(m.member); in.NoReadReceipts != "convoy" || out.NoReadReceipts != "" {
		t.Errorf("read receipts: %+v, %+v", in, out)
	}
	if p, _ := m.service.Policy(context.Background(), a); p.NoReadReceipts != "convoy" || !p.Configs[0].NoReadReceipts {
		t.Errorf("shown: %+v", p)
	}
	m.service.Rules.state.Lost = true
	if got := m.service.Rules.Groups(); got != nil {
		t.Errorf("while policies are lost: %+v", got)
	}
}

func TestRoomsThatNoPolicyNames(t *testing.T) {
	m := newMinistry(t)
	for want, c := range map[string]struct {
		members int
		rooms   []string
	}{
		"title has 1 to 128 bytes": {1, []string{strings.Repeat("x", 1<<20)}},
		"a room's title has":       {1, []string{"\u202e"}},
		"this one has 600":         {600, []string{"Convoy"}},
	} {
		err := fillRooms(&policy.Config{Members: make([]identity.UserID, c.members)}, NewConfig{Rooms: c.rooms})
		if !errors.Is(err, chat.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	for _, rooms := range [][]string{strings.Fields("a b c d e f g h i"), {"a\u202eb"}, {""}} {
		c := policy.Config{Group: "convoy", Sequence: 1, Pushed: true, NotBefore: m.now, Rooms: rooms}
		if _, err := c.Sign(m.root.ID(), m.admins[0].Key); !errors.Is(err, policy.ErrMalformed) {
			t.Errorf("%q: %v", rooms, err)
		}
	}
}
