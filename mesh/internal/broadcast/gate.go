package broadcast

import (
	"cmp"
	"slices"
	"time"
)

// A gate follows the answers of Config.Gate for one kind of frame.
type gate struct {
	closed bool
	since  Time // when it closed
	held   bool // it is closed for longer than a busy modem explains
	resume Time // when sending goes on after a hold
}

// Open returns when the next frame may be sent, the engine's or a foreign one.
func (e *Engine) Open(now Time) Time {
	at, urgent := e.opens(now, false), e.opens(now, true)
	if e.Alerting() {
		at = min(at, urgent)
	}
	return max(at, e.budget.free)
}

// slowFrame is the airtime of a full frame from which a radio's queue may not hold two.
const slowFrame = time.Second

// RadioFree returns when the radio of a very slow IP channel has sent this node's last frame.
// It may drop another that comes sooner, be it a hello or a FLASH. Faster radios are free,
// except during a hand-over. At the start, nodes with an urgent message go first.
func (e *Engine) RadioFree() Time {
	if e.timing().frame <= slowFrame {
		return min(e.pacer.leaves, e.handover)
	}
	free := max(e.lastFrameLeaves(Urgent)+e.pacer.rest, e.startup.clear)
	if e.Alerting() {
		return free
	}
	return max(free, e.startup.yield)
}

// lastFrameLeaves returns when our last frame is half out of the radio, as far as the next of a class has
// to allow for that. A medium that sends long copies spaces them itself, and drops none that come early.
// There each frame that is heard can add half a minute to the estimate, which urgent items do not wait for.
func (e *Engine) lastFrameLeaves(next Class) Time {
	copies := time.Duration(e.meter.copies)
	if next == Urgent && copies > 1 && e.timing().frame/copies >= slowFrame {
		return e.pacer.soonest
	}
	return e.pacer.leaves
}

// Alerting reports whether an urgent message of this node waits to be sent.
func (e *Engine) Alerting() bool { return slices.ContainsFunc(e.out.jobs, (*job).alert) }

// AlertsUnknown reports whether an urgent message is still being repeated for nodes that were not known when it was written.
func (e *Engine) AlertsUnknown() bool {
	return slices.ContainsFunc(e.out.jobs, func(j *job) bool { return j.alert() && slices.Contains(j.targets, anybody) })
}

// opens returns when a frame may be sent, or when to ask again. After a hold that is a random
// time, earlier for urgent frames: a silence ends for a whole unit at once.
func (e *Engine) opens(now Time, urgent bool) Time {
	if e.cfg.Gate == nil {
		return now
	}
	g := &e.gate
	if urgent {
		g = &e.urgentGate
	}
	if wait := min(e.cfg.Gate(e.frameSize(), urgent), time.Hour); wait > 0 {
		if !g.closed {
			g.closed, g.since = true, now
		}
		g.held = g.held || now+wait-g.since > 10*time.Second+8*e.timing().frame
		return now + wait
	}
	if g.held {
		window := max(e.QuietWindow(), time.Second)
		g.resume = now + e.within(window)
		if !urgent {
			g.resume = now + window + e.within(3*window)
			e.skip(now, now-g.since)
		}
		if e.budget.dutySpent(now) { // such a hold is this node's alone
			g.resume = now
		}
	}
	g.closed, g.held = false, false
	return max(now, g.resume)
}

// Held reports whether the gate is closed for a long time.
func (e *Engine) Held() bool { return e.gate.held }

const (
	maxRequeued = 32
	maxAlarms   = 4 // urgent messages that are pushed at the start
	// After a briefer hold, such as a modem's start, reconciliation is cheaper than sending again.
	briefHold = 30 * time.Second
)

// requeue restores the queue of a held channel from our own messages that nobody has confirmed.
// An open IP channel pushes only a few urgent ones: reconciliation takes a minute on a slow radio.
func (e *Engine) requeue(now Time, items []Item) {
	if len(items) == 0 {
		return
	}
	if e.Open(now) <= now || !e.gate.held {
		if e.cfg.Packet == nil {
			e.pushAlarms(now, items)
		}
		return
	}
	for _, it := range items {
		if j := (&job{Item: it, targets: []Name{anybody}, since: now, requeued: true}); it.Own && j.express() && !e.barred(it.Class) {
			e.out.push(j)
			e.out.jobs = e.out.jobs[:min(len(e.out.jobs), maxRequeued)]
		}
	}
}

// pushAlarms sends the newest urgent messages first. Older ones may only lack their confirmation.
func (e *Engine) pushAlarms(now Time, items []Item) {
	var alarms []Item
	for _, it := range items {
		if it.alarming() && it.Size <= expressSize {
			alarms = append(alarms, it)
		}
	}
	slices.SortFunc(alarms, func(a, b Item) int { return cmp.Compare(b.Order, a.Order) })
	for _, it := range alarms[:min(len(alarms), maxAlarms)] {
		e.push(now, it, []Name{anybody}, 0)
	}
}

// skip takes a hold out of the timeouts: nothing could be asked for, and the neighbours
// may have been held as well.
func (e *Engine) skip(now Time, hold time.Duration) {
	e.out.jobs = slices.DeleteFunc(e.out.jobs, func(j *job) bool { return j.requeued && !j.requested && hold < briefHold })
	for _, w := range e.in.wants {
		if w.begun != 0 {
			w.begun = min(w.begun+hold, now)
		}
	}
	for _, n := range e.near.all {
		n.heard = min(n.heard+hold, now)
	}
}
