package broadcast

import (
	"slices"
	"time"
)

// The queues that delay a message are mostly those of relays, which its author cannot see. But the
// messages that arrive here have passed the same queues, and state their age.

const (
	maxDelays = 8 // arrivals that are remembered
	// gatePoll is the longest answer by which a gate only says when to ask again.
	gatePoll = time.Minute
)

// A delay is the age at which a message has arrived.
type delay struct {
	at  Time
	age time.Duration
}

// noteDelay takes a message of one frame that is new here. One that was written before the strain
// began has waited for something else, such as a contact.
func (e *Engine) noteDelay(now Time, r *record) {
	b := &e.budget
	if r.class != Mail || e.cfg.Packet.Age == nil {
		return
	}
	if age := e.cfg.Packet.Age(r.note); age < now-b.relaxed {
		b.delays = append(b.delays[max(0, len(b.delays)+1-maxDelays):], delay{now, age})
	}
}

// expectedWait is how long a short ordinary message that is written now will probably take to its
// farthest reader, because duty cycles are spent. It is 0 while they have room.
func (e *Engine) expectedWait(now Time) time.Duration {
	if e.cfg.Packet == nil {
		return 0
	}
	own := e.dutyWait(now)
	if e.budget.strain < highStrain {
		return own
	}
	return own + max(e.relaysDelay(now), e.relaysSilence(now))
}

// dutyWait is the time until the duty cycle has room for this node's waiting messages and one more.
// The gate knows better after a restart, which empties the log.
func (e *Engine) dutyWait(now Time) time.Duration {
	b := &e.budget
	needed := b.frame
	for _, j := range e.out.jobs {
		if j.Queue <= Mail && j.asker == 0 && j.sent == 0 && j.express() {
			needed += e.meter.air(int(j.Size))
		}
	}
	allowed := time.Hour * b.duty / 1000 * ordinaryDuty / 100
	wait := time.Duration(0)
	for wait < time.Hour && b.spent.within(now, time.Hour-wait)+needed > allowed {
		wait += time.Minute
	}
	wait += b.paced(max(needed-allowed, 0))
	if closed := b.opens - now; closed > gatePoll {
		return max(wait, closed)
	}
	return wait
}

// relaysDelay is the upper quartile of the recent delays, since near authors show too little.
func (e *Engine) relaysDelay(now Time) time.Duration {
	var ages []time.Duration
	for _, d := range e.budget.delays {
		if d.at > e.budget.relaxed && now-d.at < demandSpan {
			ages = append(ages, d.age)
		}
	}
	if len(ages) == 0 {
		return 0
	}
	slices.Sort(ages)
	return ages[len(ages)*3/4]
}

// relaysSilence covers relays that have spent their duty cycle in a burst, so that nothing arrives.
// If all are strained, their silence is taken to last as long again, but at most an hour in all.
func (e *Engine) relaysSilence(now Time) time.Duration {
	silence := time.Hour
	for _, n := range e.near.all {
		if !e.near.leadsFurther(n) {
			continue
		}
		if !n.strained(now) {
			return 0
		}
		silence = min(silence, now-n.heard)
	}
	return min(silence, time.Hour-silence)
}
