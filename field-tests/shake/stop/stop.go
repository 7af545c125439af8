// Package stop provides the random pause that field-tests/shake inserts into source code.
package stop

import (
	"math/rand/v2"
	"syscall"
)

// The wall-clock times, in ns, before which Maybe does not pause: for each call site, and for
// all. A call site in a hot loop thus costs no more than a rare one, and the program runs at
// least half of the time.
var (
	nextPauseAtPlace [1 << 16]int64
	nextPause        int64
)

// Maybe sometimes blocks the thread for 0.2 to 26 ms. place identifies the call site.
// It avoids time.Sleep, which would advance a test's virtual clock, and locks, which
// would hide races from the detector.
//
//go:norace
func Maybe(place uint16) {
	if rand.Uint32()%4 != 0 {
		return
	}
	var now syscall.Timeval
	if syscall.Gettimeofday(&now) != nil || now.Nano() < max(nextPauseAtPlace[place], nextPause) {
		return
	}
	ns := int64(200_000) << rand.N(8)
	nextPauseAtPlace[place], nextPause = now.Nano()+200*ns, now.Nano()+2*ns
	d := syscall.NsecToTimespec(ns)
	_ = syscall.Nanosleep(&d, nil)
}
