package routing

import "time"

// Maintenance traffic, such as set comparisons, offers and path queries, grows with the number
// of links and nodes. The functions here keep it frequent in a small mesh, and slow it down in
// a large one.

// fewLinks is the number of wireless links up to which a node does not slow down.
const fewLinks = 6

// Rest returns the minimum interval between announcements of a new root (the digest of the
// bundle set) on one wireless link, for a node with the given number of links. Across all its
// links, the node then compares once every few settle times.
func Rest(links int, settle time.Duration) time.Duration {
	return min(time.Duration(max(links-fewLinks, 0))*4*settle, 4*time.Minute)
}

// OffersOffTree decides whether to offer a routine bundle on a link outside the broadcast tree.
// A node with many links offers on two of them on average, and leaves the others to set
// comparison. chance returns a random number.
func OffersOffTree(links int, chance func() uint64) bool {
	return links <= fewLinks || chance()%uint64(links) < 2
}

// MaxQueryTurns is the most that QueryTurns returns.
const MaxQueryTurns = 10

// QueryTurns returns the number of query intervals between two path queries for an absent
// recipient, given the number of open queries.
func QueryTurns(open int) int { return min(2+open/4, MaxQueryTurns) }
