package users

import (
	"testing"

	"outrider/node/chat/internal/chat"
)

func TestFrozenMemberGetsNoKeyUntilAnAdminDecides(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		q.create(true, "BC")
		q.says("A", "before")
		q.settle()
		freeze := func(frozen bool) {
			c := q.one("C").user
			q.change(func() { c.frozen = frozen })
			for _, d := range q.all {
				d.node.rosterChanged()
			}
			q.settle()
		}
		freeze(true)
		m := q.says("A", "meanwhile")
		q.settle()
		if q.opens("C", "A", m) {
			t.Error("the room's earlier key was used again")
		}
		q.wantTexts("B", "before", "meanwhile")
		freeze(false)
		q.one("A").wantState(m.ID, chat.StateDelivered)
		q.wantTexts("C", "before", "meanwhile")
	})
}
