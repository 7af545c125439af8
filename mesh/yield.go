package mesh

import "time"

// Yield reports that a call crosses a link, and the rate that it leaves for files.
type Yield struct {
	Link    LinkID
	RateBps uint64
}

func (Yield) input() {}

const (
	yieldFor   = 3 * time.Second
	yieldPiece = 40 * time.Millisecond // duration of one piece of a leaf at the remaining rate
)

// A yielding limits the rate of files during a call, so that they build no queue in front of
// the media. Bundles are not paced.
type yielding struct {
	until Time
	next  Time   // when a piece may go; 0 if none waits for it
	rate  uint64 // bytes per second
}

// room narrows what leafRoom allows.
func (y *yielding) room(now Time, piece int, room bool) (int, bool) {
	if now >= y.until {
		return piece, room
	}
	return min(piece, max(int(y.rate*uint64(yieldPiece.Milliseconds())/1000), minChunk)), room && now >= y.next && y.rate >= minRate
}

func (y *yielding) sent(now Time, bytes int) {
	if now < y.until {
		y.next = min(now.Add(time.Duration(bytes+2*frameGuess)*time.Second/time.Duration(max(y.rate, minRate))), y.until)
	}
}

func (y *yielding) alarm() Time {
	if y.next == 0 {
		return never
	}
	return y.next
}

// wake says whether a piece that waited may go now.
func (y *yielding) wake(now Time) bool {
	if now < y.alarm() {
		return false
	}
	if y.next = 0; now < y.until && y.rate < minRate {
		y.next = y.until
	}
	return true
}
