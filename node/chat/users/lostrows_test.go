package users

import (
	"slices"
	"testing"
	"time"

	"outrider/node/chat/internal/chat"
)

// A disk that loses the messages in the store costs nothing that somebody else
// still has: their authors give them again. What burned or was recalled stays
// gone, and what is whole is not sent again.
func TestLostRowsComeAgain(t *testing.T) {
	withAndWithoutRepair(t, func(t *testing.T, p *pair) {
		kept := p.db.text(p.alice, "one")
		if _, err := p.db.session().Send(t.Context(), chat.Draft{To: with(p.alice.id), Text: "burns", Burn: time.Minute}); err != nil {
			t.Fatal(err)
		}
		taken := p.db.text(p.alice, "taken back")
		p.db.text(p.alice, "three")
		p.settle()
		p.da.text(p.bob, "mine")
		for _, m := range p.da.with(p.bob) {
			if m.Text != "burns" {
				continue
			}
			if _, err := p.da.session().Read(t.Context(), m.ID); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := p.db.session().Recall(t.Context(), taken.ID); err != nil {
			t.Fatal(err)
		}
		p.meetFor(3 * time.Minute)

		p.a.down()
		p.a.mu.Lock()
		clear(p.a.store.rows)
		p.a.store.damages++
		p.a.mu.Unlock()
		p.a.up()
		p.da.unlock()
		if got := p.da.with(p.bob); len(got) != 0 {
			t.Fatalf("%d messages lived through it", len(got))
		}
		p.meetFor(3 * time.Minute)
		if got := texts(p.da.with(p.bob)); !slices.Contains(got, "one") || !slices.Contains(got, "three") || slices.Contains(got, "burns") || slices.Contains(got, "taken back") {
			t.Errorf("after the damage Alice has %q", got)
		}
		p.db.wantState(kept.ID, chat.StateDelivered)

		sealed := func() [16]byte {
			r, err := p.db.session().parts.Hist.Get(kept.ID)
			if err != nil {
				t.Fatal(err)
			}
			return r.Sealed.ID
		}
		before := sealed()
		p.a.restart()
		p.meetFor(3 * time.Minute)
		if sealed() != before {
			t.Error("the message was given again without need")
		}
	})
}
