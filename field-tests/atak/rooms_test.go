package atak

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
	"outrider/node/api/wire"
)

// A squad is alice and carol at one node and bob at the other. Alice's client is the
// library in XML, Bob's the library in protobuf, and Carol's is ours.
type squad struct {
	t          *testing.T
	ctx        context.Context
	a, b       *station
	alice, bob *client
	carol      *takclient.Client
	contact    map[string]map[string]string // by name
}

var raven, bobsPhone = who("ANDROID-aa", "RAVEN"), who("ANDROID-bb", "bob")

func (s *squad) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%v\n%s\n%s", err, s.a.Tail(), s.b.Tail())
	}
}

func newSquad(t *testing.T, settings map[string]string, bobsMode string) *squad {
	library(t)
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	t.Cleanup(cancel)
	s := &squad{t: t, ctx: ctx, contact: map[string]map[string]string{}}
	s.a, s.b = pairWith(t, ctx, settings)
	s.must(s.a.HostUser(ctx, "carol"))
	certA, keyA := s.a.enrol(t, ctx)
	certB, keyB := s.b.enrol(t, ctx)
	s.alice, s.bob = s.a.client(t, ctx, certA, keyA), s.b.client(t, ctx, certB, keyB, bobsMode)
	s.alice.do(map[string]any{"do": "position", "uid": "ANDROID-aa", "callsign": "RAVEN", "lat": 1.5, "lon": 2.5})
	s.bob.do(map[string]any{"do": "position", "uid": "ANDROID-bb", "callsign": "bob", "lat": 3.5, "lon": 4.5})

	file := filepath.Join(t.TempDir(), "carol.zip")
	_, err := s.a.CLI(ctx, scenario.UserPassword+"\n", "atak", "enroll", "carol", "--to", file, "--address", "127.0.0.1", "--password-file", "-")
	s.must(err)
	pkg, err := os.ReadFile(file)
	s.must(err)
	id, err := takclient.Import(pkg)
	s.must(err)
	s.carol, err = takclient.Dial(ctx, takclient.Options{
		Identity: id, Stream: fmt.Sprint("127.0.0.1:", s.a.stream), HTTPS: fmt.Sprint("127.0.0.1:", s.a.https), UID: "ANDROID-cc", Callsign: "carol",
	})
	s.must(err)
	t.Cleanup(s.carol.Close)
	s.must(s.carol.Ping(ctx))

	for _, at := range []*station{s.a, s.b} {
		_, err := at.API.Login(ctx, at.user, scenario.UserPassword)
		s.must(err)
		s.must(scenario.Poll(ctx, "all keys at "+at.Name, func() (bool, error) {
			users, err := at.API.Users(ctx)
			for _, u := range users {
				s.contact[u.Name] = who("OUTRIDER-"+u.ID, u.Name)
			}
			return len(users) == 3 && !slices.ContainsFunc(users, func(u scenario.User) bool { return !u.HasKeys }), err
		}))
	}
	return s
}

// patrol has Alice's client write in its own group, to each of some people.
func (s *squad) patrol(id, text string, to []string, members ...string) {
	var list []map[string]string
	for _, name := range members {
		list = append(list, s.contact[name])
	}
	s.alice.do(map[string]any{"do": "group", "from": raven, "uid": "c0ffee", "title": "Patrol", "parent": "UserGroups", "id": id, "text": text, "to": to, "members": list})
}

// members waits until a node has exactly these people in its one group of a title.
func (s *squad) members(at *station, title, want string) (r wire.Room) {
	s.t.Helper()
	s.must(scenario.Poll(s.ctx, want+" in "+title+" at "+at.Name, func() (bool, error) {
		r = wire.Room{}
		err := at.API.Do(s.ctx, "GET", "/v1/rooms/room:"+title, nil, &r)
		var names []string
		for _, m := range r.Members {
			names = append(names, m.Name)
		}
		return strings.Join(names, " ") == want, err
	}))
	return r
}

func (s *squad) carolGets(text string) takclient.Received {
	s.t.Helper()
	e, err := s.carol.Wait(s.ctx, text, takclient.Text(text))
	s.must(err)
	return e
}

// chatOf returns the attributes of a chat as the library has read them.
func chatOf(l line) map[string]string {
	var e struct {
		Detail struct {
			Chat struct {
				Attrs map[string]string `json:"_attributes"`
			} `json:"__chat"`
		}
	}
	_ = json.Unmarshal(l.Raw, &e) // who asks finds nothing then
	return e.Detail.Chat.Attrs
}

func tick(kind, id string) func(line) bool {
	return func(l line) bool { return l.Event == kind && l.UID == id }
}

// A group that a client makes while the nodes are cut is the network's, and all that
// is said in it arrives once.
func TestL03GroupsAndRoomsAcrossACut(t *testing.T) {
	t.Parallel()
	s := newSquad(t, map[string]string{"alpha": "share_with = [\"group:Patrol\"]\n", "bravo": "share_with = []\n"}, "--v1")
	both := []string{"bob", "carol"}
	cut(t, s.ctx, s.a, s.b, true)
	s.patrol("m1", "[UPDATED CONTACTS]", both, both...)
	s.patrol("m2", "to the ford", both, both...)
	atCarol := s.carolGets("to the ford")
	s.must(s.carol.Read(s.ctx, atCarol))
	s.must(s.carol.Answer(atCarol, "c1", "carol copies"))
	if chat := chatOf(s.alice.wait("carol's answer", event("b-t-f", "carol copies"))); chat["id"] != "c0ffee" || chat["senderCallsign"] != "carol" {
		t.Errorf("the group's maker gets an answer as %v", chat)
	}
	if n := s.alice.count(tick("b-t-f-d", "m2")) + s.bob.count(event("b-t-f")); n != 0 {
		t.Fatalf("%d ticks and chats while bob is cut off", n)
	}
	s.patrol("m2", "to the ford", both, both...) // as after a lost connection
	cut(t, s.ctx, s.a, s.b, false)

	group := s.members(s.b, "Patrol", "alice bob carol")
	uid := "OUTRIDER.in." + group.In
	s.bob.wait("the group", event("b-t-f", "In “Patrol”: alice, bob, carol.", uid))
	atBob := s.bob.wait("the text", event("b-t-f", "to the ford", `"hierarchy"`, `"name":"carol"`, `"ANDROID-bb"`))
	if chat := chatOf(atBob); !group.Group || chat["id"] != uid || chat["chatroom"] != "Patrol" || chat["senderCallsign"] != "alice" {
		t.Errorf("bob gets %v of %+v", chat, group)
	}
	s.bob.wait("carol's answer", event("b-t-f", "carol copies"))
	s.alice.wait("the tick", tick("b-t-f-d", "m2"))
	if n := s.alice.count(tick("b-t-f-r", "m2")); n != 0 {
		t.Error("read, though bob has not")
	}
	s.bob.do(map[string]any{"do": "read", "id": chatOf(atBob)["messageId"]})
	s.alice.wait("the second tick", tick("b-t-f-r", "m2"))

	s.filesAndPositions(uid)
	s.allChatRooms()

	s.patrol("m3", "[UPDATED CONTACTS]", []string{"carol"}, "carol")
	s.patrol("m4", "[KICKED FROM GROUP]", []string{"bob"}, "carol")
	s.patrol("m5", "without bob", []string{"carol"}, "carol")
	s.carolGets("without bob")
	s.alice.wait("the tick", tick("b-t-f-d", "m5"))
	s.members(s.a, "Patrol", "alice carol")
	s.bob.wait("his removal", event("b-t-f", "You are not in “Patrol” any more."))
	s.bob.do(map[string]any{"do": "group", "from": bobsPhone, "uid": uid, "title": "Patrol", "parent": "UserGroups", "id": "b2", "text": "hello?"})
	s.bob.wait("the refusal", event("b-t-f", "Your message was not sent: you have left it or were removed"))

	for text, want := range map[string]int{"to the ford": 1, "carol copies": 1, "without bob": 0, "CONTACTS": 0, "KICKED": 0} {
		if n := s.bob.count(event("b-t-f", text)); n != want {
			t.Errorf("bob got %q %d times, want %d", text, n, want)
		}
	}
	if n := len(s.carol.All(takclient.Text("to the ford"))); n != 1 {
		t.Errorf("carol got the text %d times", n)
	}
	s.policy(uid)
}

func (s *squad) filesAndPositions(group string) {
	file, hash := packageFile(s.t)
	cut(s.t, s.ctx, s.a, s.b, true)
	s.alice.do(map[string]any{"do": "position", "uid": "ANDROID-aa", "callsign": "RAVEN", "lat": 59.9127, "lon": 10.7461})
	s.alice.do(map[string]any{"do": "share", "file": file, "uid": "ANDROID-aa", "callsign": "RAVEN", "toUID": group})
	offer, err := s.carol.Wait(s.ctx, "the offer", takclient.Is("b-f-t-r"))
	s.must(err)
	_, err = s.carol.Fetch(s.ctx, offer)
	s.must(err)
	if n := s.alice.count(event("b-f-t-a")); n != 0 {
		s.t.Error("the file is acknowledged while bob is cut off")
	}
	cut(s.t, s.ctx, s.a, s.b, false)
	s.bob.wait("alice's position", event("a-f-G-U-C", "59.9127", "RAVEN"))
	s.bob.wait("the offer", event("b-f-t-r", hash))
	s.bob.do(map[string]any{"do": "fetch", "hash": hash})
	if f := s.bob.wait("the download", func(l line) bool { return l.Event == "fetched" || l.Event == "failed" }); f.Hash != hash {
		s.t.Errorf("%+v", f)
	}
	s.alice.wait("the acknowledgement", event("b-f-t-a", `"true"`))
}

// allChatRooms has Bob make the room behind the chat to all, in which he alone writes.
func (s *squad) allChatRooms() {
	const all = "All Chat Rooms"
	say := func(c *client, from map[string]string, id, text string) {
		c.do(map[string]any{"do": "group", "from": from, "uid": all, "title": all, "id": id, "text": text})
	}
	s.alice.do(map[string]any{"do": "group", "from": raven, "uid": "Brown", "title": "Brown", "parent": "TeamGroups", "id": "a1", "text": "anybody?"})
	s.alice.wait("what to do", event("b-t-f", "nobody else is known to be in team Brown"))
	s.must(s.b.API.Do(s.ctx, "POST", "/v1/rooms", wire.NewRoom{
		RoomSettings: wire.RoomSettings{Title: new(all), ModeratorsOnly: new(true)}, Members: []string{"alice", "carol"},
	}, nil))
	say(s.bob, bobsPhone, "b1", "radio check")
	if chat := chatOf(s.alice.wait("the chat to all", event("b-t-f", "radio check"))); chat["id"] != all || chat["senderCallsign"] != "bob" {
		s.t.Errorf("the chat to all came as %v", chat)
	}
	s.carolGets("radio check")
	s.bob.wait("the tick", tick("b-t-f-d", "b1"))
	say(s.alice, raven, "a2", "loud and clear")
	s.alice.wait("the refusal", event("b-t-f", "Your message was not sent: only moderators write in this room"))
}

// policy switches files and positions off: a group is no way round that.
func (s *squad) policy(group string) {
	_, err := s.a.CLI(s.ctx, scenario.AdminPassword+"\n", "config", "push", "default", "--files", "off", "--location", "off", "--admin-password-file", "-")
	s.must(err)
	_, err = s.a.API.Users(s.ctx) // a call waits until the node has taken in what it has decided
	s.must(err)
	file, _ := packageFile(s.t)
	s.alice.do(map[string]any{"do": "position", "uid": "ANDROID-aa", "callsign": "RAVEN", "lat": 61.25, "lon": 11.5})
	s.alice.do(map[string]any{"do": "share", "file": file, "uid": "ANDROID-aa", "callsign": "RAVEN", "toUID": group})
	s.alice.wait("the word on her position", event("b-t-f", "the policy of group default forbids sharing positions"))
	s.alice.wait("the word on her file", event("b-t-f", "the policy of group default forbids files"))
	s.patrol("m6", "texts still go", []string{"carol"}, "carol")
	s.carolGets("texts still go")
	if n := len(s.carol.All(func(e takclient.Received) bool { return e.Point.Lat == 61.25 || e.Type == "b-f-t-r" })); n != 1 {
		s.t.Errorf("carol got %d files and forbidden positions, want the one file from before", n)
	}
}
