package compat

import (
	"math"
	"slices"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// Live positions and receipts have header flags that releases 1 and 2 do not know.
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

// Positions to several readers have a serial in their header, which release 2 does not know.
func TestReleasesShowASeriesOfPositions(t *testing.T) { withGroupReleases(t, showsASeriesOfPositions) }

func showsASeriesOfPositions(t *testing.T, was, is string) {
	ctx, cancel := withLimit(t)
	defer cancel()
	p, carol := newPair(t, ctx, is, was), newSide(t, ctx, "carol", is)
	p.alice.invites(t, ctx, carol)
	must(t, carol.Up(ctx))
	carol.login(t, ctx)
	p.alice.knows(t, ctx, "carol")
	var group wire.Room
	must(t, p.alice.API.Do(ctx, "POST", "/v1/rooms", wire.NewRoom{RoomSettings: wire.RoomSettings{Title: new("Patrol")}, Group: true, Members: []string{"bob", "carol"}}, &group))
	for _, lat := range []float64{48.25, 48.5, 48.75} {
		must(t, p.alice.API.Do(ctx, "POST", "/v1/locations", map[string]any{"in": group.In, "lat": lat, "lon": 11.5, "live": true}, nil))
		for _, s := range []side{p.bob, carol} {
			must(t, scenario.Poll(ctx, "the position at "+s.user+"'s node", func() (bool, error) {
				var r wire.Room
				if err := s.API.Do(ctx, "GET", "/v1/rooms/"+group.In, nil, &r); err != nil {
					return false, err
				}
				var page wire.MessagePage
				err := s.API.Do(ctx, "GET", "/v1/conversations/"+r.Conversation+"/messages", nil, &page)
				return slices.ContainsFunc(page.Messages, func(m wire.Message) bool { return m.Location != nil && math.Abs(m.Location.Lat-lat) < .01 }), err
			}))
		}
	}
}
