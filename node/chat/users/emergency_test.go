package users

import (
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// growTo adds users without devices until the network has that many, and returns them.
func (q *squad) growTo(users int) (added []identity.UserID) {
	for range users - len(q.users) {
		added = append(added, q.user("x").id)
	}
	for _, n := range q.nodes {
		n.rosterChanged()
	}
	q.rest(2 * time.Second)
	return added
}

func (d *device) emergency(to identity.Conversation, body string) (chat.Item, error) {
	time.Sleep(time.Millisecond) // of the test's own clock: each version is later than the one before
	return d.tryItem(chat.ItemDraft{To: to, Key: "sos", Body: []byte(body), Personal: true, Precedence: bundle.Flash})
}

func TestEmergencyInTheLargestRoomOfAll(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.growTo(chat.MaxInRoom)
		if got := must(q.one("A").emergency(toAll, "help")); !got.Everybody || got.StandIn {
			t.Errorf("the emergency is %+v, want it in the room of all", got)
		}
		q.settle()
		q.wantItems("BC", "sos=help:A")
	})
}

func TestEmergencyInANetworkTooLargeForOneRoom(t *testing.T) {
	inSquad(t, 6, func(t *testing.T, q *squad) {
		a := q.one("A")
		q.hear("ABCDEF", q.convoy("ABCD", "Convoy"))
		q.create(true, "B") // reaches nobody else
		q.create(true, "E")
		q.settle()
		strangers := q.growTo(chat.MaxInRoom + 1)

		first, err := a.emergency(toAll, "help")
		if err != nil || first.Everybody || !first.StandIn || first.Readers != 3 {
			t.Fatalf("raised %+v, %v; want the item in the convoy's room", first, err)
		}
		q.settle()
		q.wantItems("BCDE", "sos=help:A")
		q.wantItems("F", "")

		must(a.emergency(first.In, "moved"))
		q.settle()
		q.wantItems("BCDE", "sos=moved:A")

		for _, i := range a.items("map") {
			must(a.emergency(i.In, ""))
		}
		q.settle()
		q.wantItems("ABCDE", "")

		_, err = q.one("F").emergency(toAll, "help")
		q.wantRefusal(err, chat.ErrRoomState, "more than 500 users, so an emergency goes to your groups")
		_, err = a.tryItem(chat.ItemDraft{Key: "marker", Body: []byte("x")})
		q.wantRefusal(err, chat.ErrRoomState, "the network has 501 users")
		_, err = a.session().BroadcastPosition(t.Context(), chat.Location{}, time.Hour, strangers)
		q.wantRefusal(err, chat.ErrRoomState, "the network has 501 users")
	})
}
