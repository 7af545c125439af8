package mesh

import (
	"slices"
	"testing"
)

func TestLinkQueuesShareOneLimitUnderASmallCap(t *testing.T) {
	head := make([]byte, 1<<10)
	for small, want := range map[bool][]LinkID{false: nil, true: {2}} {
		s := &Shell{small: small, links: map[LinkID]*shellLink{}}
		var closed []LinkID
		for i, frames := range []int{10, 3000, 2000} {
			id := LinkID(i + 1)
			s.links[id] = &shellLink{cancel: func() { closed = append(closed, id) }}
			for range frames {
				s.sendOn(Send{Link: id, Head: head})
			}
		}
		if !slices.Equal(closed, want) {
			t.Errorf("small cap %v: links %v were closed, want %v", small, closed, want)
		}
	}
}
