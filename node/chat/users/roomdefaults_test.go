package users

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// convoy is a security group as a policy of this minute has it.
func (q *squad) convoy(members string, rooms ...string) chat.SecurityGroup {
	q.in = identity.Conversation{Kind: chat.KindRoom, ID: room.Default(q.network, "convoy", "Convoy")}
	return chat.SecurityGroup{
		Name: "convoy", Members: slices.SortedFunc(slices.Values(q.ids(members)), identity.UserID.Compare), Issued: time.Now().Truncate(time.Minute), Rooms: rooms,
	}
}

// hear gives some nodes the policies.
func (q *squad) hear(at string, groups ...chat.SecurityGroup) {
	for _, d := range q.who(at) {
		d.node.change(func() { d.node.store.groups = groups })
		d.node.rule(d.user, chat.Policy{})
	}
	q.rest(time.Second)
}

func (q *squad) wantRefusal(err, class error, words string) {
	q.t.Helper()
	if !errors.Is(err, class) || !strings.Contains(err.Error(), words) {
		q.t.Errorf("%v, want %q", err, words)
	}
}

func (q *squad) room(at string) chat.Room {
	q.t.Helper()
	r, err := q.one(at).session().Room(q.t.Context(), q.in)
	if err != nil {
		q.t.Fatalf("%s: %v", at, err)
	}
	return r
}

func TestDefaultRoomFromFirstToLast(t *testing.T) {
	inSquad(t, 5, func(t *testing.T, q *squad) {
		// Two partitions hear of it, and write before they meet.
		q.hear("ABCDE", q.convoy("ABCD", "Convoy"))
		west := q.says("A", "west")
		q.says("C", "east")
		q.among("AB")
		q.among("CDE")
		q.wantTexts("B", "west")
		q.settle()
		q.wantMembers("ABCD", "Convoy:ABCD")
		q.wantMembers("E", "none")
		q.wantTexts("ABCD", "west", "east")
		q.one("A").wantState(west.ID, chat.StateDelivered)
		if cs := must(q.one("D").session().Conversations(t.Context())); len(cs) != 1 || cs[0].With.Name != "Convoy" {
			t.Errorf("D's conversations: %+v", cs)
		}
		for _, c := range []room.Change{q.add("E"), q.remove("B"), leave, set(room.Edit{Title: new("x")})} {
			q.wantRefusal(q.try("A", c), chat.ErrRole, "a policy says who is in this room")
		}
		q.forge("E", "AB", "from outside", time.Now())

		// E takes D's place. B hears of it after E's first words.
		q.says("D", "last words")
		q.rest(5 * time.Minute)
		next := q.convoy("ABCE", "Convoy")
		q.hear("ACE", next)
		q.rest(5 * time.Minute)
		q.says("D", "unaware")
		hello := q.says("E", "hello")
		q.among("BE")
		q.wantTexts("B", "west", "east")
		q.hear("BD", next)
		q.one("A").node.restart()
		without := q.says("A", "without D")
		q.settle()
		q.wantMembers("ABCE", "Convoy:ABCE")
		q.wantTexts("C", "west", "east", "last words", "hello", "without D")
		q.wantTexts("D", "west", "east", "last words", "unaware")
		q.wantTexts("E", "hello", "without D")
		if q.opens("D", "A", without) || q.opens("D", "E", hello) || q.opens("E", "A", west) {
			t.Error("somebody has the keys of a time in which they were no member")
		}
		_, err := q.write("D", "x")
		q.wantRefusal(err, chat.ErrRole, "not in its security group")

		// The policy drops it; B has not heard.
		q.hear("ACDE", q.convoy("ABCE"))
		q.rest(5 * time.Minute)
		q.says("B", "still here")
		q.one("C").node.restart()
		q.settle()
		_, err = q.write("C", "x")
		q.wantRefusal(err, chat.ErrRoomState, "frozen")
		if r := q.room("C"); !r.Default.Frozen || r.MayWrite || !slices.Contains(texts(q.messages(q.one("C"))), "still here") {
			t.Errorf("the frozen room: %+v", r)
		}
		q.hear("C", q.convoy("ABCE", "Convoy"))
		q.says("C", "thawed")
		q.off(68 * 24 * time.Hour)
		q.wantMembers("AD", "none")
		q.wantMembers("C", "Convoy:ABCE")
	})
}

// C gets only the newest policy, which knows nothing of B.
func TestWordsOfWhoCameAndWentUnseen(t *testing.T) {
	inSquad(t, 4, func(t *testing.T, q *squad) {
		q.hear("AB", q.convoy("ABC", "Convoy"))
		q.says("A", "one")
		q.among("AB")
		q.says("B", "two")
		q.forge("D", "AC", "never in it", time.Now())
		q.rest(time.Hour)
		q.hear("AC", q.convoy("AC", "Convoy"))
		q.rest(time.Hour)
		q.says("B", "too late")
		q.settle()
		q.wantTexts("AC", "one", "two")
	})
}

func TestDefaultRoomOfEverybody(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		convoy := q.convoy("A")
		convoy.NetworkRooms = []string{"All"}
		rest := chat.SecurityGroup{Name: "default", Rest: true, Except: convoy.Members, Rooms: []string{"Rest"}, NetworkRooms: []string{"All"}}
		q.hear("ABC", convoy, rest)
		q.join(q.user("D"))
		q.hear("D", convoy, rest)
		q.meetFor(time.Minute)
		if all := must(q.one("B").session().Rooms(t.Context())); len(all) != 2 {
			t.Fatalf("B's rooms: %+v", all)
		}
		q.in.ID = room.Default(q.network, "default", "Rest")
		q.wantMembers("BCD", "Rest:BCD")
		q.wantMembers("A", "none")
		q.in.ID = room.Default(q.network, "", "All")
		q.says("D", "new here")
		q.settle()
		q.wantTexts("ABCD", "new here")
		q.revoke(q.one("C").user)
		q.wantMembers("ABD", "All:ABD")

		for range chat.MaxInRoom - 2 {
			q.user("x")
		}
		q.a.rosterChanged()
		q.rest(2 * time.Second)
		_, err := q.write("A", "x")
		q.wantRefusal(err, chat.ErrRoomState, "a room has at most")
	})
}

func TestOldNodeInADefaultRoom(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.change(func() { q.one("C").user.old = true })
		q.hear("ABC", q.convoy("ABC", "Convoy"))
		q.says("A", "one")
		q.a.restart()
		q.says("A", "two")
		q.settle()
		if got := texts(q.one("C").with(q.one("A").user)); len(got) != 1 || !strings.Contains(got[0], "written in “Convoy”") {
			t.Errorf("C was told %q", got)
		}
		q.one("B").wantTexts(q.one("A").user)
	})
}

// A board is put back from a copy while its large default room goes on.
func TestRestoredDeviceInALargeDefaultRoom(t *testing.T) {
	tier.Sweep(t)
	const all = "ABCDEFGHIJKL"
	inSquad(t, len(all), func(t *testing.T, q *squad) {
		convoy := q.convoy(all, "Convoy")
		q.hear(all, convoy)
		early := q.one("C").node.copyFolder()
		q.says("A", "one")
		q.meetFor(3 * time.Minute)
		q.one("C").node.putBack(early, true)
		q.hear("C", convoy)
		for _, n := range q.nodes {
			n.rosterChanged()
		}
		q.meetFor(3 * time.Minute)
		q.says("B", "two")
		q.says("C", "three")
		q.meetFor(15 * time.Minute)
		q.wantTexts("ABCL", "one", "two", "three")
	})
}

func TestDefaultRoomInTheArchive(t *testing.T) {
	inSquad(t, 4, func(t *testing.T, q *squad) {
		q.nameEverywhere(q.one("D").user)
		for _, members := range []string{"ABD", "ABCD"} {
			q.hear("ABCD", q.convoy(members, "Convoy"))
			q.says("A", "one")
			q.settle()
			q.says("B", "two")
			q.settle()
		}
		var got []string
		for _, e := range q.one("D").queue(t) {
			if e.Room != nil {
				got = append(got, strings.Join(slices.Sorted(maps.Values(e.Room.Names)), ""))
			} else {
				got = append(got, e.Text)
			}
		}
		if !slices.Equal(got, []string{"AB", "one", "two", "ABC", "one", "two"}) {
			t.Errorf("the archive has %q", got)
		}
	})
}

// A policy can name somebody of whom nothing else has arrived.
func TestRoomOfASecurityGroup(t *testing.T) {
	inSquad(t, 4, func(t *testing.T, q *squad) {
		g := q.convoy("BCD")
		g.Members = append(g.Members, identity.UserID{0xff, 0xff, 0xff, 0xff})
		q.hear("A", g)
		q.revoke(q.one("D").user)
		groups := must(q.one("A").session().RoomDesk().SecurityGroups(t.Context()))
		q.in = must(q.one("A").session().CreateRoom(t.Context(), chat.RoomDraft{Edit: room.Edit{Title: new("T")}, Members: groups[0].Members})).In
		q.says("A", "one")
		q.settle()
		q.wantTexts("BC", "one")
		q.wantMembers("ABC", "T:ABCuser 777777ya")
	})
}
