package users

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// ops returns the operations of the room on a device's disk in their order, and the keys of their values.
func (q *squad) ops(at string) (ops []envelope.SignedOp, keys []string) {
	locked(q.t, q.one(at).session(), func(s *Session) error {
		byNumber := map[int]envelope.SignedOp{}
		for p, err := range s.Cfg.Store.List(history.BucketChat, s.parts.Hist.Key(history.KindRoom)) {
			var v struct {
				Op     []byte `cbor:"3,keyasint"`
				Number int    `cbor:"4,keyasint"`
			}
			if err == nil && s.parts.Hist.OpenValue(p.Key, p.Value, &v) == nil && v.Op != nil {
				byNumber[v.Number] = must(envelope.ParseSignedOp(q.network, v.Op))
			}
		}
		for i := range len(byNumber) {
			op := byNumber[i]
			ops, keys = append(ops, op), append(keys, s.parts.Hist.RoomKey(q.in.ID, op.Hash[:]))
		}
		return nil
	})
	return ops, keys
}

// B removes C while A takes B's right to it, and D sees it in time.
func TestUnsettledRemovalIsRepeated(t *testing.T) {
	inSquad(t, 5, func(t *testing.T, q *squad) {
		q.create(false, "BCDE")
		q.do("A", q.role("BC", room.Moderator))
		q.meetFor(10 * time.Minute)
		q.do("B", q.remove("C"))
		q.do("A", q.role("B", room.Member))
		for range 10 {
			q.among("BD")
			q.rest(time.Minute)
		}
		for range 20 {
			q.among("ABDE")
			q.rest(time.Minute)
		}
		removals := func() (by string) {
			for _, s := range q.room("E").Steps {
				if s.Kind == envelope.OpRemove && !s.Void {
					by += s.By.Name
				}
			}
			return by
		}
		if got := removals(); got != "BA" {
			t.Errorf("C was removed by %q, want by B and once again by A", got)
		}
		// C has heard nothing. Without the repetition this would put E out.
		q.do("C", q.remove("E"))
		q.meetFor(30 * time.Minute)
		q.wantMembers("ABDE", "Convoy:ABDE")
		if got := removals(); got != "BA" {
			t.Errorf("removals by %q", got)
		}
	})
}

func TestDiskLosesAnOperation(t *testing.T) {
	for lost, name := range []string{"the first", "the member's own addition", "one in between", "the last"} {
		t.Run(name, func(t *testing.T) {
			inSquad(t, 4, func(t *testing.T, q *squad) {
				q.create(true, "BC")
				q.do("A", q.add("D"))
				q.do("A", q.remove("C"))
				q.says("A", "before")
				q.settle()
				_, keys := q.ops("B")
				q.b.change(func() { delete(q.b.store.kv, history.BucketChat+"\x00"+keys[lost]) })
				for range 2 {
					q.b.restart()
					if _, err := q.write("B", "at once"); err == nil {
						t.Error("B has forgotten a removal, and writes to who is out")
					}
					q.rest(2 * time.Minute)
				}
				if lost > 0 { // else B knows of no room until somebody writes
					q.meetFor(2 * time.Minute)
					q.wantMembers("B", "Convoy:ABD")
				}
				q.says("D", "after")
				q.meetFor(15 * time.Minute)
				q.b.restart()
				q.wantMembers("ABD", "Convoy:ABD")
				q.says("B", "back")
				q.settle()
				for _, d := range q.who("ABD") {
					if got := texts(q.messages(d)); !slices.Contains(got, "before") || !slices.Contains(got, "after") || !slices.Contains(got, "back") {
						t.Errorf("%s has %q", d.user.name, got)
					}
				}
			})
		})
	}
}

func TestOnePersonBrings128Rooms(t *testing.T) {
	tier.Slow(t)
	inSquad(t, 3, func(t *testing.T, q *squad) {
		for range chat.MaxRoomsOfOne + 1 {
			q.create(true, "B")
		}
		q.settle()
		q.b.restart()
		must(q.one("C").session().CreateRoom(t.Context(), chat.RoomDraft{Edit: room.Edit{Title: new("Other")}, Members: q.ids("B")}))
		q.meetFor(2 * time.Minute)
		titles := map[string]int{}
		for _, r := range must(q.one("B").session().Rooms(t.Context())) {
			titles[r.Title]++
		}
		if titles["Convoy"] != chat.MaxRoomsOfOne || titles["Other"] != 1 {
			t.Errorf("B has %v", titles)
		}
	})
}

func TestUserHas1024Rooms(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		draft := chat.RoomDraft{Edit: room.Edit{Title: new("T")}}
		locked(t, q.one("A").session(), func(s *Session) (err error) {
			for i := 0; i < chat.MaxRooms && err == nil; i++ {
				q.in, _, err = s.parts.Rooms.Create(t.Context(), draft)
			}
			return err
		})
		_, err := q.one("A").session().CreateRoom(t.Context(), draft)
		q.wantRefusal(err, chat.ErrRoomState, "1024 groups and rooms")
		own := q.in
		draft.Members = q.ids("A")
		q.in = must(q.one("B").session().CreateRoom(t.Context(), draft)).In
		q.says("B", "waits")
		q.settle()
		q.wantMembers("A", "none")
		must(q.one("A").session().ChangeRoom(t.Context(), own, deletion))
		q.rest(3 * time.Minute)
		q.wantTexts("A", "waits")
	})
}

// floods lets C send A operations that follow the addition, or a parent that never comes.
func (q *squad) floods(n uint64, orphans bool) {
	ops, _ := q.ops("C")
	add := ops[1].Hash
	op := envelope.Op{Kind: envelope.OpMerge, Conversation: q.in.ID, Parents: [][32]byte{add}, Body: must(identity.Marshal(map[int][]byte{1: add[:]}))}
	if orphans {
		op.Parents[0][0]++
	}
	var news content.RoomNews
	for i := range n {
		binary.BigEndian.PutUint64(op.Nonce[:], i)
		if news.Ops = append(news.Ops, must(envelope.SignOp(q.network, q.one("C").keys.Device, op)).Raw); len(news.Ops) == 200 {
			q.tells("C", "A", news)
			news.Ops = nil
		}
	}
	q.among("AC")
}

func TestOperationsWithoutParentsHoldUpTheirSenderOnly(t *testing.T) {
	tier.Slow(t)
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(true, "BC")
		q.settle()
		q.floods(4200, true)
		q.do("C", set(room.Edit{Description: new("of C")}))
		q.do("B", set(room.Edit{Title: new("North")}))
		q.settle()
		if r := q.room("A"); r.Title != "North" || r.Description != "" {
			t.Errorf("A sees %+v", r.Settings)
		}
	})
}

// ROOM_FLOOD asks for more operations, as 100000.
func TestFloodOfAMember(t *testing.T) {
	tier.Slow(t)
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(false, "BC")
		q.settle()
		q.floods(must(strconv.ParseUint(cmp.Or(os.Getenv("ROOM_FLOOD"), "3000"), 10, 32)), false)
		if ops, _ := q.ops("A"); len(ops) > 2100 {
			t.Errorf("A keeps %d", len(ops))
		}
		q.a.change(func() {
			waiting := 0
			for _, h := range q.a.held {
				if !h.own && !h.consumed && q.a.watched[h.b.Header.Tag] {
					waiting++
				}
			}
			if waiting > 0 {
				t.Errorf("A tries %d messages again every minute", waiting)
			}
		})
		q.do("A", q.remove("C"))
		q.says("A", "goes on")
		q.among("AB")
		q.wantMembers("AB", "Convoy:AB")
		q.wantTexts("B", "goes on")
	})
}

func TestRosterOf600AndTwoDirectionsOfWriting(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		q.create(true, "B")
		crowd := room.Change{Kind: envelope.OpAdd, Role: room.Member}
		for i := range 600 {
			crowd.Users = append(crowd.Users, identity.UserID{1, byte(i >> 8), byte(i)})
		}
		q.wantRefusal(q.try("A", crowd), chat.ErrInvalid, fmt.Sprintf("602 people; a group or room has at most %d", chat.MaxInRoom))
		crowd.Kind, crowd.Role = envelope.OpRemove, room.Outside
		crowd.Users = append(crowd.Users, q.ids("B")...)
		q.wantRefusal(q.try("A", crowd), chat.ErrNotFound, "not a member")
		q.wantRefusal(q.try("A", set(room.Edit{Description: new(strings.Repeat("x", 1<<20))})), chat.ErrInvalid, "at most 1024")
		q.do("A", set(room.Edit{Title: new("Convoy \u202eשיירה\u2066 3")}))
		q.settle()
		q.wantMembers("AB", "Convoy שיירה 3:AB")
	})
}

// One operation names room.MaxNamed people; a change names as many as a room has.
func TestChangesOfAFullRoom(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		var crowd []identity.UserID
		for i := range chat.MaxInRoom - 2 {
			crowd = append(crowd, identity.UserID{1, byte(i >> 8), byte(i)})
		}
		q.hear("A", chat.SecurityGroup{Name: "crowd", Members: crowd})
		q.in = must(q.one("A").session().CreateRoom(t.Context(), chat.RoomDraft{Edit: room.Edit{Title: new("T")}, Members: append(q.ids("B"), crowd...)})).In
		has := func(want int) {
			t.Helper()
			if q.settle(); len(q.room("B").Members) != want {
				t.Errorf("%d members, want %d", len(q.room("B").Members), want)
			}
		}
		has(chat.MaxInRoom)
		q.do("A", room.Change{Kind: envelope.OpRemove, Users: crowd})
		has(2)
		q.do("A", room.Change{Kind: envelope.OpAdd, Users: crowd, Role: room.Member})
		has(chat.MaxInRoom)
	})
}

func TestRoomShowsAChangedKey(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(true, "BC")
		q.meetFor(time.Minute) // until all have seen the first key
		q.change(func() { q.one("C").user.key = must(identity.NewPrivateKey()) })
		for _, m := range q.room("B").Members {
			if m.KeyChanged != (m.Name == "C") || m.AddedBy.Name != "A" {
				t.Errorf("%+v", m)
			}
		}
	})
}
