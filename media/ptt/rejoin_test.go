package ptt

import (
	"testing"
	"time"
)

func TestPagesThatReconnectFindEachOther(t *testing.T) {
	for _, gap := range []time.Duration{0, time.Second, 3 * time.Second} {
		bubble(t, three, func(w *world) {
			nodes := w.row(3, lan)
			var entries []Entry
			var pages []*page
			for i, name := range three {
				entries = append(entries, w.entry(name))
				pages = append(pages, w.enter(nodes[i], entries[i]))
			}
			w.meet(pages...)
			time.Sleep(10 * time.Second)
			for _, i := range []int{1, 0} {
				pages[i].Leave(ErrAgain)
				time.Sleep(250 * time.Millisecond)
				pages[i] = w.enter(nodes[i], entries[i])
				time.Sleep(gap)
			}
			time.Sleep(10 * time.Second)
			for i, p := range pages {
				if n := p.listeners(); n != 3 {
					t.Errorf("with %v between the reconnections, %s sees %d listeners", gap, three[i], n)
				}
			}
		})
	}
}
