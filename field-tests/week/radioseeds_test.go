package week

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/exercise"
)

// A drawnRadio is a unit on one radio channel, with work that fits a third of its capacity. Repairs
// on lossy routed radios take a half or more.
type drawnRadio struct {
	exercise.Plan
	path radioPath // between the ends of the unit
}

// drawRadio draws a thin radio, and from firstMediaSeed on any radio. Seed 0 is the slowest one, with
// five nodes that all hear each other.
func drawRadio(seed uint64) drawnRadio {
	r := rand.New(rand.NewPCG(seed, 51))
	p := exercise.Plan{Nodes: 3 + r.IntN(4), Seed: seed, Alarm: true}
	p.Bps = 2400 << r.IntN(9)
	p.Keying = []time.Duration{0, 20, 100, 300}[r.IntN(4)] * time.Millisecond
	p.Loss = float64(r.IntN(4)) / 10
	p.Collisions = r.IntN(3) == 0
	if r.IntN(3) == 0 {
		p.Range = (p.Nodes + 1) / 2
	}
	p.Addressing = drawAddressing(seed, 0)
	if seed == 0 {
		p.Radio, p.Nodes, p.Range = exercise.Radio{Bps: 2400, Keying: 300 * time.Millisecond, Loss: .1}, 5, 0
	}
	if seed >= firstMediaSeed {
		p.Addressing = exercise.Flat // announcements pass no router
		p.Radio = drawMedium(seed, 0, p.Radio, p.Nodes)
	}
	d := drawnRadio{Plan: p, path: radioPath{{Radio: p.Radio, Nodes: upTo(p.Nodes), Range: p.Range}}}
	if seed >= firstMediaSeed {
		d.Trials = d.path.trials(seed, p.Nodes)
	}
	// Positions take up to a quarter. A message is sent up to three times, and a FLASH is answered by all.
	d.TextEvery = max(25*time.Second, 50*deliveryAirtime(d.path[0]))
	d.FlashEvery = 2 * d.TextEvery
	d.Idle, d.Forming, d.Rest = 3*d.TextEvery, 6*d.TextEvery, 12*d.TextEvery
	d.Work = time.Duration(flashCount(p.Nodes-1)) * d.FlashEvery
	return d
}

// flashCount returns how many FLASH messages a stable median needs. At 30 % loss, one delivery in ten
// loses both of its copies, so chance would decide the median of a few.
func flashCount(readers int) int {
	const fewestMessages, fewestDeliveries = 3, 12
	return max(fewestMessages, (fewestDeliveries+readers-1)/readers)
}

func (d drawnRadio) String() string {
	return fmt.Sprintf("%d nodes, %d hops, %v, %d bit/s, keying %v, loss %v, collisions %t %v", d.Nodes, hopsOn(d.path[0]), d.Addressing, d.Bps, d.Keying, d.Loss, d.Collisions, d.Medium)
}

// TestRadioSeeds switches whole nodes on together, on radios that seeds draw. RADIO_FIRST and
// RADIO_SEEDS choose the seeds.
func TestRadioSeeds(t *testing.T) {
	eachSeed(t, "RADIO", 4, 1, func(t *testing.T, seed uint64) { playRadio(t, drawRadio(seed)) })
}

// eachSeed plays count seeds from 0 on and mediaCount from firstMediaSeed on, each in a process of its
// own. The variable with the suffix _SEEDS replaces both numbers, _FIRST begins a single range
// elsewhere, and _SEED plays one seed in this process.
func eachSeed(t *testing.T, prefix string, count, mediaCount uint64, play func(t *testing.T, seed uint64)) {
	if os.Getenv(prefix+"_SEED") != "" {
		play(t, number(t, prefix+"_SEED"))
		return
	}
	t.Parallel()
	test, first := t.Name(), uint64(0)
	if os.Getenv(prefix+"_SEEDS") != "" {
		count = number(t, prefix+"_SEEDS")
		mediaCount = count
	}
	if os.Getenv(prefix+"_FIRST") != "" {
		first = number(t, prefix+"_FIRST")
		mediaCount = 0
	}
	run := func(first, count uint64) {
		for seed := first; seed < first+count; seed++ {
			t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { inOwnProcess(t, test, fmt.Sprint(prefix, "_SEED=", seed)) })
		}
	}
	run(first, count)
	run(firstMediaSeed, mediaCount)
}

// inOwnProcess runs a test again with a variable set, beside other tests, for the reasons of apartFrom.
func inOwnProcess(t *testing.T, test, variable string) {
	t.Parallel()
	cmd := exec.Command(os.Args[0], "-test.run=^"+test+"$")
	cmd.Env = append(os.Environ(), "GOGC=400", variable)
	out, err := cmd.CombinedOutput()
	t.Log(strings.TrimSpace(string(out)))
	if err != nil {
		t.Error(err)
	}
}

func playRadio(t *testing.T, d drawnRadio) {
	play := playAddressed
	if d.Seed >= firstMediaSeed {
		play = playMoving
	}
	fmt.Println(d)
	result := play(t, d.Plan)
	fmt.Printf("%v; at rest %.1f %%; FLASH median %v, airtime %v\n", result, result.RestPercent, result.Flash.Percentile(50), d.path.airtime())
	if err := result.Check(100); err != nil {
		t.Error(err)
	}
	if most := d.Idle + d.Forming; result.FirstText > most {
		t.Errorf("the first FLASH takes %v from power-on, want at most %v", result.FirstText, most)
	}
	d.path.checkFlash(t, "FLASH", result.Flash)
	if d.Seed >= firstMediaSeed {
		d.path.checkTrials(t, result.Trials)
		d.path.checkContacts(t, result.Trials.Contact)
	}
	if result.RestPercent > 20 {
		t.Error("the channel is not quiet again")
	}
}
