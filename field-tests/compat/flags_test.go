package compat

import (
	"testing"

	"outrider/field-tests/scenario"
)

// Live positions and receipts have header flags that earlier releases do not know.
func TestOldNodeOpensFlaggedBundles(t *testing.T) { withEachRelease(t, opensFlaggedBundles) }

func opensFlaggedBundles(t *testing.T, old, now string) {
	ctx, cancel := withLimit(t)
	defer cancel()
	p := newPair(t, ctx, now, old)
	await := func(s side, id, state string) {
		t.Helper()
		must(t, scenario.Poll(ctx, s.user+"'s message to be "+state, func() (bool, error) {
			m, err := s.API.Message(ctx, id)
			return m.State == state, err
		}))
	}
	var position scenario.Message
	must(t, p.alice.API.Do(ctx, "POST", "/v1/locations", map[string]any{"to": "bob", "lat": 48.1, "lon": 11.5, "live": true}, &position))
	await(p.alice, position.ID, "delivered")

	text, err := p.bob.API.Send(ctx, "alice", "seen")
	must(t, err)
	await(p.bob, text.ID, "delivered")
	inbox, err := p.alice.API.Inbox(ctx)
	must(t, err)
	for _, m := range inbox {
		must(t, p.alice.API.Do(ctx, "POST", "/v1/messages/"+m.ID+"/read", nil, nil))
	}
	await(p.bob, text.ID, "read")
}
