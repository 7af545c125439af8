// Package squad simulates a squad with Meshtastic devices on one LoRa channel. It plays the
// same texts over the same terrain twice: through the production broadcast link, and through
// a model of Meshtastic's managed flooding.
//
// Neither side sends positions, telemetry or read receipts, and all keys are known beforehand.
package squad

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"outrider/mesh/sim/air"
)

const (
	warmUp = time.Hour // before the first text; not measured
	grace  = time.Hour // after the last
)

// Config describes a squad and its traffic.
type Config struct {
	Nodes        int     `json:"nodes"`
	Hops         int     `json:"hops"` // between the farthest two nodes
	Preset       string  `json:"preset"`
	Region       string  `json:"region"`
	LossPercent  float64 `json:"loss_percent"`   // for each frame and receiver, beside collisions
	TextsPerHour int     `json:"texts_per_hour"` // of all nodes together
	TextBytes    int     `json:"text_bytes"`
	Direct       bool    `json:"direct"` // each text is for one reader instead of all
	Hours        int     `json:"hours"`
	Seed         uint64  `json:"seed"`
}

// Default returns a squad of eight that all hear each other.
func Default() Config {
	return Config{Nodes: 8, Hops: 1, Preset: "long-fast", Region: "eu868", LossPercent: 10, TextsPerHour: 60, TextBytes: 100, Hours: 6, Seed: 1}
}

func (c Config) check() error {
	switch {
	case c.Nodes < 2 || c.Nodes > 40:
		return errors.New("a squad must have 2 to 40 nodes")
	case c.Hops < 1 || c.Hops > min(7, c.Nodes-1):
		return errors.New("hops must be from 1 to 7, and fewer than the nodes")
	case !(c.LossPercent >= 0 && c.LossPercent <= 90):
		return errors.New("the loss must be from 0 to 90 percent")
	case c.TextBytes < 1 || c.TextBytes > 200:
		return errors.New("a text must have 1 to 200 bytes")
	case c.Hours < 1 || c.Hours > 48:
		return errors.New("a run must last 1 to 48 hours")
	case c.TextsPerHour < 1 || c.TextsPerHour > 10_000/c.Hours:
		return errors.New("a run must have at least 1 text an hour, and at most 10,000 in all")
	}
	return nil
}

// A Report compares the two protocols.
type Report struct {
	Config
	Outrider Outcome `json:"outrider"`
	Flooding Outcome `json:"flooding"`
}

// An Outcome counts a text once for each of its readers.
type Outcome struct {
	Expected         int     `json:"expected"`
	Delivered        int     `json:"delivered"` // by one hour after the end
	DeliveredPercent float64 `json:"delivered_percent"`
	// CompletePerHour counts the texts that had reached all their readers by the end.
	CompletePerHour float64 `json:"complete_per_hour"`
	P50S            float64 `json:"p50_s"` // delay of those delivered
	P95S            float64 `json:"p95_s"`
	AirPercent      float64 `json:"air_percent"`  // the sum over all nodes
	DutyPercent     float64 `json:"duty_percent"` // of the busiest node in its busiest hour
}

// Play runs both simulations. It fails for an invalid Config, and when ctx ends.
func Play(ctx context.Context, c Config) (Report, error) {
	lora, badPreset := air.Preset(c.Preset)
	region, badRegion := air.FindRegion(c.Region)
	if err := errors.Join(c.check(), badPreset, badRegion); err != nil {
		return Report{}, err
	}
	r := Report{Config: c}
	r.Outrider = newWorld(c, lora, region).play(ctx, newOutriders)
	r.Flooding = newWorld(c, lora, region).play(ctx, newFlooders)
	return r, ctx.Err()
}

const everybody = -1

type text struct {
	id, from, to int
	written      time.Duration
	arrived      map[int]time.Duration // by reader
}

func (t *text) isFor(node int) bool { return node != t.from && (t.to == node || t.to == everybody) }

// A writer is a node of either protocol.
type writer interface{ write(*text) }

// A world is what the two protocols have in common.
type world struct {
	Config
	*air.Channel
	lora  air.LoRa
	duty  float64
	rand  *rand.Rand
	texts []*text
}

func newWorld(c Config, lora air.LoRa, region air.Region) *world {
	w := &world{Config: c, lora: lora, duty: region.DutyPercent, rand: rand.New(rand.NewPCG(c.Seed, 1))}
	w.Channel = air.New(air.Config{Seed: c.Seed, Loss: c.LossPercent / 100, Level: w.terrain()})
	for id := range c.TextsPerHour * c.Hours {
		t := &text{id, w.rand.IntN(c.Nodes), everybody, warmUp + w.within(w.end()-warmUp), map[int]time.Duration{}}
		if c.Direct {
			t.to = (t.from + 1 + w.rand.IntN(c.Nodes-1)) % c.Nodes
		}
		w.texts = append(w.texts, t)
	}
	return w
}

// terrain puts the nodes in groups along a line. They hear their own group at 0 to 10 dB,
// and the adjacent groups 15 dB weaker.
func (w *world) terrain() func(from, to int) (int, bool) {
	levels := make([]int, w.Nodes*w.Nodes)
	for i := range levels {
		levels[i] = w.rand.IntN(11)
	}
	return func(from, to int) (int, bool) {
		a, b := min(from, to), max(from, to)
		apart := b*(w.Hops+1)/w.Nodes - a*(w.Hops+1)/w.Nodes
		return levels[a*w.Nodes+b] - 15*apart, apart <= 1
	}
}

func (w *world) end() time.Duration { return warmUp + time.Duration(w.Hours)*time.Hour }

func (w *world) within(d time.Duration) time.Duration { return time.Duration(w.rand.Int64N(int64(d))) }

// device adds a Meshtastic radio.
func (w *world) device(receive func(air.Frame, int)) (s *air.Station) {
	s = w.Join(air.Radio{Airtime: w.lora.Airtime, Slot: w.lora.Slot(), Receive: receive, Window: func() int { return contentionWindow(s) }})
	return s
}

// contentionWindow grows from 8 to 256 slots with the load of the channel.
func contentionWindow(s *air.Station) int { return 8 << (s.Load() / 20) }

func (w *world) play(ctx context.Context, protocol func(*world) []writer) Outcome {
	nodes := protocol(w)
	for _, t := range w.texts {
		w.After(t.written, func() { nodes[t.from].write(t) })
	}
	for w.Now() < w.end()+grace && ctx.Err() == nil {
		w.Run(w.Now() + time.Minute)
	}
	o := w.deliveries()
	var airtime time.Duration
	for _, f := range w.Frames() {
		airtime += max(0, min(f.End, w.end())-max(f.Start, warmUp))
	}
	o.AirPercent = round(100 * airtime.Hours() / float64(w.Hours))
	for node := range nodes {
		o.DutyPercent = max(o.DutyPercent, round(w.PeakDuty(node)))
	}
	return o
}

func (w *world) deliveries() Outcome {
	readers, complete := w.Nodes-1, 0
	if w.Direct {
		readers = 1
	}
	var delays []time.Duration
	for _, t := range w.texts {
		var last time.Duration
		for _, at := range t.arrived {
			delays = append(delays, at-t.written)
			last = max(last, at)
		}
		if len(t.arrived) == readers && last <= w.end() {
			complete++
		}
	}
	o := Outcome{Expected: readers * len(w.texts), Delivered: len(delays), CompletePerHour: round(float64(complete) / float64(w.Hours))}
	o.DeliveredPercent = float64(1000*o.Delivered/o.Expected) / 10 // rounded down, so that 100 means all
	slices.Sort(delays)
	if len(delays) > 0 {
		o.P50S, o.P95S = round(delays[len(delays)/2].Seconds()), round(delays[len(delays)*95/100].Seconds())
	}
	return o
}

func round(x float64) float64 { return math.Round(10*x) / 10 }
