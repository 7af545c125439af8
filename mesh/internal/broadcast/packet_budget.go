package broadcast

import (
	"time"

	"outrider/mesh/airtime"
	"outrider/mesh/internal/limit"
)

// A use is a kind of traffic with a limited share of a packet radio. Messages have no limit
// but the gate, so they get all that these leave.
type use int

const (
	usePositions use = iota
	useControl
	useReceipts
	useRepetitions // of ordinary messages that nobody has asked for
	useUrgentFeedback
	useMailFeedback
	useOtherFeedback
	useReserve // urgent frames that others cause, while the gate admits nothing else
	uses
)

var shares = [uses]struct {
	channel time.Duration // per cent, for all nodes together
	duty    time.Duration // per cent of this node's duty cycle
	burst   time.Duration // full frames
}{
	usePositions:      {airtime.PacketPositions, airtime.DutyPositions, 0},
	useControl:        {airtime.PacketKeys, airtime.DutyKeys, 10},
	useReceipts:       {airtime.PacketReceipts, airtime.DutyReceipts, 2},
	useRepetitions:    {airtime.PacketRepetitions, airtime.DutyRepetitions, 2},
	useUrgentFeedback: {airtime.PacketUrgentFeedback, airtime.DutyUrgentFeedback, 3},
	useMailFeedback:   {airtime.PacketMailFeedback, airtime.DutyMailFeedback, 4},
	useOtherFeedback:  {airtime.PacketOtherFeedback, airtime.DutyOtherFeedback, 1},
	useReserve:        {100, airtime.DutyReserve, 2},
}

// Certificates and prekeys get fastControlFactor times their share where the duty cycle earns a frame
// within fastControlFrame. Mail cannot be encrypted without them, and short frames hardly delay the
// messages that overtake them.
const (
	fastControlFactor = 4
	fastControlFrame  = time.Second
)

var useOf = map[Class]use{Live: usePositions, Control: useControl, Receipt: useReceipts}

// Everything below messages waits while more than these percentages are in use.
const (
	backgroundDuty    = airtime.DutyBackground
	backgroundChannel = airtime.PacketBackground
)

// ordinaryDuty is the percentage of the duty cycle that the gate gives to frames that are not urgent.
const ordinaryDuty = 90

// A budget rations the airtime of a packet radio.
type budget struct {
	duty, nodes time.Duration // per mille; in range, with this one
	frame       time.Duration

	buckets      [uses]limit.Bucket
	own, channel Time              // when all frames sent, and all sent or heard, are paid for
	turns        [Classes + 1]Time // our last frame of each class, then of feedback
	leaves, free Time              // when our last frame ends, and the pause after it
	hastened     limit.Bucket

	spent, demand airLog // all our frames, and those with a message that is no repetition
	ownStrain     strain
	strain        strain // the same, or full beside a strained relay
	relaxed       Time   // when that was last 0
	alerted       Time   // until when an urgent item is recent
	opens         Time   // the gate, for ordinary frames
	delays        []delay
}

// paced is the time in which the duty cycle earns some airtime.
func (b *budget) paced(air time.Duration) time.Duration { return air * 1000 / b.duty }

// cheap reports whether frames are so short that a needless repetition costs less than a late one.
func (b *budget) cheap() bool { return b.paced(b.frame) <= 500*time.Millisecond }

func (b *budget) cost(u use, air time.Duration) time.Duration {
	cost := max(air*b.nodes*100/shares[u].channel, b.paced(air)*100/shares[u].duty)
	if u == useControl && b.paced(b.frame) <= fastControlFrame {
		return cost / fastControlFactor
	}
	return cost
}

func (b *budget) charge(now Time, u use, air time.Duration) { b.buckets[u].Charge(now, b.cost(u, air)) }

func (b *budget) ready(u use) Time {
	return b.buckets[u].Ready(min(b.cost(u, shares[u].burst*b.frame), time.Hour))
}

// maxReserveDebt limits the burst of useReserve to half of its share of an hour.
const maxReserveDebt = 30 * time.Minute

// reserveReady keeps the burst so small that part of the reserve is left for this node's own alerts,
// even if that holds only a few frames.
func (b *budget) reserveReady() Time {
	return max(b.ready(useReserve), b.buckets[useReserve].Ready(maxReserveDebt))
}

func (b *budget) heard(now Time, air time.Duration) {
	b.channel = min(max(b.channel, now)+air*100/backgroundChannel, now+40*b.frame)
}

func (b *budget) sent(now Time, air, pause time.Duration) {
	b.heard(now, air)
	b.spent.add(now, air)
	b.own = min(max(b.own, now)+b.paced(air)*100/backgroundDuty, now+time.Hour)
	b.leaves = max(b.leaves, now) + air
	b.free = b.leaves + pause
}

// spare is when airtime is left over.
func (b *budget) spare() Time { return max(b.own-10*time.Minute, b.channel-10*b.frame) }

// rareTurn is the longest time for which a lower class gets no frame.
func (b *budget) rareTurn() time.Duration { return max(b.paced(b.frame), b.nodes*b.frame) * 120 }

// deferredUntil keeps receipts and files to their rare turn under full strain, even if this node
// has airtime left. Its relays could not pass them on.
func (b *budget) deferredUntil(class Class) Time {
	if b.strain == fullStrain && (class == Receipt || class >= File) {
		return b.turns[class] + b.rareTurn()
	}
	return 0
}

// backgroundReady leaves each lower class a rare turn, however busy the channel is.
func (b *budget) backgroundReady(class Class, pressed Time) Time {
	turn := b.rareTurn()
	if class == Live || class == Control && b.paced(b.frame) <= fastControlFrame {
		turn /= 9
	}
	return min(max(b.spare(), pressed), b.turns[class]+turn)
}

func (b *budget) timing() timing {
	t := timing{frame: b.frame, slot: b.frame*3/4 + 100*time.Millisecond, rarely: 2 * time.Hour}
	t.window = t.slot * min(max(b.nodes-1, 2), 32)
	t.rtt, t.busy = 8*t.slot, 16*t.slot
	t.hold = max(20*b.nodes*t.slot, 12*b.paced(b.frame))
	t.attempt = 50 * t.hold
	t.seek = time.Hour
	t.refill = 4 * b.paced(b.frame)
	return t
}

// retune follows the modem, whose settings may be known late or change.
func (e *Engine) retune() {
	b, p := &e.budget, e.cfg.Packet
	b.duty = 1000
	b.nodes = time.Duration(max(len(e.near.all)+1, 2))
	b.frame = max(e.meter.air(e.cfg.FrameSize), time.Millisecond)
	if p.Duty != nil {
		if duty := p.Duty(); duty > 0 {
			b.duty = time.Duration(min(duty, 1000))
		}
	}
	if p.Airtime != nil {
		e.meter.rate = max(int64(time.Duration(e.cfg.FrameSize+e.cfg.Overhead)*time.Second/b.frame), 1)
	}
}

// FramePeriod is the time in which the duty cycle of a packet radio earns a full frame.
func (e *Engine) FramePeriod() time.Duration { return e.budget.paced(e.budget.frame) }

// pause follows each of our frames, so that others get a turn. Listening before talking does
// not keep hidden stations apart; only long random pauses do.
func (e *Engine) pause(now Time, air time.Duration) time.Duration {
	most := air / 2
	for _, n := range e.near.all {
		if now < n.busyUntil(Live) {
			most += 2 * air
		}
	}
	if e.near.hidden() {
		most += 5 * air
	}
	return air/8 + e.within(min(most, 8*air))
}
