package broadcast

import "time"

// An ordinary message of which nothing has arrived is mostly one lost frame, and several neighbours hold it.
// So its requests follow each other sooner than others, go to the holders in turn, and spare
// those whose duty cycle is strained. Urgent messages of several authors tend to collide, so that
// all ask at once; their requests keep the wider spread.

// retryWait is the wait for an answer to each of the first two requests. The third waits twice
// as long, and the last as long as any other, since its holder may be waiting for its duty cycle.
var retryWait = wait{3, 8}

// strainedHolderSlots is how much longer the answer of a strained holder may take.
const strainedHolderSlots = 30

func (w *want) wholeMessage() bool { return w.class == Mail && w.part == nil }

// chooseHolder follows a neighbour's HAVE. If only strained nodes are known to hold the message,
// the first request goes to an unstrained one that has probably heard it from them.
func (e *Engine) chooseHolder(now Time, n *neighbour, key Key) {
	w := e.in.find(key)
	if w == nil || !w.wholeMessage() {
		return
	}
	if !n.strained(now) {
		w.prefer(n.name)
		return
	}
	if first := e.near.get(w.holder()); w.tries > 0 || first == nil || !first.strained(now) {
		return
	}
	others := e.near.names(func(o *neighbour) bool { return o.confirmed && !o.strained(now) && n.reaches(o) })
	if len(others) > 0 {
		w.prefer(others[key%Key(len(others))])
	}
}

// fillPacketWants adds the requests that are ready, for the classes up to last.
func (e *Engine) fillPacketWants(now Time, b *builder, wants []*want, last Class) {
	tries := make([]int, len(wants))
	for i, w := range wants {
		tries[i] = w.tries
	}
	e.in.fill(now, b, wants, upTo(last), &e.near, e.timing())
	var asked []*want
	for i, w := range wants {
		if w.tries > tries[i] && w.wholeMessage() && len(w.holders) > 0 {
			asked = append(asked, w)
		}
	}
	if len(asked) >= catchingUp { // their answers take many frames
		return
	}
	for _, w := range asked {
		if at := now + e.answerTime(now, w); w.tries < maxTries || at > w.ready {
			w.ready = at
		}
		w.holders = append(w.holders[1:], w.holders[0])
	}
}

// answerTime is how long the request that was just made for a message waits for its answer.
func (e *Engine) answerTime(now Time, w *want) time.Duration {
	d := e.waitFor(retryWait, w.class) << max(w.tries-2, 0)
	if n := e.near.get(w.holder()); n != nil && n.strained(now) {
		d += strainedHolderSlots * e.timing().slot
	}
	return d
}

// packetFeedbackDue is when feedback about the classes up to last needs a frame. Few hearers miss
// the same ordinary message, so requests for those spread over half the window.
func (e *Engine) packetFeedbackDue(last Class) Time {
	at, t := e.feedbackAbout(upTo(last)), e.timing()
	if last == Urgent || e.in.due(upTo(Urgent), &e.near, t) < never {
		return at
	}
	t.window /= 2
	return min(at, e.in.due(upTo(Mail), &e.near, t))
}
