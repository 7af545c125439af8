package users

import (
	"strings"
	"testing"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/node/chat/internal/chat"
	"outrider/offline/deeplink"
)

func (q *squad) access(of string) chat.RoomAccess { return q.one(of).session().RoomDesk() }

func (q *squad) link(by string, life time.Duration) chat.RoomLink {
	return must(q.access(by).MakeLink(q.t.Context(), q.in, life))
}

func (q *squad) asks(who string, l chat.RoomLink) {
	q.t.Helper()
	for _, letter := range who {
		if r, err := q.access(string(letter)).Join(q.t.Context(), "look: "+l.Link); err != nil || r.Request != chat.RequestWaits || r.Title != "Convoy" {
			q.t.Fatalf("%c asks: %+v, %v", letter, r, err)
		}
	}
}

func (q *squad) wantAsking(at, want string) {
	q.t.Helper()
	for _, letter := range at {
		got := ""
		for _, a := range q.room(string(letter)).Asking {
			got += a.Name
		}
		if len(got) != len(want) || strings.Trim(want, got) != "" {
			q.t.Errorf("%c is asked by %q, want %q", letter, got, want)
		}
	}
}

func (q *squad) wantRequest(of string, want chat.RequestState) {
	q.t.Helper()
	if got := q.room(of).Request; got != want {
		q.t.Errorf("the request of %s is %q, want %q", of, got, want)
	}
}

// tells sends news in the room as a changed program would.
func (q *squad) tells(by, readers string, news content.RoomNews) {
	locked(q.t, q.one(by).session(), func(s *Session) error {
		e := must(s.parts.Epochs.EpochAmong(q.t.Context(), q.in, q.ids(readers), 0))
		news.Room = q.in.ID
		_, err := s.parts.Epochs.SendControl(q.t.Context(), e, content.TypeRoom, must(news.Encode()), 0, time.Hour)
		return err
	})
}

func TestJoiningByLink(t *testing.T) {
	inSquad(t, 6, func(t *testing.T, q *squad) {
		q.create(false, "BC")
		q.do("A", q.role("B", room.Moderator))
		q.says("A", "before")
		q.settle()
		l := q.link("C", time.Hour)
		q.asks("DE", l)
		q.asks("D", l)
		for _, d := range q.all {
			d.node.restart()
		}
		q.settle()
		q.wantAsking("AB", "DE")
		q.wantAsking("C", "")
		q.wantMembers("A", "Convoy:ABC")
		_, err := q.write("D", "x")
		q.wantRefusal(err, chat.ErrRole, "you have asked to join")
		_, err = q.access("C").Refuse(t.Context(), q.in, q.ids("E"))
		q.wantRefusal(err, chat.ErrRole, "only moderators")
		_, err = q.access("A").Refuse(t.Context(), q.in, q.ids("EF"))
		q.wantRefusal(err, chat.ErrNotFound, "does not ask")

		// Neither a member's refusal nor an outsider's request counts.
		token := must(deeplink.FindRoomLink[deeplink.Invitation](l.Link)).Token
		q.tells("C", "AB", content.RoomNews{Requests: []content.RoomRequest{{User: q.ids("E")[0], Link: [8]byte(token[:]), Answer: content.RoomRefused}}})
		q.tells("F", "AB", content.RoomNews{Requests: []content.RoomRequest{{User: q.ids("F")[0], At: 1}}})
		q.settle()
		q.wantAsking("AB", "DE")

		q.do("A", q.add("D"))
		must(q.access("B").Refuse(t.Context(), q.in, q.ids("E")))
		q.settle()
		q.says("A", "after")
		q.settle()
		q.wantAsking("AB", "")
		q.wantRequest("D", "")
		q.wantTexts("D", "after")
		q.wantRequest("E", chat.RequestRefused)

		// A link serves each person once.
		q.do("A", q.remove("D"))
		q.settle()
		q.asks("DE", l)
		q.settle()
		q.wantAsking("AB", "")
		q.wantRequest("D", chat.RequestLinkEnded)
		q.wantRequest("E", chat.RequestRefused)
		q.asks("E", q.link("A", time.Hour))
		q.settle()
		q.wantAsking("AB", "E")

		q.off(61 * 24 * time.Hour)
		q.wantAsking("AB", "")
		if cs := must(q.one("E").session().Conversations(t.Context())); len(cs) != 0 {
			t.Errorf("E still has %+v", cs)
		}
	})
}

func TestLinksEnd(t *testing.T) {
	inSquad(t, 6, func(t *testing.T, q *squad) {
		q.create(true, "B")
		q.settle()
		revoked, short, left := q.link("A", time.Hour), q.link("A", time.Minute), q.link("B", time.Hour)
		guessed := must(deeplink.FindRoomLink[deeplink.Invitation](q.link("A", time.Hour).Link))
		guessed.Token[23]++
		q.asks("C", revoked)
		q.asks("D", short)
		q.asks("E", left)
		q.asks("F", chat.RoomLink{Link: must(deeplink.RoomLink(guessed))})
		if r := must(q.access("A").RevokeLink(t.Context(), q.in, revoked.ID)); len(r.Links) != 2 {
			t.Errorf("links: %+v", r.Links)
		}
		q.do("B", leave)
		q.rest(2 * time.Minute)
		q.settle()
		q.wantAsking("A", "")
		for _, asker := range []string{"C", "D", "E"} {
			q.wantRequest(asker, chat.RequestLinkEnded)
		}
		foreign, hostile := guessed, guessed
		foreign.Network[0]++
		hostile.Title = strings.Repeat("x", 200)
		for text, want := range map[string]string{
			short.Link: "has expired", "hello": "not an invite link of a group", left.Link[:60]: "damaged",
			must(deeplink.RoomLink(foreign)): "another network", must(deeplink.RoomLink(hostile)): "damaged",
		} {
			_, err := q.access("C").Join(t.Context(), text)
			q.wantRefusal(err, chat.ErrInvalid, want)
		}

		for range 5 { // those that are over make room
			must(q.access("A").RevokeLink(t.Context(), q.in, ""))
			for range chat.MaxRoomLinks {
				q.link("A", time.Hour)
			}
		}
		_, err := q.access("A").MakeLink(t.Context(), q.in, time.Hour)
		q.wantRefusal(err, chat.ErrRoomState, "revoke one")
	})
}

func TestMemberFloodsTheDoor(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(true, "B")
		q.settle()
		for batch := range byte(10) {
			var news content.RoomNews
			for i := range byte(content.MaxRoomRequests) {
				news.Requests = append(news.Requests, content.RoomRequest{User: [16]byte{1, batch, i}, At: 1 << 60})
			}
			q.tells("B", "A", news)
		}
		q.says("B", "goes on")
		q.settle()
		q.wantTexts("A", "goes on")
		if asking := q.room("A").Asking; len(asking) != 512 || asking[0].At.After(time.Now()) {
			t.Errorf("%d ask", len(asking))
		}
	})
}
