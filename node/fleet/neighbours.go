package fleet

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// Every node carries every report, so a report lists only a few neighbours, by a prefix of their IDs.
const (
	maxNeighbours   = 6
	neighbourPrefix = 3
	neighbourAge    = 5 * time.Minute
)

// packNeighbours returns the ID prefixes of the nodes that were heard most recently.
func packNeighbours(heard map[identity.NodeID]time.Time, now time.Time) (packed []byte) {
	ids := slices.SortedFunc(maps.Keys(heard), func(a, b identity.NodeID) int { return heard[b].Compare(heard[a]) })
	for _, id := range ids[:min(len(ids), maxNeighbours)] {
		if now.Sub(heard[id]) < neighbourAge {
			packed = append(packed, id[:neighbourPrefix]...)
		}
	}
	return packed
}

// unpackNeighbours returns the IDs of the members that a report names. An ambiguous prefix names none.
func unpackNeighbours(packed []byte, members []identity.NodeID) (ids []string) {
	for prefix := range slices.Chunk(packed[:min(len(packed), maxNeighbours*neighbourPrefix)], neighbourPrefix) {
		matches := func(id identity.NodeID) bool { return bytes.Equal(id[:neighbourPrefix], prefix) }
		if i := slices.IndexFunc(members, matches); i >= 0 && !slices.ContainsFunc(members[i+1:], matches) {
			ids = append(ids, members[i].String())
		}
	}
	slices.Sort(ids)
	return ids
}
