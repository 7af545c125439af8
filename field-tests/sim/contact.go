package sim

import (
	"math/rand/v2"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/sim"
)

// The kinds of links. The first two are fit for the healed network.
var kinds = []sim.Medium{
	{Class: cla.LAN, Rate: 5_000_000, Delay: time.Millisecond},
	{Class: cla.WiFi, Rate: 250_000, Delay: 5 * time.Millisecond},
	{Class: cla.WiFi, Rate: 25_000, Delay: 30 * time.Millisecond},
	{Class: cla.Radio, Rate: 8_000, Delay: 75 * time.Millisecond},
	{Class: cla.Radio, Rate: 1_200, Delay: 300 * time.Millisecond},
}

// A contact is a link between two nodes while it lasts, with what goes wrong
// on it.
type contact struct {
	w    *World
	key  [2]int
	link *sim.Link
	rand *rand.Rand
	past map[*sim.End][]pastFrame          // frames that a replaying neighbour repeats
	came map[*sim.End]map[uint64]bundle.ID // transfers that came to an end, by number
}

// meet opens a contact, for a length or (0) for good. Nodes that are off,
// apart or already in contact do not meet.
func (w *World) meet(a, b int, k sim.Medium, length time.Duration, seed uint64) {
	key := [2]int{min(a, b), max(a, b)}
	x, y := w.nodes[key[0]], w.nodes[key[1]]
	w.strike(partitionParts, w.apart(a, b))
	if w.pairs[key] != nil || x.Machine == nil || y.Machine == nil || w.apart(a, b) {
		return
	}
	c := &contact{
		w: w, key: key, link: w.Connect(x.Node, y.Node, k), rand: rand.New(rand.NewPCG(seed, 1)),
		past: map[*sim.End][]pastFrame{}, came: map[*sim.End]map[uint64]bundle.ID{},
	}
	for _, e := range c.link.Ends {
		c.came[e] = map[uint64]bundle.ID{}
	}
	w.pairs[key], w.contacts[c.link] = c, c
	c.handOver(rand.New(rand.NewPCG(seed, 2)))
	if length > 0 {
		w.After(length, func() { c.cut(5 * time.Second) })
	}
}

// cut ends a contact. Each side learns of it within late.
func (c *contact) cut(late time.Duration) {
	if c.link.Ended {
		return
	}
	var when [2]time.Duration
	for i := range when {
		if late > 0 {
			when[i] = time.Duration(c.rand.Int64N(int64(late)))
		}
	}
	c.gone()
	c.link.Cut(when[0], when[1])
}

func (c *contact) gone() {
	delete(c.w.pairs, c.key)
	delete(c.w.contacts, c.link)
}

// hangup is told when an agent has had enough of a link.
func (w *World) hangup(e *sim.End, reason string) {
	w.say("node %d hangs up: %s", e.Node.Index, reason)
	if c := w.contacts[e.Link]; c != nil {
		c.gone()
	}
}

// aired puts what goes on the air into the event log.
func (w *World) aired(e *sim.End, o mesh.Send, frame []byte) {
	w.note(e.Node.Index, 's', frame)
	load, ok := o.Load.(mesh.LoadBundle)
	const carry = 0x19 // a file's replicas move by this frame: id, then their number
	if len(frame) == 18 && frame[0] == carry && frame[17] >= 1 && frame[17] <= 32 {
		load.ID, ok = [16]byte(frame[1:]), true
	}
	if !ok {
		return
	}
	if m := w.sent[load.ID]; m != nil && m.to == e.Node.Index {
		m.passedOn = true
	}
}

// heard delivers a frame, and what a hostile neighbour makes of it.
func (w *World) heard(e *sim.End, frame []byte, take func([]byte)) {
	c := w.contacts[e.Link]
	if c == nil {
		return
	}
	r := c.rand
	if w.faults.Replay && !w.healed && r.IntN(200) == 0 {
		take(frame)
		if past := c.past[e]; len(past) > 0 {
			w.strike(frameReplayed, true)
			take(w.replay(past[r.IntN(len(past))]))
		}
	}
	if w.faults.Replay && len(c.past[e]) < 16 {
		c.past[e] = append(c.past[e], pastFrame{frame, w.Now()})
	}
	if w.faults.Flip && !w.healed && r.IntN(300) == 0 {
		frame = append([]byte(nil), frame...)
		frame[r.IntN(len(frame))] ^= 1 << r.IntN(8)
		w.strike(frameFlipped, true)
		if r.IntN(4) == 0 {
			w.strike(frameCut, true)
			frame = frame[:r.IntN(len(frame))+1]
		}
	}
	take(frame)
}

// A pastFrame is one that was heard, and when.
type pastFrame struct {
	frame []byte
	at    time.Duration
}

// replay returns a frame that is said again. The age in it is too small by now, and
// nodes take the smallest that a neighbour states.
func (w *World) replay(p pastFrame) []byte {
	if f, err := mesh.ParseFrame(p.frame); err == nil {
		if m := w.sent[mesh.Describe(f).ID]; m != nil {
			m.understated += w.Now() - p.at
		}
	}
	return p.frame
}

// parsed remembers which transfer brought which bundle.
func (w *World) parsed(e *sim.End, f mesh.Frame) {
	d := mesh.Describe(f)
	if d.ID == (bundle.ID{}) || d.Kind == bundle.KindControl {
		return
	}
	if m := w.sent[d.ID]; m != nil && w.faults.Flip && time.Duration(d.Age)*time.Second > w.age(m)+slack {
		m.purgeAged = true
	}
	if c := w.contacts[e.Link]; c != nil {
		c.came[e][d.Num] = d.ID
	}
}
