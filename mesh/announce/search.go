package announce

import (
	"maps"
	"math/rand/v2"
	"time"

	"outrider/mesh/identity"
)

// enoughSearchers is how many neighbours' announcements within one pause make a search needless, as
// in Trickle (RFC 6206). In a smaller group every node searches, since any may be the first in range.
const enoughSearchers = 3

// A searcher schedules the additional announcements of a node that needs new neighbours quickly.
// The zero value is ready. It does no I/O and reads no clock.
type searcher struct {
	pause time.Duration // 0 while the node does not search
	next  time.Time     // zero while the node does not search
	heard map[neighbourOn]time.Time
}

type neighbourOn struct {
	iface string
	node  identity.NodeID
}

// due reports whether it is time to search and, if so, schedules the next search. The pause is
// that of Config.Search. A search that begins or speeds up is due after the wait that turn draws,
// because one flooded message starts the searches of a whole group.
func (s *searcher) due(now time.Time, pause time.Duration, turn func() time.Duration) bool {
	sooner := s.pause == 0 || pause < s.pause
	s.pause = pause
	if pause == 0 {
		s.next, s.heard = time.Time{}, nil
		return false
	}
	if sooner {
		s.next = now.Add(turn())
	}
	if now.Before(s.next) {
		return false
	}
	s.next = now.Add(pause*3/4 + rand.N(pause/2)) // nodes that got the same message drift apart
	maps.DeleteFunc(s.heard, func(_ neighbourOn, at time.Time) bool { return now.Sub(at) >= pause })
	return true
}

// overhear notes an announcement of a known peer. It finds newcomers as well as a search would.
func (s *searcher) overhear(now time.Time, iface string, node identity.NodeID) {
	if s.pause == 0 {
		return
	}
	if s.heard == nil {
		s.heard = map[neighbourOn]time.Time{}
	}
	s.heard[neighbourOn{iface, node}] = now
}

// covered reports whether enough others have announced on an interface within the last pause. Call
// it when a search is due.
func (s *searcher) covered(iface string) bool {
	others := 0
	for n := range s.heard {
		if n.iface == iface {
			others++
		}
	}
	return others >= enoughSearchers
}
