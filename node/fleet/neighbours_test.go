package fleet

import (
	"slices"
	"testing"
	"time"

	"outrider/mesh/identity"
)

func TestReportsNameRecentNeighbours(t *testing.T) {
	now := time.Unix(1e9, 0)
	near, gone, twin, stranger := identity.NodeID{1}, identity.NodeID{2}, identity.NodeID{3}, identity.NodeID{4}
	members := []identity.NodeID{near, gone, twin, {3, 0, 0, 1}}
	heard := map[identity.NodeID]time.Time{near: now, gone: now.Add(-time.Hour), twin: now, stranger: now}
	for _, others := range []byte{0, 20} {
		for i := range others {
			heard[identity.NodeID{9, i}] = now.Add(-time.Minute)
		}
		packed := packNeighbours(heard, now)
		got := unpackNeighbours(append(packed, 2), members) // with a truncated prefix
		if !slices.Equal(got, []string{near.String()}) || len(packed) > maxNeighbours*neighbourPrefix {
			t.Errorf("among %d others, %x names %v", others, packed, got)
		}
	}
}
