package users

import (
	"strings"
	"testing"
	"time"

	"outrider/node/chat/internal/chat"
)

// With the switch off at either end nobody hears that a message was read, nor that it was not.
func TestM14ReadReceiptsFollowThePolicy(t *testing.T) {
	for _, off := range []string{"A", "B"} {
		inSquad(t, 10, func(t *testing.T, q *squad) {
			a, b := q.one("A"), q.one("B")
			second := q.join(b.user)
			q.settle()
			q.one(off).node.rule(q.one(off).user, chat.Policy{NoReadReceipts: "quiet"})
			a.node.rule(q.one(off).user, chat.Policy{NoReadReceipts: "quiet"})
			q.create(false, ten)
			direct := must(a.session().Send(t.Context(), chat.Draft{To: with(b.user.id), Text: "direct", TTL: 3 * time.Minute}))
			burning := must(a.session().Send(t.Context(), chat.Draft{To: with(b.user.id), Text: "burning", Burn: time.Hour}))
			inRoom := q.says("A", "room")
			q.settle()
			if off == "B" { // the author's node would show what it is told
				a.node.rule(a.user, chat.Policy{})
			}
			for _, m := range append(b.with(a.user), q.messages(b)...) {
				must(b.session().Read(t.Context(), m.ID))
			}
			q.tallied(11)
			a.wantState(direct.ID, chat.StateDelivered)
			a.wantState(burning.ID, chat.StateRead)
			if got := reach(a.message(inRoom.ID)); strings.Count(got, "delivered") != 9 {
				t.Errorf("off at %s: %s", off, got)
			}
			for _, m := range append(second.with(a.user), q.messages(second)...) {
				if m.Unread {
					t.Errorf("off at %s: %q is unread on the reader's other device", off, m.Text)
				}
			}
			q.rest(4 * time.Minute)
			a.wantTexts(b.user, "burning") // and no note that the other ended unread
		})
	}
}
