// Package swarm schedules the exchange of file chunks with several neighbours: which
// file first, which chunks from whom, and how many at once. It does no I/O and uses
// integers only.
package swarm

import (
	"cmp"
	"slices"

	"outrider/mesh/blob"
)

// A Rank orders files: the higher precedence first, and within one the smallest.
type Rank struct {
	Precedence uint8
	Length     uint64
}

// Compare is below 0 if r goes before other.
func (r Rank) Compare(other Rank) int {
	return cmp.Or(cmp.Compare(other.Precedence, r.Precedence), cmp.Compare(r.Length, other.Length))
}

// Run finds the first leaves of one group that are there and not here. It passes
// over groups that are taken and leaves that are coming; first == end if none is left.
func Run(here, there *blob.Bitmap, taken func(group int) bool, coming func(leaf int) bool) (first, end int) {
	for i := here.NextOnlyIn(there, 0); i < here.Len(); i = here.NextOnlyIn(there, i) {
		group := i / blob.GroupLeaves
		limit := min((group+1)*blob.GroupLeaves, here.Len())
		switch {
		case taken(group):
			i = limit
		case coming(i):
			i++
		default:
			for end = i + 1; end < limit && !here.Has(end) && there.Has(end) && !coming(end); {
				end++
			}
			return i, end
		}
	}
	return 0, 0
}

// MaxNamed is how many takers of a group are remembered and named.
const MaxNamed = 3

// A Name is the beginning of a node's id: enough to find it among neighbours.
type Name [8]byte

// Given remembers who was given which group of a file.
type Given map[int]gift

type gift struct {
	takers []Name // the latest last
	told   []Name // who has heard of all of them
}

// Refer names who was given a group, unless the asker is one of them and goes on, or
// has heard of them and comes back.
func (g Given) Refer(group int, asker Name) []Name {
	x, ok := g[group]
	if !ok || slices.Contains(x.takers, asker) || slices.Contains(x.told, asker) {
		return nil
	}
	g[group] = gift{x.takers, append(x.told, asker)}
	return x.takers
}

// Note remembers a taker.
func (g Given) Note(group int, taker Name) {
	if list := g[group].takers; !slices.Contains(list, taker) {
		g[group] = gift{takers: append(list[max(0, len(list)+1-MaxNamed):], taker)}
	}
}
