//go:build field

package moving

import (
	"fmt"
	"testing"
	"time"
)

// The rate falls to a hundredth and rises again, twice, with a file at each change.
func TestSwing(t *testing.T) {
	longFormOnly(t)
	r := radio{"pipe", swingPipe(swingHighBps)}
	eachSeedInParallel(t, func(t *testing.T, seed uint64) { play(t, r, 4, seed, swingScript) })
}

const swingHighBps, swingLowBps = 5_000_000, 50_000

func swingPipe(bps int) pipe {
	return pipe{bps: bps, delay: 10 * time.Millisecond, queueBytes: 64_000}
}

func swingScript(u *unit) {
	// At the low rate, the radio's own queue holds ten seconds of traffic.
	const flashLimit = 15 * time.Second
	type step struct{ bps, fileSeconds int }
	low, high := step{swingLowBps, 15}, step{swingHighBps, 3}
	sender, receiver := u.members[0], u.members[1]
	pings := startPinger(u.t, sender.host, receiver.host, 2*time.Second)
	var phases []phase
	var files []mail
	for i, s := range []step{low, high, low, high} {
		u.air.setPipe(swingPipe(s.bps))
		files = append(files, u.sendFile(sender, receiver, s.bps/8*s.fileSeconds))
		name := fmt.Sprintf("step %d, %d kb/s", i+1, s.bps/1000)
		phases = append(phases, u.chatter(pings, phase{name: name, writers: u.members[:2], length: 70 * time.Second, every: 10 * time.Second}))
	}
	u.expectArrival(drainLimit, files...)
	u.t.Logf("seconds of each file: %s", listDelays(files))
	u.checkPhases(flashLimit, phases...)
}
