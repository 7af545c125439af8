package users

import (
	"slices"
	"testing"

	"outrider/field-tests/tier"
	"outrider/node/chat/internal/chat"
)

// A position stays on the map however many messages follow it, and what arrives
// after the first look is there without another search.
func TestPlacesOutlastABusyChat(t *testing.T) {
	tier.Slow(t)
	scene(t, func(t *testing.T, p *pair) {
		a, b := p.da.session(), p.db.session()
		send := func(lat float64, live bool) {
			must(a.SendLocation(t.Context(), chat.LocationDraft{To: with(p.bob.id), Location: chat.Location{Lat: lat, Lon: 2, Live: live, Fix: &chat.Fix{}}}))
			p.settle()
		}
		shows := func(want ...float64) {
			t.Helper()
			var got []float64
			for _, m := range must(b.Places(t.Context())) {
				got = append(got, m.Location.Lat)
			}
			if slices.Sort(got); !slices.Equal(got, want) || len(b.parts.Hist.Positions) != len(want) {
				t.Errorf("places at %v, want %v; %d rows are read for them", got, want, len(b.parts.Hist.Positions))
			}
		}
		send(1, false)
		for range 1050 {
			must(b.Send(t.Context(), chat.Draft{To: with(p.alice.id), Text: "x"}))
		}
		shows(1)
		send(2, true)
		shows(1, 2)
		send(3, true)
		shows(1, 3)
	})
}

func TestEachDeviceKeepsItsLastPosition(t *testing.T) {
	var places []chat.Message
	for i, user := range []byte{1, 1, 2, 1, 2, 3} {
		m := chat.Message{Location: &chat.Location{Lat: float64(i)}}
		m.From.ID[0] = user
		places = append(places, m)
	}
	for limit, want := range map[int][]float64{2: {0, 2}, 3: {0, 2, 5}, 4: {0, 1, 2, 5}, 9: {0, 1, 2, 3, 4, 5}} {
		var got []float64
		for _, m := range limitPlaces(places, limit) {
			got = append(got, m.Location.Lat)
		}
		if !slices.Equal(got, want) {
			t.Errorf("with a limit of %d, positions %v are kept, want %v", limit, got, want)
		}
	}
}
