package week

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/exercise"
	"outrider/mesh/cla/p2p"
	"outrider/mesh/identity"
	"outrider/node"
)

// A passRow is a convoy that passes a post again and again, with a FLASH waiting at the first node
// of each.
type passRow struct {
	radio    string
	group    int           // nodes at the post, and as many in the convoy
	variant  string        // one of passVariants
	within   time.Duration // the 95th percentile, from the start of a contact until the last FLASH has arrived
	standard bool          // played without PASS
}

func (r passRow) name() string { return fmt.Sprintf("%s-%d+%[2]d-%s", r.radio, r.group, r.variant) }

var passRadios = map[string]exercise.Radio{
	"fast": {Bps: 20_000_000, Loss: .05},
	"64k":  {Bps: 64_000, Loss: .05},
}

var passVariants = []string{
	"met",
	"one-way",    // only the convoy has mail
	"strangers",  // the nodes restart before each pass, and remember only the rate of their radio
	"unmeasured", // they do not remember that either
}

func passRows() (rows []passRow) {
	for _, radio := range []string{"fast", "64k"} {
		for group := 1; group <= 3; group++ {
			for _, variant := range passVariants {
				if radio == "fast" && variant == "unmeasured" { // a fast rate is never remembered
					continue
				}
				rows = append(rows, passRow{radio, group, variant, 3 * time.Second, radio == "fast" && group == 2})
			}
		}
	}
	return rows
}

const passes = 20

// TestPassingConvoy plays the standard rows, or with PASS=all every row, each in a process of its own.
// PASS=name plays that row in this process. WEEK_SEED fixes the losses and the times of the passes;
// nodes draw their own keys and timers.
func TestPassingConvoy(t *testing.T) {
	only, played := os.Getenv("PASS"), false
	for _, row := range passRows() {
		switch {
		case only == row.name():
			playPasses(t, row)
		case only == "all" || only == "" && row.standard:
			t.Run(row.name(), func(t *testing.T) { inOwnProcess(t, "TestPassingConvoy", "PASS="+row.name()) })
		default:
			continue
		}
		played = true
	}
	if !played {
		t.Fatalf("there is no row %q", only)
	}
}

// A convoy is the unit of a passRow on its road. The first half of its nodes is the post.
type convoy struct {
	*speechUnit
	road     *road
	row      passRow
	radioOff context.CancelFunc
}

func playPasses(t *testing.T, row passRow) {
	seed := uint64(1)
	if os.Getenv("WEEK_SEED") != "" {
		seed = number(t, "WEEK_SEED")
	}
	withSpeechUnit(t, 2*row.group, seed, func(u *speechUnit) {
		c := newConvoy(u, row, seed)
		if !c.road.fast() && row.variant != "unmeasured" {
			t.Logf("the first contact, in which the radio is measured: %v", c.pass(passes))
		}
		var delays []time.Duration
		for pass := range passes {
			delays = append(delays, c.pass(pass))
		}
		t.Logf("passes: %v", delays)
		slices.Sort(delays)
		p95 := delays[passes*95/100-1]
		c.part()
		time.Sleep(10 * time.Minute)
		idle := c.bytesPerSecond()
		c.flash(0, row.group, "it waits")
		fmt.Printf("%s: median %v, p95 %v, slowest %v; both groups apart send %.0f B/s, and %.0f B/s while a FLASH waits\n",
			row.name(), delays[passes/2], p95, delays[passes-1], idle, c.bytesPerSecond())
		if p95 > row.within {
			t.Errorf("FLASH arrives %v after the contact begins (p95), want at most %v", p95, row.within)
		}
	})
}

// newConvoy moves a unit from its wire to the road.
func newConvoy(u *speechUnit, row passRow, seed uint64) *convoy {
	boards := u.squad.w.boards
	c := &convoy{speechUnit: u, row: row, road: &road{
		squad: u.squad, channel: exercise.NewChannel(len(boards), seed), radio: passRadios[row.radio],
		rand: rand.New(rand.NewPCG(seed, 79)), finders: map[identity.NodeID]*roadFinder{},
	}}
	u.stop()
	u.squad.w.network.linkTimeout = p2p.ProfileOf(settings().LinkClass()).Silence
	c.part()
	c.switchOn()
	return c
}

// switchOn starts all nodes, without a memory of any node.
func (c *convoy) switchOn() {
	ctx, cancel := context.WithCancel(c.ctx)
	c.radioOff = cancel
	for i, b := range c.squad.w.boards {
		b.adjustOptions = func(o *node.Options, l *nodeRun) {
			c.squad.equip(i, false, o, l)
			c.road.equip(ctx, i, o)
		}
		if c.row.variant == "unmeasured" {
			c.must(os.RemoveAll(filepath.Join(b.dir(), "radios", "interfaces")))
		}
		c.start(i)
	}
	c.watch([]int{0, c.row.group})
}

func (c *convoy) part() { c.road.place(func(a, b int) bool { return a/c.row.group == b/c.row.group }) }

func (c *convoy) flash(from, to int, text string) {
	c.insist(from, "POST", "messages", object{"to": exercise.Name(to), "text": text, "precedence": "flash"}, nil)
}

// absence returns how long the groups are apart before a pass: so briefly that they still list each
// other, for minutes, and once for hours.
func (c *convoy) absence(pass int) time.Duration {
	switch {
	case pass == passes/2:
		return c.road.between(2*time.Hour, 3*time.Hour)
	case pass%3 == 1:
		return c.road.between(20*time.Second, 2*time.Minute)
	}
	return c.road.between(3*time.Minute, 8*time.Minute)
}

// pass parts the groups, has them write at some time, and lets them meet. It returns how long after
// that the last FLASH arrived.
func (c *convoy) pass(pass int) (delay time.Duration) {
	c.part()
	if c.row.variant == "strangers" || c.row.variant == "unmeasured" {
		c.stop()
		c.radioOff()
		c.switchOn()
	}
	absence := c.absence(pass)
	written := c.road.between(0, absence)
	time.Sleep(written)
	post, lead := 0, c.row.group
	texts := map[int]string{post: fmt.Sprint("to the post ", pass)} // by reader
	c.flash(lead, post, texts[post])
	if c.row.variant != "one-way" {
		texts[lead] = fmt.Sprint("to the convoy ", pass)
		c.flash(post, lead, texts[lead])
	}
	time.Sleep(absence - written)
	c.road.place(func(int, int) bool { return true })
	met := time.Now()
	for reader, text := range texts {
		delay = max(delay, c.awaitArrival(reader, text, 5*time.Minute).Sub(met))
	}
	time.Sleep(20 * time.Second) // the rest of the contact
	return delay.Round(10 * time.Millisecond)
}

// bytesPerSecond measures what all nodes put on the channel in ten minutes, with headers.
func (c *convoy) bytesPerSecond() float64 {
	const period = 10 * time.Minute
	before, _ := c.road.channel.Counters()
	time.Sleep(period)
	after, _ := c.road.channel.Counters()
	return (after - before).Seconds() * float64(c.road.radio.Bps) / 8 / period.Seconds()
}
