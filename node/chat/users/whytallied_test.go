package users

import (
	"slices"
	"testing"

	"outrider/mesh/bundle"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/say"
)

func TestWhySaysThatTicksComeLate(t *testing.T) {
	inSquad(t, 10, func(t *testing.T, q *squad) {
		late := func(p bundle.Precedence) string {
			s := q.one("A").session()
			m := must(s.Send(t.Context(), chat.Draft{To: q.in, Text: "report", Precedence: p}))
			q.among("AB")
			facts := must(s.Why(t.Context(), m.ID)).Facts
			if i := slices.IndexFunc(facts, func(f say.Sentence) bool { return f.Code == "tallied" }); i >= 0 {
				return facts[i].String()
			}
			return ""
		}
		q.create(false, "BC")
		if got := late(bundle.Routine); got != "" {
			t.Errorf("among three: %s", got)
		}
		q.create(false, ten)
		if got := late(bundle.Priority); got != "Receipts in a large room are batched, so each can come up to 16 s late." {
			t.Errorf("among ten: %q", got)
		}
		if got := late(bundle.Immediate); got != "" {
			t.Errorf("IMMEDIATE: %s", got)
		}
	})
}
