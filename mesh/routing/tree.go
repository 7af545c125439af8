package routing

import "outrider/mesh/bundle"

// A Worth is what pushing over a link was good for: the last thing that went
// over it, in either direction, says.
type Worth uint8

// The worths.
const (
	Unproven Worth = iota
	Useful         // it was new to whoever got it
	Useless        // it came twice
)

// A Way is how a bundle that has just arrived goes to a neighbour.
type Way uint8

// The ways.
const (
	WayPush    Way = iota // at once
	WayOffer              // as an offer that the neighbour may decline
	WayCompare            // not at all: the next comparison of the sets finds it, if it is lacking
)

// A Hop is what decides the way of a bundle over one link.
type Hop struct {
	Served     bundle.Precedence
	Urgent     bool // a revocation or configuration
	Purge      bool
	Reads      bool // the neighbour serves the bundle's tag
	Size       int
	Neighbours int
	Full       bool // the neighbour has no room for others' bundles
	Worth      Worth
	Compared   bool // the sets are compared as often as the link's class has it
	Fat        bool // that is within a second
	Spared     bool // offers go over other links of the node
}

// Spread finds, without a word of control, a tree in whatever links there are:
// what comes twice over a link makes it useless, what is missed makes it useful
// again (Leitão, Pereira, Rodrigues: Epidemic Broadcast Trees, 2007). So each
// node gets one copy, and the useless links are what the tree is mended with.
// Purge records are most of what floods, and can wait for a comparison on any link.
func Spread(h Hop) Way {
	switch {
	case h.Reads:
		return WayPush
	case h.Full && !h.Purge:
		return WayOffer
	case h.Worth == Useful:
		return WayPush
	case h.Worth == Useless && h.Compared && !h.Urgent && (h.Fat && h.Served < bundle.Flash || (h.Purge || h.Spared) && h.Served < bundle.Immediate):
		return WayCompare
	case h.Worth == Useless:
		return WayOffer
	case Push(h.Served, h.Purge, false, h.Size, h.Neighbours, false):
		return WayPush
	}
	return WayOffer
}

// sumsSteps are how many power sums of a set are told, step by step: a handful
// of differences is the rule.
var sumsSteps = [...]int{6, 16, 32}

// NextSums returns up to which power sum to tell when so many did not suffice.
func NextSums(have int) int {
	for _, n := range sumsSteps {
		if n > have {
			return n
		}
	}
	return have
}
