package broadcast

import "time"

// capacitySpan is the least time for which the routes of talk count on the channel's highest
// capacity. They follow a fall within twice that.
const capacitySpan = 15 * time.Second

// longestDip is how long the estimate must leave no room for relayed speech until that counts. A burst
// of messages causes shorter dips, and a relay that resigns for a moment delays speech by seconds.
const longestDip = 3 * time.Second

// A capacity is what the channel offers to one speaker. The zero value is unknown.
type capacity struct {
	share int   // per cent of the channel that the speaker takes
	rate  int64 // bytes per second
}

func (c capacity) bestOf(o capacity) capacity {
	switch {
	case c == capacity{}:
		return o
	case o == capacity{}:
		return c
	}
	return capacity{share: min(c.share, o.share), rate: max(c.rate, o.rate)}
}

// A recentCapacity is the highest capacity that the channel has had lately. Contention lowers one
// node's estimate of the rate for seconds, down to a tenth on a fast radio. If its routes followed,
// they would disagree with the neighbours', and relays would resign in mid-speech.
type recentCapacity struct {
	spans [2]capacity // the current one and the one before
	until Time

	present  capacity // the last one that counted
	dipUntil Time     // until when a lack of room is taken for a dip
}

// note takes the present capacity. A fall that leaves no room for relayed speech counts after
// longestDip, and one that leaves none for any speech at once. The result is when a dip would count.
func (r *recentCapacity) note(now Time, current capacity) Time {
	hasRoom := 2*current.share <= speechLimit
	switch {
	case hasRoom:
		r.dipUntil = now + longestDip
	case now < r.dipUntil && current.share <= speechLimit:
		return r.dipUntil
	default:
		r.dipUntil = 0
	}
	r.present = current
	switch {
	case now >= r.until+capacitySpan || !hasRoom:
		r.spans, r.until = [2]capacity{}, now+capacitySpan
	case now >= r.until:
		r.spans, r.until = [2]capacity{{}, r.spans[0]}, r.until+capacitySpan
	}
	r.spans[0] = r.spans[0].bestOf(current)
	return never
}

func (r *recentCapacity) best() capacity { return r.spans[0].bestOf(r.spans[1]) }

// roomy reports whether the channel has room to spare for speech, or has had it lately.
func (e *Engine) roomy() bool {
	current := capacity{e.planSpeech().share, e.meter.rate}
	return e.talk.capacity.best().bestOf(current).share <= roomyShare
}
