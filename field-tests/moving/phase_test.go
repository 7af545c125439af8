//go:build field

package moving

import (
	"slices"
	"time"
)

// drainLimit is how long mail may still take when a script has ended.
const drainLimit = 2 * time.Minute

// A phase is a period of a script in which some members write to the room in turn: a FLASH and
// a routine text each time.
type phase struct {
	name    string
	writers []*member
	length  time.Duration
	every   time.Duration

	flashes, texts []mail // set by chatter
}

// chatter plays a phase, and returns it with its mail, some of which may still be on its way.
func (u *unit) chatter(pings *pinger, p phase) phase {
	u.t.Helper()
	start := time.Now()
	for turn := 0; time.Since(start) < p.length; turn++ {
		writer := p.writers[turn%len(p.writers)]
		p.flashes = append(p.flashes, u.writeToRoom(writer, flash))
		p.texts = append(p.texts, u.writeToRoom(writer, routine))
		u.pause(min(p.every, p.length-time.Since(start)))
	}
	u.t.Logf("%s: %s", p.name, pings.summary(start))
	u.logConnections(p.name)
	return p
}

// checkPhases wants all mail to arrive, and each FLASH within the limit.
func (u *unit) checkPhases(flashLimit time.Duration, phases ...phase) {
	u.t.Helper()
	var all []mail
	for _, p := range phases {
		all = slices.Concat(all, p.flashes, p.texts)
	}
	u.expectArrival(drainLimit, all...)
	for _, p := range phases {
		u.t.Logf("%s: seconds of each FLASH: %s; of each text: %s", p.name, listDelays(p.flashes), listDelays(p.texts))
		u.atMost(p.name+": slowest FLASH", delays(p.flashes).Percentile(100), flashLimit)
	}
}
