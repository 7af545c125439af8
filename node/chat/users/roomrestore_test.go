package users

import (
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/node/chat/internal/chat"
)

// afterRestore is a room from which A has removed D, and then A's node is restored from an earlier backup.
func afterRestore(t *testing.T, do func(t *testing.T, q *squad)) {
	inSquad(t, 4, func(t *testing.T, q *squad) {
		q.create(false, "BCD")
		q.says("A", "one")
		q.meetFor(5 * time.Minute)
		backup := q.a.copyFolder()
		q.do("A", q.remove("D"))
		q.among("ABC")
		for _, d := range q.who("ABC") { // the news does not come again by itself, and D never had it
			d.node.change(func() { clear(d.node.held) })
		}
		q.a.putBack(backup, true)
		q.rest(time.Second)
		do(t, q)
	})
}

func TestARestoredNodeCatchesUpBeforeItWrites(t *testing.T) {
	afterRestore(t, func(t *testing.T, q *squad) {
		m := q.says("A", "secret")
		if m.State != chat.StateWaiting || m.Reason.Code != "catching_up" {
			t.Errorf("at once: %s, %+v", m.State, m.Reason)
		}
		q.among("AD") // the answer of one who does not know of the removal
		q.a.restart()
		q.one("A").wantState(m.ID, chat.StateWaiting)
		q.settle()
		q.settle()
		q.wantMembers("A", "Convoy:ABC")
		q.wantTexts("BC", "one", "secret")
		q.wantTexts("D", "one")
	})
}

func TestARestoredNodeThatGetsNoAnswer(t *testing.T) {
	for _, end := range []func(*squad, chat.Message){
		func(q *squad, m chat.Message) { must(q.one("A").session().Retry(q.t.Context(), m.ID)) },
		func(q *squad, _ chat.Message) { q.off(24 * time.Hour) },
	} {
		afterRestore(t, func(t *testing.T, q *squad) {
			a := q.one("A")
			m, flash := q.says("A", "routine"), must(a.session().Send(t.Context(), chat.Draft{To: q.in, Text: "contact", Precedence: bundle.Flash}))
			a.wantState(flash.ID, chat.StateWaiting)
			q.rest(2 * time.Minute)
			a.wantState(flash.ID, chat.StateQueued)
			a.wantState(m.ID, chat.StateWaiting)
			end(q, m)
			a.wantState(m.ID, chat.StateQueued)
		})
	}
}
