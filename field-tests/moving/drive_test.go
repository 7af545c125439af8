//go:build field

package moving

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/exercise"
)

const (
	// contactFlashLimit is from the first answered ping until both FLASH have crossed, at the 95th percentile.
	contactFlashLimit = 3 * time.Second

	// Places in metres. The post is at the origin, and the road runs along the x axis.
	roadY     = 30
	farAwayX  = -5000
	approachX = -350
	departX   = 380
	groupGap  = 15

	passTakes = (departX - approachX) * time.Second / 22 // at 22 m/s, or 80 km/h
	// mailWaits is the last part of an absence, for which the mail is already written.
	mailWaits = 30 * time.Second
	// minContactPings must be answered in a pass, or the radios have had no contact to speak of.
	minContactPings = 4

	// The first seconds of a contact keep an 802.11 simulator busy, so parallel seeds pass one after another.
	stagger        = 5 * time.Second
	staggeredSeeds = 8
)

// Vehicles pass a post after an absence. A FLASH waits on each side, and crosses at once.
func TestDrive(t *testing.T) {
	longFormOnly(t)
	t.Parallel()
	for _, c := range []struct {
		name      string
		radio     radio
		groupSize int // at the post, and in the convoy
	}{{"fast", fastRadio, 2}, {"802.11g", wifiG, 2}, {"thin", thinRadio, 1}} {
		t.Run(c.name, func(t *testing.T) {
			passes := setting(t, "MOVING_PASSES", 20)
			absence := time.Duration(setting(t, "MOVING_AWAY_S", 300)) * time.Second
			eachSeedInParallel(t, func(t *testing.T, seed uint64) {
				play(t, c.radio, 2*c.groupSize, seed, func(u *unit) {
					u.pause(time.Duration(seed%staggeredSeeds) * stagger)
					newDrive(u).script(passes, absence)
				})
			})
		})
	}
}

// A drive is a unit whose first half stands at a post, while the second half is a convoy.
type drive struct {
	*unit
	sentry, driver *member // the first of each half
	convoy         []*member
	pings          *pinger
	mails          []mail // of all passes
}

func newDrive(u *unit) *drive {
	post, convoy := u.members[:len(u.members)/2], u.members[len(u.members)/2:]
	for i, m := range post {
		u.air.place(m.host, point{x: i * groupGap})
	}
	d := &drive{unit: u, sentry: post[0], driver: convoy[0], convoy: convoy}
	d.moveConvoy(0, 0, 0)
	d.pings = startPinger(u.t, d.driver.host, d.sentry.host, time.Second)
	return d
}

func (d *drive) script(passes int, absence time.Duration) {
	d.requireArrival(firstMailLimit, d.writeTo(d.sentry, d.driver, routine), d.writeTo(d.driver, d.sentry, routine))
	var crossings exercise.Delays
	for i := range passes {
		flashes := d.stayAway(absence)
		crossings = append(crossings, d.pass(i+1, flashes))
	}
	slices.Sort(crossings)
	d.atMost(fmt.Sprintf("FLASH both ways after the first ping, p95 of %d passes", passes), crossings.Percentile(95), contactFlashLimit)

	d.moveConvoy(0, 0, 0) // whatever the passes have left behind must arrive now
	d.expectArrival(transferLimit, d.mails...)
}

// stayAway takes the convoy out of range. It returns a FLASH from each side, which waits with
// a text and a file.
func (d *drive) stayAway(absence time.Duration) (flashes []mail) {
	d.moveConvoy(farAwayX, farAwayX, 0)
	d.ignoringLag(func() {
		d.pause(absence - mailWaits)
		flashes = []mail{d.writeTo(d.sentry, d.driver, flash), d.writeTo(d.driver, d.sentry, flash)}
		others := []mail{d.writeToRoom(d.driver, routine), d.sendFile(d.driver, d.sentry, 50_000)}
		d.mails = slices.Concat(d.mails, flashes, others)
		d.pause(min(absence, mailWaits))
	})
	return flashes
}

// pass drives past the post. It returns the time from the first answered ping until both FLASH
// had arrived, or exercise.Never if this contact did not carry them.
func (d *drive) pass(number int, flashes []mail) time.Duration {
	start := time.Now()
	d.moveConvoy(approachX, departX, passTakes)
	d.pause(passTakes)
	answered, _ := d.pings.since(start)
	if len(answered) < minContactPings {
		d.require(fmt.Errorf("pass %d: %s, want at least %d", number, d.pings.summary(start), minContactPings))
	}
	begins := answered[0].answered
	ends := answered[len(answered)-1].answered
	toConvoy, toPost := flashes[0].delaySince(begins), flashes[1].delaySince(begins)
	d.t.Logf("pass %d: contact %s; FLASH to the convoy %s, to the post %s; %d messages still wait",
		number, seconds(ends.Sub(begins)), seconds(toConvoy), seconds(toPost), missing(d.mails))
	return max(toConvoy, toPost)
}

func (d *drive) moveConvoy(fromX, toX int, takes time.Duration) {
	for i, m := range d.convoy {
		behind := i * groupGap
		d.air.move(m.host, point{fromX - behind, roadY}, toX-behind, takes)
	}
}
