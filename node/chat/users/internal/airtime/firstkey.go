package airtime

import (
	"math"
	"time"
)

const (
	// wrapBytes is what it takes to give one device the first key of a room, with frames and repair.
	wrapBytes = 3000
	// minTurn is the turn below which nobody waits: the devices' own timers spread them further.
	minTurn = 5 * time.Second
)

// FirstKeyWait is how long an automatic message waits for another member to send a room's first
// key, which costs a large bundle for each reader. All TAK clients of a unit want that key within
// the same half minute, and each would send its own.
//
// The member of rank 0 does not wait. A turn is the time in which one key crosses the slowest
// channel, and in each further turn twice as many members join in. So few of them overlap, and the
// wait grows only with the logarithm of their number. A rate of 0 means no slow channel.
func FirstKeyWait(rateBps uint64, readers, rank int) time.Duration {
	if rateBps == 0 {
		return 0
	}
	turn := time.Duration(readers) * wrapBytes * 8 * time.Second / time.Duration(rateBps)
	if turn < minTurn {
		return 0
	}
	return time.Duration(float64(turn) * math.Log2(float64(rank+1)))
}
