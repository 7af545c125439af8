package sim

import (
	"math/rand/v2"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/sim"
)

// linkKinds are the kinds of links. The healed network uses only the first two.
var linkKinds = []sim.Medium{
	{Class: cla.LAN, Rate: 5_000_000, Delay: time.Millisecond},
	{Class: cla.WiFi, Rate: 250_000, Delay: 5 * time.Millisecond},
	{Class: cla.WiFi, Rate: 25_000, Delay: 30 * time.Millisecond},
	{Class: cla.Radio, Rate: 8_000, Delay: 75 * time.Millisecond},
	{Class: cla.Radio, Rate: 1_200, Delay: 300 * time.Millisecond},
}

// A contact is a link between two nodes for as long as it is up, with the state for injecting
// faults on it.
type contact struct {
	w               *World
	key             [2]int // the nodes' indexes, the smaller first
	link            *sim.Link
	rand            *rand.Rand
	past            map[*sim.End][]pastFrame          // recorded frames, for the replay fault
	receivedBundles map[*sim.End]map[uint64]bundle.ID // bundles that each end has received, by transfer number
}

// meet opens a link between nodes a and b for the given length, or permanently if that is 0. It
// does nothing if they are off, partitioned or already linked.
func (w *World) meet(a, b int, k sim.Medium, length time.Duration, seed uint64) {
	key := [2]int{min(a, b), max(a, b)}
	x, y := w.nodes[key[0]], w.nodes[key[1]]
	w.countFault(partitionParts, w.apart(a, b))
	if w.pairs[key] != nil || x.Machine == nil || y.Machine == nil || w.apart(a, b) {
		return
	}
	c := &contact{
		w: w, key: key, link: w.Connect(x.Node, y.Node, k), rand: rand.New(rand.NewPCG(seed, 1)),
		past: map[*sim.End][]pastFrame{}, receivedBundles: map[*sim.End]map[uint64]bundle.ID{},
	}
	for _, e := range c.link.Ends {
		c.receivedBundles[e] = map[uint64]bundle.ID{}
	}
	w.pairs[key], w.contacts[c.link] = c, c
	c.exchangeSecrets(rand.New(rand.NewPCG(seed, 2)))
	if length > 0 {
		w.After(length, func() { c.cut(5 * time.Second) })
	}
}

// cut ends a contact. Each side notices after a random delay of less than late.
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
	c.unregister()
	c.link.Cut(when[0], when[1])
}

func (c *contact) unregister() {
	delete(c.w.pairs, c.key)
	delete(c.w.contacts, c.link)
}

// hangup is the hook for a node that closes a link.
func (w *World) hangup(e *sim.End, reason string) {
	w.trace("node %d hangs up: %s", e.Node.Index, reason)
	if c := w.contacts[e.Link]; c != nil {
		c.unregister()
	}
}

// onSent is the hook for each sent frame. It adds the frame to the event log, and notes when a
// recipient's node forwards a message.
func (w *World) onSent(e *sim.End, o mesh.Send, frame []byte) {
	w.hashEvent(e.Node.Index, 's', frame)
	load, ok := o.Load.(mesh.LoadBundle)
	const carry = 0x19 // frame type that moves a file's replicas: the ID, then their number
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

// onReceived is the hook for each arriving frame. It passes the frame to take, and injects the
// faults of a hostile neighbour: replays, flipped bits and truncation.
func (w *World) onReceived(e *sim.End, frame []byte, take func([]byte)) {
	c := w.contacts[e.Link]
	if c == nil {
		return
	}
	r := c.rand
	if w.faults.Replay && !w.healed && r.IntN(200) == 0 {
		take(frame)
		if past := c.past[e]; len(past) > 0 {
			w.countFault(frameReplayed, true)
			take(w.replay(past[r.IntN(len(past))]))
		}
	}
	if w.faults.Replay && len(c.past[e]) < 16 {
		c.past[e] = append(c.past[e], pastFrame{frame, w.Now()})
	}
	if w.faults.Flip && !w.healed && r.IntN(300) == 0 {
		frame = append([]byte(nil), frame...)
		frame[r.IntN(len(frame))] ^= 1 << r.IntN(8)
		w.countFault(frameFlipped, true)
		if r.IntN(4) == 0 {
			w.countFault(frameCut, true)
			frame = frame[:r.IntN(len(frame))+1]
		}
	}
	take(frame)
}

// A pastFrame is a recorded frame and the time at which it arrived.
type pastFrame struct {
	frame []byte
	at    time.Duration
}

// replay returns a recorded frame for delivery again. The bundle age in it is now too low, and
// nodes accept the lowest age that a neighbour states, so replay records the difference.
func (w *World) replay(p pastFrame) []byte {
	if f, err := mesh.ParseFrame(p.frame); err == nil {
		if m := w.sent[mesh.Describe(f).ID]; m != nil {
			m.understated += w.Now() - p.at
		}
	}
	return p.frame
}

// onParsed is the hook for each parsed frame. It records which transfer brought which bundle.
func (w *World) onParsed(e *sim.End, f mesh.Frame) {
	d := mesh.Describe(f)
	if d.ID == (bundle.ID{}) || d.Kind == bundle.KindControl {
		return
	}
	if m := w.sent[d.ID]; m != nil && w.faults.Flip && time.Duration(d.Age)*time.Second > w.age(m)+slack {
		m.purgeAged = true
	}
	if c := w.contacts[e.Link]; c != nil {
		c.receivedBundles[e][d.Num] = d.ID
	}
}
