//go:build field

package moving

import (
	"testing"
	"time"
)

const (
	columnNodes = 6
	// The gaps between neighbours, in metres. When the column is stretched, only they hear each
	// other well, and a rare frame crosses two gaps.
	closedGap    = 15
	stretchedGap = 160

	// movingFlashLimit is for each FLASH while a path exists, but changes or fades.
	movingFlashLimit = 10 * time.Second
)

// Push-to-talk from each end of a stretched column is heard live over five fading hops.
func TestVoice(t *testing.T) {
	eachSeedInParallel(t, func(t *testing.T, seed uint64) { play(t, wifiB, columnNodes, seed, voiceScript) })
}

func voiceScript(u *unit) {
	const (
		standStill    = 45 * time.Second
		transmissions = 6
		silence       = 9 * time.Second
	)
	talk := u.openTalk()
	u.moveColumn(stretchedGap, stretchedGap, 0)
	u.pause(standStill)
	u.logConnections("stretched")
	var flashes []mail
	for turn := range transmissions {
		speaker := u.ends()[turn%2]
		talk.speak(speaker)
		flashes = append(flashes, u.writeToRoom(speaker, flash))
		u.pause(silence)
	}
	u.expectArrival(drainLimit, flashes...)
	u.t.Logf("seconds of the FLASH after each transmission: %s", listDelays(flashes))
	talk.checkHeardLive()
}

// A column stretches until only neighbours hear each other, carries files and speech from end to
// end, and closes up.
func TestColumn(t *testing.T) {
	longFormOnly(t)
	t.Run("fast", func(t *testing.T) {
		eachSeedInParallel(t, func(t *testing.T, seed uint64) { play(t, fastRadio, columnNodes, seed, columnScript) })
	})
	// With files on 802.11, the simulator needs a processor for itself, so no other run is in parallel.
	t.Run("802.11g", func(t *testing.T) {
		eachSeed(t, func(t *testing.T, seed uint64) { play(t, wifiG, columnNodes, seed, columnScript) })
	})
}

func columnScript(u *unit) {
	pings := startPinger(u.t, u.members[0].host, u.members[1].host, time.Second)
	var phases []phase
	march := func(name string, fromGap, toGap int, length time.Duration) {
		u.moveColumn(fromGap, toGap, length)
		phases = append(phases, u.chatter(pings, phase{name: name, writers: u.ends(), length: length, every: 10 * time.Second}))
	}
	march("close", closedGap, closedGap, 20*time.Second)
	march("stretching", closedGap, stretchedGap, time.Minute)
	march("stretched", stretchedGap, stretchedGap, 150*time.Second)
	u.checkFilesAlongColumn()
	talk := u.openTalk()
	for _, speaker := range u.ends() {
		talk.speak(speaker)
	}
	talk.checkHeardLive()
	march("closing", stretchedGap, closedGap, 40*time.Second)
	march("closed", closedGap, closedGap, 30*time.Second)
	u.checkPhases(movingFlashLimit, phases...)
}

func (u *unit) checkFilesAlongColumn() {
	const (
		smallBytes = 50_000
		smallLimit = time.Minute
		largeBytes = 2_000_000
		flashEvery = 2 * time.Second
		hops       = columnNodes - 1
	)
	head, tail := u.ends()[0], u.ends()[1]
	small := u.sendFile(head, tail, smallBytes)
	u.expectArrival(drainLimit, small)
	u.atMost("50 kB from end to end", small.delay(), smallLimit)

	alone := u.flashesAlone(head, tail, flashEvery)
	large := u.sendFile(head, tail, largeBytes)
	beside := u.flashesBeside(large, head, tail, flashEvery)
	u.t.Logf("2 MB from end to end: %s; seconds of each FLASH alone: %s; beside it: %s", seconds(large.delay()), listDelays(alone), listDelays(beside))
	u.atMost("FLASH beside 2 MB, p95", delays(beside).Percentile(95), u.timeAlone(alone)+hops*maxDelayBehindFile)
}

// ends returns the first and the last member of the column.
func (u *unit) ends() []*member { return []*member{u.members[0], u.members[len(u.members)-1]} }

// moveColumn changes the gap between neighbours evenly, and returns at once.
func (u *unit) moveColumn(fromGap, toGap int, takes time.Duration) {
	for i, m := range u.members {
		u.air.move(m.host, point{x: i * fromGap}, i*toGap, takes)
	}
}
