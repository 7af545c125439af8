// Package swarm schedules the exchange of file chunks with several neighbours: which file first
// (Rank), which chunks from whom (Run, Given), and how many at once (Wide). A chunk is
// called a leaf, and consecutive leaves form groups. The package does no I/O and uses integers
// only.
package swarm

import (
	"cmp"
	"slices"

	"outrider/mesh/blob"
)

// A Rank orders files for transfer: higher precedence first, then smaller size.
type Rank struct {
	Precedence uint8
	Length     uint64
}

// Compare returns a negative number if r comes before other.
func (r Rank) Compare(other Rank) int {
	return cmp.Or(cmp.Compare(other.Precedence, r.Precedence), cmp.Compare(r.Length, other.Length))
}

// Run returns the first range of leaves, within one group, that the neighbour has and this node
// lacks. It skips the groups for which groupTaken returns true, and the leaves for which
// leafComing does. The range is empty (both results are equal) if no such leaf remains.
func Run(ours, theirs *blob.Bitmap, groupTaken func(group int) bool, leafComing func(leaf int) bool) (first, end int) {
	for i := ours.NextOnlyIn(theirs, 0); i < ours.Len(); i = ours.NextOnlyIn(theirs, i) {
		group := i / blob.GroupLeaves
		limit := min((group+1)*blob.GroupLeaves, ours.Len())
		switch {
		case groupTaken(group):
			i = limit
		case leafComing(i):
			i++
		default:
			for end = i + 1; end < limit && !ours.Has(end) && theirs.Has(end) && !leafComing(end); {
				end++
			}
			return i, end
		}
	}
	return 0, 0
}

// MaxNamed is the most recipients of a group that Given remembers.
const MaxNamed = 3

// A Name is the start of a node's ID, enough to identify it among neighbours.
type Name [8]byte

// Given records, for each group of a file, the neighbours to which it was sent, so that later
// requesters can be referred to them.
type Given map[int]gift

// A gift lists the neighbours that were sent one group, and those that were referred to them.
type gift struct {
	takers []Name // neighbours that were sent the group; the latest comes last
	told   []Name // requesters that were already referred to those neighbours
}

// Refer returns the neighbours from which a requester can get a group. It returns nil, so that
// this node serves the request, if the requester is itself one of them or was already referred
// once.
func (g Given) Refer(group int, asker Name) []Name {
	x, ok := g[group]
	if !ok || slices.Contains(x.takers, asker) || slices.Contains(x.told, asker) {
		return nil
	}
	g[group] = gift{x.takers, append(x.told, asker)}
	return x.takers
}

// Note records that a group was sent to taker.
func (g Given) Note(group int, taker Name) {
	if list := g[group].takers; !slices.Contains(list, taker) {
		g[group] = gift{takers: append(list[max(0, len(list)+1-MaxNamed):], taker)}
	}
}
