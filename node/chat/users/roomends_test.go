package users

import (
	"testing"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
	"outrider/offline/deeplink"
)

var deletion = room.Change{Kind: envelope.OpSetPolicy, Delete: true}

func TestDeletedRoom(t *testing.T) {
	inSquad(t, 4, func(t *testing.T, q *squad) {
		q.create(false, "BC")
		q.do("A", q.role("B", room.Moderator))
		q.settle()
		q.wantRefusal(q.try("B", deletion), chat.ErrRole, "only its owner")
		q.says("C", "in time")
		q.rest(time.Minute)
		q.do("A", deletion)
		q.rest(time.Minute)
		q.says("C", "too late")
		q.do("B", q.add("D"))
		q.meetFor(10 * time.Minute)
		q.revoke(q.one("A").user) // the others have confirmed it
		q.b.restart()
		for _, who := range []string{"B", "C", "D"} {
			if r := q.room(who); !r.Deleted || r.Role != room.Outside || r.MayWrite {
				t.Errorf("%s sees %+v", who, r)
			}
			_, err := q.write(who, "x")
			q.wantRefusal(err, chat.ErrRoomState, "has deleted it")
			q.wantRefusal(q.try(who, set(room.Edit{Title: new("x")})), chat.ErrRoomState, "has deleted it")
		}
		q.wantTexts("B", "in time")
		q.off(68 * 24 * time.Hour)
		q.wantMembers("BCD", "none")
	})
}

func TestOnlyMemberLeaves(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		for _, group := range []bool{true, false} {
			q.create(group, "")
			q.link("A", time.Hour)
			q.do("A", leave)
			q.rest(2 * time.Minute)
			q.a.restart()
			if cs := must(q.one("A").session().Conversations(t.Context())); len(cs) != 0 || q.members(q.one("A")) != "none" {
				t.Errorf("still there: %+v", cs)
			}
		}
	})
}

func TestLastMembersDeletionIsArchived(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		second := q.join(q.one("A").user)
		q.settle()
		q.nameEverywhere(q.one("C").user)
		q.meetFor(time.Minute)
		q.create(true, "B")
		q.settle()
		q.do("A", q.remove("B"))
		q.settle()
		q.do("A", leave)
		q.meetFor(time.Minute)
		entries := q.one("C").queue(t)
		if last := entries[len(entries)-1]; !last.Room.After.Deleted || last.Room.Before.Deleted || last.From.Name != "A" {
			t.Errorf("the archive ends with %+v", last.Room)
		}
		if r, _ := second.session().Room(t.Context(), q.in); !r.Deleted || q.room("B").Deleted {
			t.Errorf("A's other device sees %+v, and B %+v", r, q.room("B"))
		}
	})
}

// signs answers a petition as an admin's node does.
func (q *squad) signs(petition string, key identity.PrivateKey, chain identity.Chain) string {
	p := must(deeplink.FindRoomLink[deeplink.Petition](petition))
	op := must(room.ReadPetition(q.network, p.Create, p.Owner, p.Parents)).Op
	op.Sent = uint64(time.Now().UnixMilli())
	return must(deeplink.RoomLink(deeplink.Appointment{Op: must(envelope.SignOp(q.network, key, op)).Raw, Admin: chain.Marshal()}))
}

func TestAdminNamesAnOwner(t *testing.T) {
	inSquad(t, 4, func(t *testing.T, q *squad) {
		q.create(false, "BC")
		q.meetFor(5 * time.Minute)
		q.revoke(q.one("A").user)
		_, err := q.access("C").Petition(t.Context(), q.in, q.ids("D")[0])
		q.wantRefusal(err, chat.ErrNotFound, "not a member")
		petition := must(q.access("C").Petition(t.Context(), q.in, q.ids("B")[0]))
		c, other := q.one("C").keys, newWorld(t)
		for answer, want := range map[string]string{
			petition:                             "for an admin to sign",
			q.signs(petition, c.Device, c.Chain): "an admin of this network",
			q.signs(petition, other.admin, identity.Chain{other.cert}): "an admin of this network",
			q.signs(petition, c.Device, identity.Chain{q.cert}):        "not signed by the issuer",
		} {
			_, err := q.access("C").Accept(t.Context(), answer)
			q.wantRefusal(err, chat.ErrInvalid, want)
		}
		answer := q.signs(petition, q.admin, identity.Chain{q.cert})
		must(q.access("C").Accept(t.Context(), answer))
		if steps := must(q.access("C").Accept(t.Context(), answer)).Steps; len(steps) != 3 || !steps[2].Admin {
			t.Errorf("steps: %+v", steps)
		}
		q.settle()
		q.b.restart()
		q.do("B", q.add("D"))
		q.settle()
		q.wantMembers("BCD", "Convoy:BCD")

		// What the admin did in time outlasts the key; what comes later does not count.
		late := q.signs(must(q.access("C").Petition(t.Context(), q.in, q.ids("C")[0])), q.admin, identity.Chain{q.cert})
		for _, n := range q.nodes {
			n.change(func() { n.store.adminRevoked = true })
		}
		_, err = q.access("C").Accept(t.Context(), late)
		q.wantRefusal(err, chat.ErrInvalid, "an admin of this network")
		q.meetFor(time.Minute)
		for _, who := range []string{"B", "C", "D"} {
			if m := q.room(who).Members[0]; m.Name != "B" || m.Role != room.Owner {
				t.Errorf("%s sees %+v", who, m)
			}
		}
	})
}
