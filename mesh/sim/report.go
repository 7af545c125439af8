package sim

import (
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/sim/trace"
)

// A Report is what became of a workload. Its bytes are those of the frames that
// nodes sent, without what links below add.
type Report struct {
	Nodes    int     `json:"nodes"`
	Contacts int     `json:"contacts"`
	FromS    float64 `json:"from_s"` // as the trace counts
	UntilS   float64 `json:"until_s"`
	Rate     int64   `json:"rate_bytes_s"`
	Seed     uint64  `json:"seed"`

	Outcome
	Refused int       `json:"refused"` // not accepted by the sender's node, which was full
	Sizes   []Outcome `json:"sizes"`   // the same by size

	Bytes struct {
		Payload int64 `json:"payload"` // of messages and files
		Purge   int64 `json:"purge"`   // purge records, which are receipts
		Control int64 `json:"control"` // everything else
		Total   int64 `json:"total"`
	} `json:"bytes"`
	Frames map[string]FrameCount `json:"frames"` // by type, as in mesh/PROTOCOL.md

	FloodBytes int64   `json:"flood_bytes"`       // what a copy for everybody in reach would take
	OfFlood    float64 `json:"of_flood"`          // Bytes.Total / FloodBytes
	Stopped    bool    `json:"stopped,omitempty"` // before the end of the window
}

// An Outcome is what arrived of some messages, and what an oracle delivers.
type Outcome struct {
	UptoBytes int     `json:"upto_bytes,omitempty"` // size of the largest
	Messages  int     `json:"messages"`
	Delivered int     `json:"delivered"`
	Oracle    int     `json:"oracle_delivered"`
	OfOracle  float64 `json:"of_oracle"` // Delivered / Oracle
	Delay     Delay   `json:"delay,omitzero"`
	Bound     Delay   `json:"oracle_delay,omitzero"`
}

// A Delay sums up how long messages took that arrived.
type Delay struct {
	MedianS float64 `json:"median_s"`
	P90S    float64 `json:"p90_s"`
	MaxS    float64 `json:"max_s"`
}

// A FrameCount is what nodes sent of one type of frame.
type FrameCount struct {
	Count int64 `json:"count"`
	Bytes int64 `json:"bytes"`
}

// tally counts what is sent.
type tally struct {
	frames  [256]FrameCount
	payload int64
	purge   int64
}

func (t *tally) sent(_ *End, o mesh.Send, frame []byte) {
	c := &t.frames[frame[0]]
	c.Count++
	c.Bytes += int64(len(frame))
	switch l := o.Load.(type) {
	case mesh.LoadBundle:
		t.payload += int64(l.End - l.Offset)
	case mesh.LoadPayload:
		t.payload += int64(l.End - l.Offset)
	case mesh.LoadLeaf:
		t.payload += int64(l.End - l.Offset)
	case mesh.LoadTombstone:
		t.purge += int64(len(frame))
	}
}

// sizeClasses are the upper ends of the sizes that a report tells apart.
var sizeClasses = []int{4 << 10, longestText, trace.MaxSize}

func (p *player) report() *Report {
	played := p.trace.Window(p.o.From, p.now)
	r := &Report{
		Nodes: len(p.Nodes), Contacts: len(played.Contacts), FromS: secondsOf(p.o.From), UntilS: secondsOf(p.now),
		Rate: p.o.Rate, Seed: p.o.Seed, Stopped: p.now < p.o.Until, Frames: map[string]FrameCount{},
	}
	r.Bytes.Payload, r.Bytes.Purge, r.Bytes.Total = p.tally.payload, p.tally.purge, p.Count.Bytes
	r.Bytes.Control = r.Bytes.Total - r.Bytes.Payload - r.Bytes.Purge
	for kind, c := range p.tally.frames {
		if c.Count > 0 {
			r.Frames[mesh.FrameName(byte(kind))] = c
		}
	}
	all, by := sums{}, make([]sums, len(sizeClasses))
	paths := trace.NewPaths(played)
	for _, l := range p.letters {
		if l.At > p.now {
			continue // stopped before
		}
		bound, copies := paths.Reach(l.Message, l.TTL, p.o.Rate)
		if l.room == nil || l == l.first { // once for all readers of a room
			r.FloodBytes += int64(copies) * int64(l.Size)
		}
		if l.Refused {
			r.Refused++
		}
		class, _ := slices.BinarySearch(sizeClasses, l.Size)
		all.add(l, bound)
		by[class].add(l, bound)
	}
	r.Outcome = all.outcome()
	for i, s := range by {
		if s.n > 0 {
			o := s.outcome()
			o.UptoBytes = sizeClasses[i]
			r.Sizes = append(r.Sizes, o)
		}
	}
	r.OfFlood = ratio(r.Bytes.Total, r.FloodBytes)
	return r
}

// sums gather how long messages took.
type sums struct {
	n            int
	took, oracle []time.Duration
}

func (s *sums) add(l *Letter, bound time.Duration) {
	s.n++
	if l.Arrived != trace.Never && l.Arrived <= l.At+l.TTL {
		s.took = append(s.took, l.Arrived-l.At)
	}
	if bound != trace.Never {
		s.oracle = append(s.oracle, bound-l.At)
	}
}

func (s *sums) outcome() Outcome {
	return Outcome{
		Messages: s.n, Delivered: len(s.took), Oracle: len(s.oracle), OfOracle: ratio(int64(len(s.took)), int64(len(s.oracle))),
		Delay: delayOf(s.took), Bound: delayOf(s.oracle),
	}
}

func delayOf(list []time.Duration) (d Delay) {
	if len(list) == 0 {
		return d
	}
	slices.Sort(list)
	at := func(percent int) float64 { return secondsOf(list[min(len(list)*percent/100, len(list)-1)]) }
	return Delay{at(50), at(90), at(100)}
}

// ratio has four digits, so that it reads alike everywhere.
func ratio(a, b int64) float64 {
	if b == 0 {
		return 0
	}
	return float64((a*10_000+b/2)/b) / 10_000
}

func secondsOf(d time.Duration) float64 { return float64(d.Milliseconds()) / 1000 }
