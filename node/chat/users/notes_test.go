package users

import (
	"bytes"
	"testing"
	"time"

	"outrider/node/chat/internal/chat"
)

// wantAtRest wants that a device looks after no message any more.
func (d *device) wantAtRest() {
	d.node.w.t.Helper()
	locked(d.node.w.t, d.session(), func(s *Session) error {
		if n := len(s.parts.Undelivered.Ids); n > 0 {
			d.node.w.t.Errorf("%s still looks after %d messages", d.user.name, n)
		}
		return nil
	})
}

func TestNotesOfOneDeviceStayThere(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		before := p.a.count()
		m := p.da.send(chat.Draft{To: with(p.alice.id), Text: "fuel", TTL: time.Hour})
		other := p.da.text(p.alice, "water")
		must(p.da.talk().Edit(t.Context(), m.ID, "fuel at six"))
		must(0, p.da.talk().Delete(t.Context(), other.ID))
		p.a.restart()
		p.da.mark(m.In, chat.MarkChange{Pinned: new(true)})
		p.da.wantState(m.ID, chat.StateRead)
		p.da.wantListed("Alice 0/0")
		p.da.wantFound("fuel", "fuel at six")
		if p.da.wantAtRest(); p.a.count() != before {
			t.Error("a note has left the node")
		}
		p.rest(2 * time.Hour)
		p.da.wantTexts(p.alice)
	})
}

func TestNotesReachOwnDevicesWhenThoseUnderstand(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		a, ctx, content := q.one("A"), t.Context(), noise(70_000)
		second, self := q.another(a.user), with(a.user.id)
		q.setOld("A", true)
		m := a.text(a.user, "at six")
		q.settle()
		second.wantTexts(a.user)
		q.setOld("A", false)
		gone := second.text(a.user, "wrong")
		sendFile(t, a, a.user, "map.png", content)
		must(a.talk().Edit(ctx, m.ID, "at seven"))
		q.settle()
		must(second.session().Recall(ctx, gone.ID))
		q.settle()
		wantSeen(t, self, []*device{a, second}, "at seven [edited]", "[recalled]", "")
		if f := must(second.session().Files(ctx, chat.MessageID{}, 1)); !bytes.Equal(readAll(t, second.session(), f[0].ID), content) {
			t.Error("the file differs")
		}
		q.settle()
		for _, d := range []*device{a, second} {
			d.wantListed("A 0/0")
			d.wantAtRest()
		}
		q.one("B").wantListed("")
	})
}

func TestNotesAreArchived(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		a, keeper := q.one("A"), q.one("B")
		q.nameEverywhere(keeper.user)
		a.text(a.user, "fuel")
		sendFile(t, a, a.user, "map.png", noise(10))
		q.settle()
		if got := keeper.queue(t); len(got) != 2 || got[0].Text != "fuel" || got[1].File == nil {
			t.Errorf("the archive has %+v", got)
		}
		a.wantAtRest()
		keeper.wantListed("")
	})
}
