package sim

import (
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/sim/trace"
)

// A Report is the result of Play. Its byte counts cover mesh frames, without the overhead of
// lower layers.
type Report struct {
	Nodes    int     `json:"nodes"`
	Contacts int     `json:"contacts"`
	FromS    float64 `json:"from_s"` // in the trace's own time
	UntilS   float64 `json:"until_s"`
	Rate     int64   `json:"rate_bytes_s"`
	Seed     uint64  `json:"seed"`

	Outcome
	Refused int       `json:"refused"` // not accepted by the sender's node, which was full
	Sizes   []Outcome `json:"sizes"`   // the outcome by size class

	Bytes struct {
		Payload int64 `json:"payload"` // of messages and files
		Purge   int64 `json:"purge"`   // purge records, which also serve as receipts
		Control int64 `json:"control"` // everything else
		Total   int64 `json:"total"`
	} `json:"bytes"`
	Frames map[string]FrameCount `json:"frames"` // by type, as in mesh/PROTOCOL.md

	FloodBytes int64   `json:"flood_bytes"`       // the bytes that flooding to every reachable node would need
	OfFlood    float64 `json:"of_flood"`          // Bytes.Total / FloodBytes
	Stopped    bool    `json:"stopped,omitempty"` // the run was cancelled before its end
}

// An Outcome compares the delivery of some messages with an oracle, which knows all contacts in
// advance and has the network to itself.
type Outcome struct {
	UptoBytes int     `json:"upto_bytes,omitempty"` // upper limit of the size class
	Messages  int     `json:"messages"`
	Delivered int     `json:"delivered"`
	Oracle    int     `json:"oracle_delivered"`
	OfOracle  float64 `json:"of_oracle"` // Delivered / Oracle
	Delay     Delay   `json:"delay,omitzero"`
	Bound     Delay   `json:"oracle_delay,omitzero"`
}

// A Delay summarises the latency of the delivered messages, in seconds.
type Delay struct {
	MedianS float64 `json:"median_s"`
	P90S    float64 `json:"p90_s"`
	MaxS    float64 `json:"max_s"`
}

// A FrameCount is the traffic of one frame type.
type FrameCount struct {
	Count int64 `json:"count"`
	Bytes int64 `json:"bytes"`
}

// tally counts the frames and bytes sent.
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

// sizeClasses are the upper limits of a report's size classes, in bytes.
var sizeClasses = []int{4 << 10, longestText, trace.MaxSize}

func (p *player) report() *Report {
	played := p.trace.Window(p.o.From, p.now)
	r := &Report{
		Nodes: len(p.Nodes), Contacts: len(played.Contacts), FromS: secondsOf(p.o.From), UntilS: secondsOf(p.now),
		Rate: p.o.Rate, Seed: p.o.Seed, Stopped: p.now < p.o.Until, Frames: map[string]FrameCount{},
	}
	r.Bytes.Payload = p.tally.payload
	r.Bytes.Purge = p.tally.purge
	r.Bytes.Total = p.Count.Bytes
	r.Bytes.Control = r.Bytes.Total - r.Bytes.Payload - r.Bytes.Purge
	for kind, c := range p.tally.frames {
		if c.Count > 0 {
			r.Frames[mesh.FrameName(byte(kind))] = c
		}
	}
	all, by := latencies{}, make([]latencies, len(sizeClasses))
	paths := trace.NewPaths(played)
	for _, l := range p.letters {
		if l.At > p.now {
			continue // the run stopped before it was sent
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

// latencies collects the actual and the oracle's delivery times of n messages.
type latencies struct {
	n            int
	took, oracle []time.Duration
}

func (s *latencies) add(l *Letter, bound time.Duration) {
	s.n++
	if l.Arrived != trace.Never && l.Arrived <= l.At+l.TTL {
		s.took = append(s.took, l.Arrived-l.At)
	}
	if bound != trace.Never {
		s.oracle = append(s.oracle, bound-l.At)
	}
}

func (s *latencies) outcome() Outcome {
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

// ratio returns a/b rounded to four decimals, so that it prints the same on every machine.
func ratio(a, b int64) float64 {
	if b == 0 {
		return 0
	}
	return float64((a*10_000+b/2)/b) / 10_000
}

func secondsOf(d time.Duration) float64 { return float64(d.Milliseconds()) / 1000 }
