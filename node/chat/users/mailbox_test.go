package users

import (
	"slices"
	"testing"

	"outrider/mesh/bundle"
	"outrider/node/chat/internal/chat"
)

func TestFlashOvertakesABacklogInTheMailbox(t *testing.T) {
	const backlog = 200
	m := newMailbox()
	for i := range byte(backlog) {
		m.put(chat.Purged{ID: bundle.ID{1, i}})
		m.put(chat.Arrived{ID: bundle.ID{2, i}})
	}
	first := m.take()
	flash := chat.Arrived{ID: bundle.ID{3}, Precedence: bundle.Flash}
	m.put(flash)
	m.put(flash)
	if got := m.take(); len(got.others) > 0 || !slices.Equal(got.arrivals, []chat.Arrived{flash}) {
		t.Errorf("next round = %+v, want only the FLASH", got)
	}
	got := len(first.others) + len(first.arrivals)
	for len(m.ready) > 0 {
		<-m.ready
		r := m.take()
		got += len(r.others) + len(r.arrivals)
	}
	if want := 2 * backlog; got != want {
		t.Errorf("routine events = %d, want %d", got, want)
	}
}
