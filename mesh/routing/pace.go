package routing

import "time"

// What keeps a mesh whole is said on every link and to every node. Where there are few of
// them it is said at once and often. Where there are many, they share one pace.

// few is how many links a node has on the air when all hear each other.
const few = 6

// Rest is how long a link on the air tells no new root after the last, at a node with so
// many links. Some link of the node is then compared every few settling times.
func Rest(links int, settle time.Duration) time.Duration {
	return min(time.Duration(max(links-few, 0))*4*settle, 4*time.Minute)
}

// OffersOffTree reports whether a routine bundle is offered on a useless link of a node
// with so many: on two of them on average. The others are left to the comparison.
func OffersOffTree(links int, chance func() uint64) bool {
	return links <= few || chance()%uint64(links) < 2
}

// MaxQueryTurns is the most that QueryTurns returns.
const MaxQueryTurns = 10

// QueryTurns is how many turns go from one query for a reader who is away to the next,
// where so many bundles are being looked for.
func QueryTurns(open int) int { return min(2+open/4, MaxQueryTurns) }
