package routing

import "outrider/mesh/bundle"

// A Worth says whether pushing bundles over a link pays off, judged by the last bundle that
// crossed it in either direction. The Useful links form the broadcast tree.
type Worth uint8

// The values of Worth.
const (
	Unproven Worth = iota
	Useful         // the bundle was new to its receiver
	Useless        // the bundle was a duplicate
)

// A Way is the method by which a new bundle is forwarded to a neighbour.
type Way uint8

// The values of Way.
const (
	WayPush    Way = iota // send it at once
	WayOffer              // offer it; the neighbour may decline
	WayCompare            // send nothing; the next set comparison finds it if it is missing
)

// A Hop holds the inputs of Spread for one bundle and one link.
type Hop struct {
	Served     bundle.Precedence // the precedence with which the bundle is handled
	Urgent     bool              // a revocation or configuration
	Purge      bool              // a purge record, which deletes a bundle
	Reads      bool              // the neighbour is a recipient: it serves the bundle's tag (address)
	Size       int               // of the bundle, in bytes
	Neighbours int               // how many this node has
	Full       bool              // the neighbour has no room for others' bundles
	Worth      Worth
	Compared   bool // the two nodes compare their bundle sets at the normal interval for the link's class
	Fat        bool // that interval is at most a second
	Spared     bool // the node has chosen other links for its offers; see OffersOffTree
}

// Spread decides how to forward a bundle over a link. Its decisions build a broadcast tree
// without control messages: a duplicate marks a link Useless, and a missed bundle marks it
// Useful again (Leitão, Pereira, Rodrigues: Epidemic Broadcast Trees, 2007). Each node thus
// gets one copy, and the Useless links serve to repair the tree.
//
// Purge records make up most flooded traffic, and can wait for a set comparison on a link of
// any speed.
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

// sumsSteps are the cumulative numbers of power sums (a set sketch) sent in each round of a
// comparison. The first is small because most differences are.
var sumsSteps = [...]int{6, 16, 32}

// NextSums returns the total number of power sums to send in the next round, given the number
// sent so far, which did not suffice.
func NextSums(have int) int {
	for _, n := range sumsSteps {
		if n > have {
			return n
		}
	}
	return have
}
