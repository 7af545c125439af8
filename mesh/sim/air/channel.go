// Package air models a shared radio channel: the airtime of LoRa, the rules of regions,
// and a discrete-event simulation with carrier sense, collisions, capture, hidden
// stations, half duplex and loss. It has no clock and no lock, so a seed repeats a run.
package air

import (
	"math"
	"math/rand/v2"
	"slices"
	"sort"
	"time"
)

// captureDB is how much stronger a frame must be to survive an overlap.
const captureDB = 6

// Config describes propagation. In the zero value all stations hear each other equally well.
type Config struct {
	Seed     uint64
	Loss     float64 // chance that one receiver misses a frame
	ByteLoss float64 // the same for each byte, so that long frames suffer more
	// Level returns the signal-to-noise ratio at which one station hears another. It is
	// asked for every frame, and need not be symmetric.
	Level func(from, to int) (dB int, heard bool)
}

// A Frame is one transmission.
type Frame struct {
	From       int
	Start, End time.Duration
	Size       int // bytes on the air, with headers that Data may leave out
	Data       []byte
}

// A Channel is one frequency, and the simulated time of its stations.
type Channel struct {
	config     Config
	rand       *rand.Rand
	now        time.Duration
	events     []event // the next one last
	stations   []*Station
	frames     []Frame
	collisions int
}

type event struct {
	at time.Duration
	do func()
}

// New returns an empty channel at time 0.
func New(c Config) *Channel {
	if c.Level == nil {
		c.Level = func(int, int) (int, bool) { return 0, true }
	}
	return &Channel{config: c, rand: rand.New(rand.NewPCG(c.Seed, 0))}
}

// Now returns the simulated time.
func (c *Channel) Now() time.Duration { return c.now }

// After schedules a function. Those due at the same time run in the order of the calls.
func (c *Channel) After(d time.Duration, do func()) {
	at := c.now + max(d, 0)
	i := sort.Search(len(c.events), func(i int) bool { return c.events[i].at <= at })
	c.events = slices.Insert(c.events, i, event{at, do})
}

// Next returns the time of the next event, if there is one.
func (c *Channel) Next() (time.Duration, bool) {
	if len(c.events) == 0 {
		return 0, false
	}
	return c.events[len(c.events)-1].at, true
}

// Run advances the time.
func (c *Channel) Run(until time.Duration) {
	for at, ok := c.Next(); ok && at <= until; at, ok = c.Next() {
		e := c.events[len(c.events)-1]
		c.now, c.events = at, c.events[:len(c.events)-1]
		e.do()
	}
	c.now = max(c.now, until)
}

// Frames returns all that was transmitted, in order.
func (c *Channel) Frames() []Frame { return slices.Clip(c.frames) }

// Collisions counts receptions lost to another frame, the receiver's own included.
func (c *Channel) Collisions() int { return c.collisions }

// PeakDuty returns the percentage of its busiest hour in which a station transmitted.
func (c *Channel) PeakDuty(station int) float64 {
	var peak time.Duration
	sent := c.stations[station].sent
	for _, s := range sent {
		peak = max(peak, sent.within(s.end-time.Hour, s.end))
	}
	return 100 * peak.Hours()
}

// A reception is a frame while it arrives at one station.
type reception struct {
	start, end time.Duration
	level      int
	collided   bool
}

func (c *Channel) propagate(f Frame) {
	c.frames = append(c.frames, f)
	survival := (1 - c.config.Loss) * math.Pow(1-c.config.ByteLoss, float64(f.Size))
	for _, to := range c.stations {
		if to.ID == f.From {
			continue
		}
		level, heard := c.config.Level(f.From, to.ID)
		if !heard {
			continue
		}
		r := to.beginReception(f, level)
		c.After(f.End-c.now, func() {
			if r.collided {
				c.collisions++
			} else if c.rand.Float64() < survival && to.radio.Receive != nil {
				to.radio.Receive(f, level)
			}
		})
	}
}
