package board

import (
	"context"
	"slices"

	"outrider/offline/typed"
)

// Clients address files and markers by callsign alone, so no two people may show the same.

// Called returns the people who have a track of that callsign.
func (ps *People) Called(callsign string) []PersonID {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.called(callsign)
}

func (ps *People) called(callsign string) (out []PersonID) {
	for id, list := range ps.tracks {
		if callsign != "" && slices.ContainsFunc(list[:], func(t *track) bool { return t != nil && typed.SameName(t.at.Callsign, callsign) }) {
			out = append(out, id)
		}
	}
	return out
}

// distinguish marks all tracks that share a callsign with fresh, so that they are shown with their
// owners' names, and resends the other tracks. A track stays marked while it keeps the callsign.
// The caller holds mu.
func (ps *People) distinguish(ctx context.Context, fresh *track) {
	ids := ps.called(fresh.at.Callsign)
	fresh.shared = len(ids) > 1
	if !fresh.shared {
		return
	}
	for _, id := range ids {
		for n, t := range ps.tracks[id] {
			if t != nil && !t.shared && typed.SameName(t.at.Callsign, fresh.at.Callsign) {
				t.shared = true
				for _, c := range ps.Desk.Screens() {
					ps.show(ctx, c, t, n)
				}
			}
		}
	}
}

func (ps *People) show(ctx context.Context, c Screen, t *track, n int) {
	at := t.at
	if t.shared {
		at.Callsign += " (" + t.of.Name + ")"
	}
	c.Show(ps.Track(t.of, n, c.TeamOf(ctx, t.of.ID), at))
}
