package api

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

func roomNumber(n byte) identity.Conversation {
	return identity.Conversation{Kind: chat.KindRoom, ID: [16]byte{n}}
}

func (u *fakeUser) ChangeRoom(_ context.Context, c identity.Conversation, change room.Change) (chat.Room, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.changed, u.change = c, change
	return chat.Room{In: c}, nil
}

func (u *fakeUser) RoomDesk() chat.RoomAccess { return fakeDesk{} }

type fakeDesk struct{}

func (fakeDesk) SecurityGroups(context.Context) ([]chat.SecurityGroup, error) {
	return []chat.SecurityGroup{{Name: "convoy", Members: []identity.UserID{bob, {9}}}, {Name: "empty"}}, nil
}

func (fakeDesk) MakeLink(context.Context, identity.Conversation, time.Duration) (chat.RoomLink, error) {
	return chat.RoomLink{}, nil
}

func (fakeDesk) RevokeLink(context.Context, identity.Conversation, string) (chat.Room, error) {
	return chat.Room{}, nil
}

func (fakeDesk) Refuse(context.Context, identity.Conversation, []identity.UserID) (chat.Room, error) {
	return chat.Room{}, nil
}

func (fakeDesk) Petition(context.Context, identity.Conversation, identity.UserID) (string, error) {
	return "", nil
}

func (fakeDesk) Join(context.Context, string) (chat.Room, error)   { return chat.Room{}, nil }
func (fakeDesk) Accept(context.Context, string) (chat.Room, error) { return chat.Room{}, nil }

func TestSecurityGroupIsAdded(t *testing.T) {
	b := newBench(t)
	token, u := b.login("Alice"), b.alice
	b.socket("POST", "/v1/rooms/room:Convoy/add", `{"security_groups":["nobody"]}`).bearer(token).want(404, "not_found")
	b.socket("POST", "/v1/rooms/room:Convoy/add", `{"security_groups":["empty"]}`).bearer(token).want(400, "bad_request")
	b.socket("POST", "/v1/rooms/room:Convoy/remove", `{"security_groups":["convoy"]}`).bearer(token).want(400, "bad_request")
	b.socket("POST", "/v1/rooms/room:Convoy/add", `{"members":["Bob"],"security_groups":["Convoy"]}`).bearer(token).want(200, "")
	if got := u.change.Users; len(got) != 2 || !slices.Contains(got, bob) || !slices.Contains(got, identity.UserID{9}) {
		t.Errorf("added: %v", got)
	}
}

func TestRoomsByTitle(t *testing.T) {
	b := newBench(t)
	token, u := b.login("Alice"), b.alice
	for name, want := range map[string]byte{"room:Convoy": 1, "GROUP:convoy": 1, "room:a%2Fb%20c": 4, roomNumber(3).String(): 3} {
		b.socket("POST", "/v1/rooms/"+name+"/add", `{"members":["Bob"]}`).bearer(token).want(200, "")
		if add := (room.Change{Kind: envelope.OpAdd, Users: []identity.UserID{bob}, Role: room.Member}); u.changed != roomNumber(want) || !reflect.DeepEqual(u.change, add) {
			t.Errorf("%s: %+v in %v", name, u.change, u.changed)
		}
	}
	b.socket("POST", "/v1/messages", `{"in":"group:Convoy","text":"go"}`).bearer(token).want(201, "")
	if u.draft.To != roomNumber(1) {
		t.Errorf("a text went to %v", u.draft.To)
	}
	b.socket("POST", "/v1/messages", `{"in":"room:TWIN","text":"go"}`).bearer(token).want(409, "ambiguous")
	b.socket("POST", "/v1/messages", `{"in":"room:Bob","text":"go"}`).bearer(token).want(404, "not_found")
	b.socket("POST", "/v1/messages", `{"to":"Convoy","text":"go"}`).bearer(token).want(404, "not_found")
}

func TestBadChangesOfRooms(t *testing.T) {
	b := newBench(t)
	token, u := b.login("Alice"), b.alice
	for _, c := range [][2]string{
		{"settings", `{}`}, {"settings", `{"ttl_s":-1}`}, {"settings", `{"burn_s":4000000000}`},
		{"add", `{"members":[]}`}, {"add", `{"members":[""]}`}, {"add", `{"members":["Bob"],"role":"owner"}`},
		{"add", `{"members":["Bob"` + strings.Repeat(`,"Bob"`, 599) + `]}`},
		{"remove", `{"members":["Bob"],"role":"member"}`}, {"role", `{"members":["Bob"]}`}, {"role", `{"members":["Bob"],"role":"king"}`},
		{"role", `{"members":["Bob","Bob"],"role":"owner"}`}, {"leave", `{"members":["Bob"]}`},
		{"delete", `{"members":["Bob"]}`}, {"link", `{"ttl_s":-1}`}, {"refuse", `{}`}, {"petition", `{"members":["Bob","Bob"]}`},
	} {
		b.socket("POST", "/v1/rooms/room:Convoy/"+c[0], c[1]).bearer(token).want(400, "bad_request")
	}
	if !u.changed.IsZero() {
		t.Errorf("changed: %+v", u.change)
	}
}

func TestRoomsAreShownToWhoAsks(t *testing.T) {
	b := newBench(t)
	token := b.login("Alice")
	b.alice.talkIn(roomNumber(1))
	for _, path := range []string{"/v1/conversations", "/v1/files?limit=1", "/v1/locations", "/v1/failures"} {
		if got := b.socket("GET", path, "").bearer(token).want(200, "").Body.String(); !strings.Contains(got, `":[]`) {
			t.Errorf("%s without the header: %s", path, got)
		}
		if got := b.socket("GET", path, "").bearer(token).with(wire.RoomsHeader, "1").want(200, "").Body.String(); !strings.Contains(got, roomNumber(1).String()) {
			t.Errorf("%s with the header: %s", path, got)
		}
	}
}

func TestEventsOfRoomsAreForWhoAsks(t *testing.T) {
	l := newLive(t)
	events := l.events(t, l.login("Alice"), "")
	events.want("hello", "")
	inRoom := update(chat.UpdateMessage, "to all")
	inRoom.Message.In = roomNumber(1)
	for _, u := range []chat.Update{inRoom, {Kind: chat.UpdateRoom, Room: roomNumber(1)}, update(chat.UpdateMessage, "to you")} {
		l.srv.cfg.Hub.Update(alice, u)
	}
	events.want("message", "to you")
}

func TestRemovalIsCounted(t *testing.T) {
	person := func(n byte, name string) chat.Person { return chat.Person{ID: identity.UserID{n}, Name: name} }
	a, b, c, gone := person(3, "A"), person(2, "B"), person(1, "C"), person(4, "D")
	r := chat.Room{Members: []chat.RoomMember{{Person: a}, {Person: b}, {Person: c}}}
	if got := roomView(r).Removal; got != nil {
		t.Errorf("without a removal: %+v", got)
	}
	r.Removal = &chat.Removal{Of: []chat.Person{gone}, Unaware: []chat.Person{c, b}}
	want := &wire.RoomRemoval{Of: []wire.Person{personView(gone)}, Known: 1, Unaware: []wire.Person{personView(b), personView(c)}}
	if got := roomView(r).Removal; !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
	r.Removal.Unaware, want.Known, want.Unaware = nil, 3, []wire.Person{}
	if got := roomView(r).Removal; !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestRequestHoldsAFullRoom(t *testing.T) {
	b := newBench(t)
	token := b.login("Alice")
	members := func(n int) string { return `{"members":["Bob"` + strings.Repeat(`,"`+bob.String()+`"`, n-1) + `]}` }
	b.socket("POST", "/v1/rooms/room:Convoy/add", members(chat.MaxInRoom)).bearer(token).want(200, "")
	b.socket("POST", "/v1/rooms/room:Convoy/add", members(chat.MaxInRoom+1)).bearer(token).want(400, "bad_request")
}
