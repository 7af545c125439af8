package swarm

import (
	"time"

	"outrider/mesh/blob"
)

// What may be in flight on a LAN.
const (
	minFast = 1 << 20
	maxFast = 8 << 20
	quick   = 50 * time.Millisecond
)

// Fast is the window of a LAN: it opens while acknowledgements are quick and closes
// when they are not, so that what is urgent waits behind little on a slow one.
type Fast struct{ more int }

// Bytes is what may be in flight.
func (f Fast) Bytes() int { return minFast + f.more }

// Acknowledged takes bytes that were received after some time. Only a window that
// is used shows that a larger one would be.
func (f *Fast) Acknowledged(bytes, inFlight int, took time.Duration) {
	switch {
	case took > 2*quick:
		f.more = max(f.more-bytes, 0)
	case took < quick && inFlight >= f.Bytes()/2:
		f.more = min(f.more+bytes, maxFast-minFast)
	}
}

// MinWide is the rate, in bytes a second, from which leaves go in wide pieces.
const MinWide = 4500

// Wide returns the pieces in which leaves go over a thin link, and how many bytes of
// them may be in flight. A piece and its framing nearly fill a whole number of TCP
// segments of 1,448 bytes, a leaf is a whole number of pieces, and the next piece
// waits at the radio while one is acknowledged. Below 1 Mb/s a cut loses one leaf at most.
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
