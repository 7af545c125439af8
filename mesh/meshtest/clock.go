package meshtest

import (
	"time"
	"unsafe"
)

// SetWrong returns the given time as a program would read it on a machine whose wall clock is
// wrong by offset. The date is shifted, but the monotonic reading still gives the true time
// since start.
//
// It uses unsafe, because times in a testing/synctest bubble have no monotonic reading, and
// package time cannot create one.
func SetWrong(now, start time.Time, offset time.Duration) time.Time {
	shown := now.Add(offset).Round(0)
	const hasMonotonic, secondsAt = 1 << 63, 30
	wall := uint64(hasMonotonic) | uint64(shown.Unix()-since1885)<<secondsAt | uint64(shown.Nanosecond())
	parts := (*struct {
		wall uint64
		ext  int64
	})(unsafe.Pointer(&shown))
	parts.wall, parts.ext = wall, int64(now.Sub(start))+1
	return shown
}

// since1885 is the origin, in Unix seconds, of the wall time in a time.Time that has a
// monotonic reading.
var since1885 = time.Date(1885, 1, 1, 0, 0, 0, 0, time.UTC).Unix()
