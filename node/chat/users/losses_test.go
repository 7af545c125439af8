package users

import (
	"testing"

	"outrider/field-tests/tier"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

func TestOnlyWhatWasNeverSentCountsAsLost(t *testing.T) {
	tier.Slow(t)
	scene(t, func(t *testing.T, p *pair) {
		p.b.svc.Lock(p.bob.id) // so there are no receipts
		p.a.hide(p.bob)
		p.da.wantState(p.da.text(p.bob, "sent after a wait").ID, chat.StateWaiting)
		p.a.show(p.bob)
		p.settle()
		p.da.text(p.bob, "sent at once")
		s := p.da.session()
		for range 2 {
			must(s.Send(t.Context(), chat.Draft{To: with(identity.UserID{0xee}), Text: "waits for keys"}))
		}
		if err := p.a.svc.countUnsent(t.Context(), s.User, s.User); err != nil {
			t.Fatal(err)
		}
		p.a.restart()
		if got := must(p.da.session().Refused(t.Context())); len(got) != 1 || got[0].Code != chat.RefusedUnsent || got[0].Count != 2 {
			t.Errorf("told %+v, want 2 unsent", got)
		}
		p.a.svc.Lock(p.alice.id)
		p.rest(lossNotice)
		p.da.unlock()
		p.da.wantHeldBack("")
	})
}
