package routing

import "time"

// Maintenance traffic, such as set comparisons, offers and path queries, grows with the number
// of links and nodes. The functions here keep it frequent in a small mesh, and slow it down in
// a large one.

// fewLinks is the number of wireless links up to which a node does not slow down.
const fewLinks = 6

// Rest returns the minimum interval between two announcements of a new root (the digest of the
// node's bundle set) on one wireless link. A neighbour whose own root differs from the
// announced one compares its set with this node's.
//
// The settle parameter is the link's settle time, the quiet time that must pass before roots
// are compared again. The interval grows by four settle times for each link beyond fewLinks, up
// to four minutes. Each link of a node with many links thus causes fewer comparisons.
func Rest(links int, settle time.Duration) time.Duration {
	return min(time.Duration(max(links-fewLinks, 0))*4*settle, 4*time.Minute)
}

// OffersOffTree decides whether to offer a routine bundle on a link outside the broadcast tree,
// the links over which new bundles are pushed. A node with many links offers on two of them on
// average. On the other links, the next set comparison finds the bundle if it is missing. The
// function chance returns a random number.
func OffersOffTree(links int, chance func() uint64) bool {
	return links <= fewLinks || chance()%uint64(links) < 2
}

// MaxQueryTurns is the largest result of QueryTurns.
const MaxQueryTurns = 10

// QueryTurns returns how many query intervals a node waits before it asks again for a path to
// an absent recipient. The wait grows with the number of open (unanswered) queries.
func QueryTurns(open int) int { return min(2+open/4, MaxQueryTurns) }
