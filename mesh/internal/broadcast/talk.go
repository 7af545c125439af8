package broadcast

import (
	"bytes"
	"slices"
	"time"
)

// Talk is the live traffic of push-to-talk groups on an IP channel. The engine does not parse it.
// It carries three things for the layer above: each node's state, which all neighbours keep
// current; a stream of messages for all, repaired on request; and acknowledged messages for one
// neighbour. Nothing is stored, and what is some seconds late is dropped.

// MaxTalk is the size of the largest talk message or state.
const MaxTalk = 12 << 10

// A Listener receives the talk of confirmed neighbours. It must not call the engine back.
type Listener interface {
	// State reports a neighbour's new state. It is empty once the contact has ended.
	State(from Name, state []byte)
	// Message delivers a message. Those for all keep their order. One for this node alone may
	// come twice.
	Message(from Name, data []byte)
}

// A Message is talk that waits to be sent.
type Message struct {
	To   Name // 0 for all
	Data []byte
	// Speech marks one of a series that follow each other at intervals of about speechInterval.
	// Its last fingerprintSize bytes differ from those of other speech, and a relay keeps them.
	Speech bool
}

// Say queues a message, or drops it if the queue is full. The engine keeps its data.
func (e *Engine) Say(now Time, m Message) {
	if e.talk.changed { // the neighbours need the state first
		e.talk.stateDue = now
		e.queueState(now)
	}
	switch {
	case len(m.Data) == 0 || len(m.Data) > MaxTalk:
	case m.To != 0 && len(m.Data) <= e.pieceSize():
		e.talk.queueDirect(now, m, now+e.within(e.timing().window))
	case m.Speech:
		e.talk.queue(now, markSpeech, m.Data, e.pieceSize())
	default:
		e.talk.queue(now, 0, m.Data, e.pieceSize())
	}
}

// Announce replaces this node's state. A node with an empty state asks for no repair of talk.
func (e *Engine) Announce(now Time, state []byte) {
	if len(state) <= MaxTalk && !bytes.Equal(state, e.talk.state) {
		e.talk.state, e.talk.changed = state, true
		e.talk.stateDue = min(e.talk.stateDue, now+e.within(e.timing().window))
	}
}

// pieceSize is how much of a message fits into any frame, beside the other records of talk.
func (e *Engine) pieceSize() int { return min(e.cfg.FrameSize, smallestFullFrame) - 40 }

// TalkStatus is what the channel offers to speech.
type TalkStatus struct {
	// Streams is how many streams of speech for all neighbours fit, in per cent. The status
	// changes only when Streams or Rate has taken a large step.
	Streams int
	// Rate is the channel's highest of late, in bytes per second, for the cost of routes. Repair is
	// how long the repair of a lost packet takes.
	Rate   int64
	Repair time.Duration
	// Blocked says that no further speech can be sent now: some has lately waited too long, calls
	// take the airtime, or the gate is closed.
	Blocked bool
}

// TalkStatus returns the status, and when it changes by itself.
func (e *Engine) TalkStatus(now Time) (s TalkStatus, until Time) {
	plan, t := e.planSpeech(), &e.talk
	until = t.capacity.note(now, capacity{plan.share, e.meter.rate})
	streams := min(max(speechLimit*100/t.capacity.present.share, 1), maxStreams)
	rate := t.capacity.best().rate
	if largeStep(int64(streams), int64(t.status.Streams)) || largeStep(rate, t.status.Rate) {
		t.status = TalkStatus{Streams: streams, Rate: rate, Repair: (plan.period + 2*plan.air).Round(50 * time.Millisecond)}
	}
	s = t.status
	calls := e.CallShare(now)
	s.Blocked = now < t.late || e.gate.closed || calls > 0 && calls+plan.share > speechLimit
	if s.Blocked {
		until = min(until, now+time.Second)
	}
	return s, until
}

// largeStep reports whether one value exceeds the other by over a fifth.
func largeStep(a, b int64) bool { return 5*max(a, b) > 6*min(a, b) }

// speechMetric avoids fair links only on a channel with room to spare. On a fuller one their losses
// are often collisions, to which a relay would add.
func (e *Engine) speechMetric() metric {
	return metric{self: e.cfg.Self, bothWays: true, squared: e.roomy(), widest: true}
}

// WeakLinks returns the neighbours whose link is not good in both directions. The value is how
// many good links it counts as in a route.
func (e *Engine) WeakLinks() map[Name]int {
	costs, m := map[Name]int{}, e.speechMetric()
	for _, n := range e.near.all {
		if cost := m.outbound(n); cost > 1 {
			costs[n.name] = cost
		}
	}
	return costs
}

// Relayed lists the neighbours whose talk this node is elected to pass on to nodes that they
// reach badly or not at all. The second result says that some node is reached only through an earlier release.
func (e *Engine) Relayed(now Time) (from []Name, throughOlder bool) {
	// A neighbour that is back after a few lost frames stays a talker, or its routes would end.
	metBy := now - e.settlingTime()
	excluded := func(n *neighbour) bool { return !n.talks || !n.confirmed || n.met >= metBy }
	talkers := neighbours{metric: e.speechMetric(), width: e.near.width, all: slices.DeleteFunc(slices.Clone(e.near.all), excluded)}
	for _, n := range talkers.all {
		elected := func(to Name) bool { return talkers.relays(0, n, talkers.get(to)) }
		if len(n.stream.state) > 0 && slices.ContainsFunc(talkers.beyond(n), elected) {
			from = append(from, n.name)
		}
	}
	for _, n := range e.near.all {
		if n.talks || !n.confirmed {
			continue
		}
		for name := range n.hears {
			reaches := func(o *neighbour) bool { _, ok := o.hears[name]; return ok }
			if name != e.cfg.Self && e.near.get(name) == nil && !slices.ContainsFunc(talkers.all, reaches) {
				throughOlder = true
			}
		}
	}
	return from, throughOlder
}
