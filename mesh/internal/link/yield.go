package link

import (
	"cmp"
	"time"

	"outrider/mesh/internal/step"
)

const (
	YieldFor   = 3 * time.Second
	yieldPiece = 40 * time.Millisecond // duration of one piece of a leaf at the remaining rate
)

// A filePacer limits the rate of files during a call, so that they build no queue in front of
// the media. Bundles are not paced.
type filePacer struct {
	until step.Time
	next  step.Time // when a piece may go; 0 if none waits for it
	rate  uint64    // bytes per second

	pauseEnd step.Time // of a pause for another link's probe; 0 if there is none
}

// LimitFiles caps files at a rate in bits per second for the next few seconds.
func (l *Link) LimitFiles(rateBps uint64) {
	l.yield.until, l.yield.rate = l.env.Now.Add(YieldFor), rateBps/8
	if l.yield.rate < MinRate {
		l.yield.next = l.yield.until
	} else {
		l.yield.next = min(l.yield.next, l.env.Now.Add(time.Second))
	}
	l.Dirty = true
}

// PauseFilesForProbe pauses the files on all other slow links if l has just begun to drain its window.
// They may share a radio with it, and its probe would take their queue for a longer path. So the
// probe also waits until that queue is gone.
func (t *Table) PauseFilesForProbe(l *Link) {
	queue := l.limit.delay.takeDrainTime()
	if queue == 0 || l.Fast() {
		return
	}
	probeAt := t.env.Now.Add(queue)
	for other := range t.All() {
		if other == l || other.Fast() && other.RateMeasured() {
			continue
		}
		if other.LeavesInFlight() {
			l.limit.delay.probeAt = probeAt
			l.yield.pauseEnd = probeAt
		}
		if !other.limit.delay.draining {
			other.yield.pauseEnd = max(other.yield.pauseEnd, probeAt.Add(queue/4)) // the probe goes first
		}
	}
}

// room narrows what LeafRoom allows.
func (y *filePacer) room(now step.Time, piece int, room bool) (int, bool) {
	if now >= y.until {
		return piece, room
	}
	return min(piece, max(int(y.rate*uint64(yieldPiece.Milliseconds())/1000), minChunk)), room && now >= y.next && y.rate >= MinRate
}

func (y *filePacer) sent(now step.Time, bytes int) {
	if now < y.until {
		y.next = min(now.Add(time.Duration(bytes+2*FrameOverhead)*time.Second/time.Duration(max(y.rate, MinRate))), y.until)
	}
}

func (y *filePacer) alarm() step.Time {
	return min(cmp.Or(y.next, step.Never), cmp.Or(y.pauseEnd, step.Never))
}

// wake says whether a piece that waited may go now.
func (y *filePacer) wake(now step.Time) bool {
	if now < y.alarm() {
		return false
	}
	if now >= y.pauseEnd {
		y.pauseEnd = 0
	}
	if now < y.next {
		return true
	}
	y.next = 0
	if now < y.until && y.rate < MinRate {
		y.next = y.until
	}
	return true
}
