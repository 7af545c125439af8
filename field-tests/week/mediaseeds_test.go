package week

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/exercise"
	"outrider/field-tests/halfduplex"
)

// firstMediaSeed begins the second range of seeds, which also draw a medium, a file and movement.
const firstMediaSeed = 10_000

const (
	targetBps       = 64_000 // from this rate on, FLASH has a target beside a file
	delayBehindFile = time.Second
	contactTarget   = 3 * time.Second // from the start of a contact until a waiting FLASH has arrived

	fileAirtime  = 45 * time.Second // longer than a link waits for progress
	maxFileBytes = 1_500_000        // for the processor's sake; still over a link's largest window
	packetBytes  = 1200
)

// drawMedium returns a variant of a radio, for so many nodes. Its random stream is its own.
func drawMedium(seed uint64, net int, radio exercise.Radio, nodes int) exercise.Radio {
	r := rand.New(rand.NewPCG(seed, 790+uint64(net)))
	if r.IntN(4) > 0 {
		radio.Bps = 1000 * oneOf(r, 64, 128, 256, 512, 1000, 2000, 5000, 20_000)
		radio.Keying = 0
	}
	radio.Loss = oneOf(r, 0, 0, 0, .02, .1)
	if r.IntN(3) == 0 {
		radio.Slot, radio.Slots = oneOf[time.Duration](r, 10, 20, 40)*time.Millisecond, nodes
	}
	if r.IntN(3) == 0 {
		radio.Delay = oneOf[time.Duration](r, 100, 320) * time.Millisecond
	}
	if r.IntN(2) == 0 {
		radio.Queue = oneOf[time.Duration](r, 8, 30) * time.Second
	}
	if r.IntN(3) == 0 {
		radio.Fade, radio.FadeShare = oneOf[time.Duration](r, 20, 200, 1000)*time.Millisecond, oneOf(r, .1, .3)
	}
	// Slots and satellites have no carrier sense, and the model's is too slow for fast radios.
	sensesCarrier := radio.Slots == 0 && radio.Delay == 0 && radio.Bps < 1_000_000
	radio.Collisions = radio.Collisions && sensesCarrier
	return radio
}

// A radioPath is the nets that a message may cross. Its methods derive limits from their physics.
type radioPath []exercise.Net

func hopsOn(n exercise.Net) int {
	switch {
	case n.Bps == 0:
		return 0
	case n.Range == 0:
		return 1
	}
	return (len(n.Nodes) - 2 + n.Range) / n.Range
}

// sum adds up a duration for each hop on a radio.
func (p radioPath) sum(of func(exercise.Net) time.Duration) (total time.Duration) {
	for _, n := range p {
		if n.Bps > 0 {
			total += time.Duration(hopsOn(n)) * of(n)
		}
	}
	return total
}

// airtime is that of a short message.
func (p radioPath) airtime() time.Duration {
	return p.sum(func(n exercise.Net) time.Duration { return frameOn(n.Radio, len(n.Nodes), n.Range) })
}

// latency is what the media add to the airtime: delays, the wait for a slot, and a fade.
func (p radioPath) latency() time.Duration {
	return p.sum(func(n exercise.Net) time.Duration { return n.Delay + n.Cycle() + n.Fade })
}

// packetTime is the airtime of a file's packet.
func (p radioPath) packetTime() time.Duration {
	return p.sum(func(n exercise.Net) time.Duration {
		return time.Duration(copiesOn(n.Radio, len(n.Nodes), n.Range)) * halfduplex.Airtime(packetBytes, n.Bps, n.Keying)
	})
}

func lossy(n exercise.Net) bool { return n.Loss > 0 || n.Fade > 0 || n.Collisions }

// hasHiddenNodes reports whether the frames of nodes that do not hear each other collide on a net.
func hasHiddenNodes(n exercise.Net) bool { return n.Collisions && hopsOn(n) > 1 }

// trials returns a file of fileAirtime, with FLASH whose first copies take a tenth of the air at most.
// With second copies, confirmations and purges they take about three tenths. That is most of what
// hidden nodes can use without carrier sense, so there FLASH is three times rarer. Two of three seeds
// also get trips.
func (p radioPath) trials(seed uint64, nodes int) exercise.Trials {
	packetTime := max(p.packetTime(), time.Microsecond)
	packets := min(int(fileAirtime/packetTime), maxFileBytes/packetBytes)
	t := exercise.Trials{
		FileBytes:  packets * packetBytes,
		FlashEvery: max(time.Duration(packets)*packetTime/20, 10*p.airtime(), 250*time.Millisecond),
		Patience:   10*time.Minute + 200*p.airtime(),
	}
	if slices.ContainsFunc(p, hasHiddenNodes) {
		t.FlashEvery = max(t.FlashEvery, 30*p.airtime())
	}
	r := rand.New(rand.NewPCG(seed, 789))
	if r.IntN(3) > 0 {
		t.Trips, t.Travellers = 5, 1+r.IntN(nodes/2)
	}
	return t
}

// hasTargets reports whether every net is fast enough for the targets beside a file and after a trip.
func (p radioPath) hasTargets() bool {
	return !slices.ContainsFunc(p, func(n exercise.Net) bool {
		return n.Bps > 0 && n.Bps < targetBps*copiesOn(n.Radio, len(n.Nodes), n.Range)
	})
}

// checkTrials holds the trials to what all media must do.
func (p radioPath) checkTrials(t *testing.T, r exercise.TrialResult) {
	fmt.Printf("trials: %v\n", r)
	if err := r.Check(); err != nil {
		t.Error(err)
	}
	p.checkFlash(t, "FLASH alone", r.Alone)
	p.checkFlash(t, "FLASH beside the file", r.Beside())
	if p.hasTargets() {
		p.checkOvertaking(t, r)
	}
}

// checkOvertaking limits what a file adds to a FLASH. Where frames are lost, chance decides the
// slowest FLASH, so the limit is on the median of each direction.
func (p radioPath) checkOvertaking(t *testing.T, r exercise.TrialResult) {
	added := p.sum(func(n exercise.Net) time.Duration {
		if lossy(n) { // an ordered stream waits for the repair of what was lost before
			return delayBehindFile + 2*n.Transit() + n.Fade
		}
		return delayBehindFile
	})
	if !slices.ContainsFunc(p, lossy) {
		if got, most := r.Beside().Percentile(95), r.Alone.Percentile(95)+added; got > most {
			t.Errorf("FLASH beside the file: p95 %v, want at most %v", got, most)
		}
		return
	}
	const fewestForMedian = 5
	most := r.Alone.Percentile(100) + added
	for direction, flash := range map[string]exercise.Delays{"with": r.With, "against": r.Against} {
		if len(flash) >= fewestForMedian && flash.Percentile(50) > most {
			t.Errorf("FLASH %s the file: median %v, want at most %v", direction, flash.Percentile(50), most)
		}
	}
}

// checkFlash holds FLASH to multiples of its airtime along the path. The slowest one may lose
// several repetitions in a row.
func (p radioPath) checkFlash(t *testing.T, what string, flash exercise.Delays) {
	if most := time.Second + 10*p.airtime() + 3*p.latency(); flash.Percentile(50) > most {
		t.Errorf("%s: median %v, want at most %v", what, flash.Percentile(50), most)
	}
	if most := p.slowestFlash(); flash.Percentile(100) > most {
		t.Errorf("%s: slowest %v, want at most %v", what, flash.Percentile(100), most)
	}
}

func (p radioPath) slowestFlash() time.Duration {
	return 30*time.Second + 50*p.airtime() + 30*p.latency()
}

// beaconGap is the time between two beacons that keep to their share of the airtime.
func (p radioPath) beaconGap() time.Duration {
	const beaconBytes, beaconPercent = 100, 2
	return p.sum(func(n exercise.Net) time.Duration {
		return halfduplex.Airtime(beaconBytes, n.Bps, n.Keying) * 100 / beaconPercent
	})
}

// checkContacts allows, beyond the target, for the next beacon and for the five round trips that discovery,
// the handshake and the offer of a message need. The target is a p95, so one of the five trips may miss it.
func (p radioPath) checkContacts(t *testing.T, contact exercise.Delays) {
	percentile := 80
	if !p.hasTargets() || slices.ContainsFunc(p, lossy) {
		percentile = 50
	}
	if most := contactTarget + p.beaconGap() + 10*(p.airtime()+p.latency()); contact.Percentile(percentile) > most {
		t.Errorf("FLASH after a trip: p%d %v, want at most %v", percentile, contact.Percentile(percentile), most)
	}
	if most := p.slowestFlash(); contact.Percentile(100) > most {
		t.Errorf("FLASH after a trip: slowest %v, want at most %v", contact.Percentile(100), most)
	}
}
