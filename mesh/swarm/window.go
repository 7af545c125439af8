package swarm

import (
	"time"

	"outrider/mesh/blob"
)

// Limits of the Fast window in bytes, and the acknowledgement time below which it grows.
const (
	minFast = 1 << 20
	maxFast = 8 << 20
	quick   = 50 * time.Millisecond
)

// Fast is the flow-control window for file chunks on a LAN. It grows while acknowledgements are
// quick and shrinks when they are slow, so that urgent messages never wait behind much data.
//
// Deprecated: the agent measures the window of every link, and no longer uses Fast.
type Fast struct{ extraBytes int }

// Bytes returns the number of bytes that may be in flight.
func (f Fast) Bytes() int { return minFast + f.extraBytes }

// Acknowledged adjusts the window for an acknowledgement of some bytes, which took the given
// time. The window grows only if at least half of it is in use.
func (f *Fast) Acknowledged(bytes, inFlight int, took time.Duration) {
	switch {
	case took > 2*quick:
		f.extraBytes = max(f.extraBytes-bytes, 0)
	case took < quick && inFlight >= f.Bytes()/2:
		f.extraBytes = min(f.extraBytes+bytes, maxFast-minFast)
	}
}

// MinWide is the lowest rate, in bytes a second, at which leaves (file chunks) are sent in the
// pieces that Wide computes.
const MinWide = 4500

// Wide returns, for a slow link of rate bytes a second, the size of the pieces in which leaves
// are sent, and how many bytes may be in flight.
//
// A piece with its framing nearly fills a whole number of TCP segments of 1,448 bytes, and a
// leaf is a whole number of pieces. The window lets the next piece wait at the radio while one
// is acknowledged. Below 1 Mb/s, a broken link loses at most one leaf.
func Wide(rate uint64, roundTrip time.Duration) (piece, window int) {
	const megabit = 125_000
	piece = blob.LeafSize / 2
	if rate < 16_000 {
		piece /= 2
	}
	gap := int(rate * uint64(roundTrip.Microseconds()) / 1_000_000)
	if rate < megabit {
		return piece, min(2*piece+gap, max(blob.LeafSize, piece+gap))
	}
	return piece, min(int(rate/8)+gap, minFast)
}
