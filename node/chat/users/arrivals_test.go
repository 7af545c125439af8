package users

import (
	"testing"

	"outrider/node/chat/internal/chat"
)

func TestAWithheldMessageArrivesAgainWhenReleased(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		var cursor uint64
		next := func() chat.Message {
			t.Helper()
			p.settle()
			p.settle()
			list, at, err := p.db.session().Arrivals(t.Context(), cursor, 10)
			if cursor = at; err != nil || len(list) != 1 {
				t.Fatalf("%d messages, %v", len(list), err)
			}
			return list[0]
		}
		p.b.rule(p.bob, noPlace)
		p.da.place(t, p.bob, false)
		p.da.place(t, p.bob, true) // live positions are never listed
		held := next()
		p.b.restart()
		p.b.rule(p.bob, chat.Policy{})
		if freed := next(); held.Location != nil || freed.Location == nil || freed.ID != held.ID {
			t.Errorf("withheld %+v, released %+v", held, freed)
		}
	})
}
