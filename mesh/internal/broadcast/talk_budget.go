package broadcast

import (
	"slices"
	"time"

	"outrider/mesh/airtime"
)

const (
	// One packet of push-to-talk, with the headers of all layers above the frame.
	speechBytes    = 268
	speechInterval = 300 * time.Millisecond

	speechLimit = airtime.Speech       // per cent of the channel that speech and calls may take together
	copyLimit   = 60                   // per cent up to which one speaker repeats speech unasked
	roomyShare  = 10                   // per cent for one speaker, up to which speech takes relays to avoid fair links
	bulkFloor   = airtime.BesideSpeech // per cent that the classes below positions keep beside speech and calls

	// maxStreams limits TalkStatus.Streams. Above it one point of a speaker's share would be a large
	// step, and each step changes the routes of all nodes.
	maxStreams = 2000

	receiptBytes = 400

	maxFilePause = 20 * time.Second // of unbroken talk, after which files get bulkFloor again

	callReport = 3 * time.Second // between two statements of a node's share for calls
	callExpiry = 8 * time.Second
)

// A speechPlan is how one stream of speech is best sent on the channel as it is now.
type speechPlan struct {
	packets int           // in one frame
	period  time.Duration // between frames
	air     time.Duration // of one frame
	copy    bool          // each frame repeats the packets of the one before
	share   int           // per cent of the channel, with requests and repairs
}

// planSpeech puts more packets into a frame the more an empty frame costs. It repeats them
// unasked where that costs little more than requests and repairs, since it saves their delay.
func (e *Engine) planSpeech() speechPlan {
	p, empty := speechPlan{packets: 1}, e.meter.air(headerSize)
	switch {
	case empty >= 200*time.Millisecond:
		p.packets = 3
	case empty >= 40*time.Millisecond:
		p.packets = 2
	}
	p.period = time.Duration(p.packets) * speechInterval
	p.air = e.meter.air(headerSize + p.packets*speechBytes)
	repair := p.air + e.meter.air(2*headerSize)
	asked := p.air + repair*e.transmissionsAfter(1)/lossUnit
	copied := 2*p.air - empty + repair*e.transmissionsAfter(2)/lossUnit
	cost := asked
	if copied < asked || copied < asked*5/4 && copied*100 <= p.period*copyLimit {
		p.copy, cost = true, copied
	}
	p.share = max(int(cost*100/p.period), 1)
	return p
}

// transmissionsAfter returns how many further transmissions are expected until all neighbours
// have a frame that was sent so many times, in parts of lossUnit.
func (e *Engine) transmissionsAfter(sent int) (expected time.Duration) {
	lacks := int64(lossUnit) // the chance that one neighbour still lacks it
	for times := 1; times <= 8 && lacks > 0; times++ {
		lacks = lacks * int64(e.meter.speechLoss) / lossUnit
		all := int64(lossUnit)
		for range max(len(e.near.all), 1) {
			all = all * (lossUnit - lacks) / lossUnit
		}
		if times >= sent {
			expected += time.Duration(lossUnit - all)
		}
	}
	return expected
}

// A callLoad is the airtime that a node's links for calls take. They are unicast, so others
// learn of it only from the node's statements.
type callLoad struct {
	percent int
	at      Time // when it was measured or stated
}

func (c callLoad) share(now Time) int {
	if now >= c.at+callExpiry {
		return 0
	}
	return c.percent
}

// callMeter measures this node's callLoad.
type callMeter struct {
	callLoad
	since Time
	air   time.Duration // since then
}

// Linked counts the packets that a link for calls has carried in both directions, with all their
// headers. Each end states half of their airtime, unless the other is of an earlier release.
func (e *Engine) Linked(now Time, peer Name, packets, size int) {
	n, m := e.near.get(peer), &e.calls
	if n == nil {
		return
	}
	air := e.meter.airOfPackets(packets, size)
	if n.talks {
		air /= 2
	}
	e.meter.usedFor(now, CallUse, air)
	if now > m.since+callExpiry {
		m.since, m.air = now-time.Second, 0
	}
	m.air += air
	if span := now - m.since; span >= callReport || m.share(now) == 0 && span >= time.Second {
		m.callLoad = callLoad{int(min(m.air*100/span, 100)), now}
		m.since, m.air = now, 0
		if m.percent > 0 {
			e.beacon = min(e.beacon, now)
		}
	}
	e.yieldToLive(now)
}

func (e *Engine) onCalls(now Time, n *neighbour, percent int) {
	e.meter.usedFor(now, CallUse, min(now-n.calls.at, 2*callReport)*time.Duration(n.calls.share(now))/100)
	n.calls = callLoad{percent, now}
	e.yieldToLive(now)
}

// CallShare returns the per cent of the channel that the calls of all nodes in range take.
func (e *Engine) CallShare(now Time) int {
	share := e.calls.share(now)
	for _, n := range e.near.all {
		share += n.calls.share(now)
	}
	return min(share, 100)
}

// dueBesideLive is when a job causes a frame. During speech and calls each node delays its receipts
// by a random time. Otherwise those of all readers would reach the radios together, ahead of speech.
func (e *Engine) dueBesideLive(j *job) Time {
	if e.talk.pause.holds(j.due, j.Queue) {
		return e.talk.pause.end()
	}
	if j.Queue != Receipt || j.due >= e.pacer.call {
		return j.due
	}
	spread := 2 * e.meter.air(receiptBytes) * time.Duration(len(e.near.all))
	return min(j.due+spread/1024*time.Duration(e.in.jitter), e.pacer.call)
}

// yieldToLive gives the classes below positions half of the airtime that speech and calls leave.
// The nodes that send files share it. Where their frames would delay speech, they get only bulkFloor.
func (e *Engine) yieldToLive(now Time) {
	plan, calls := e.planSpeech(), e.CallShare(now)
	taken := calls
	until, senders := now+2*plan.period+time.Second, 1
	if taken > 0 {
		until = now + callExpiry
	}
	if now < e.talk.spoke+2*plan.period {
		taken += plan.share
	}
	for _, n := range e.near.all {
		if now < n.stream.spoke+2*plan.period {
			taken += plan.share
		}
		if now < max(n.busy[Large], n.busy[File]) {
			senders++
		}
	}
	if taken > calls && e.frameDelaysSpeech() {
		taken = maxShare
	}
	if taken > 0 {
		e.Yield(until, e.meter.rate*int64(max((maxShare-taken)/2, bulkFloor))/100/int64(senders))
	}
}

// frameDelaysSpeech reports whether a full frame delays speech by most of a packet, and each
// repair by as much again.
func (e *Engine) frameDelaysSpeech() bool { return e.meter.air(e.frameSize()) > speechInterval*2/3 }

// A filePause is a period of talk without a break, during which no files are sent.
type filePause struct{ since, until Time }

func (p filePause) end() Time { return min(p.until, p.since+maxFilePause) }

func (p filePause) holds(at Time, class Class) bool { return class >= File && at < p.end() }

// pauseFiles is called for each piece of talk that is sent or heard. The request for the floor
// counts too, so that the radios are empty when the first speech follows.
func (e *Engine) pauseFiles(now Time, marks uint8) {
	if marks&markState != 0 || !e.frameDelaysSpeech() {
		return
	}
	p := &e.talk.pause
	if now >= p.until {
		p.since = now
	}
	p.until = now + lateAfter
}

// speechMayBegin reports whether somebody has push-to-talk open where full frames would delay it.
func (e *Engine) speechMayBegin() bool {
	open := slices.ContainsFunc(e.near.all, func(n *neighbour) bool { return len(n.stream.state) > 0 })
	return open && e.frameDelaysSpeech() && e.planSpeech().share <= speechLimit
}

// floorGap returns the earliest time for a file's next frame. While speech may begin, the channel
// must first have been silent for as long as a request for the floor takes. Otherwise that request
// would compete with each frame of the file, and could lose many times in a row.
func (e *Engine) floorGap() Time {
	if !e.speechMayBegin() {
		return 0
	}
	return min(e.silentSince()+e.meter.air(speechBytes), e.pacer.last+lateAfter)
}
