package radio

import (
	"net/netip"
	"time"

	"outrider/node/internal/base/backoff"
)

// An offer is how a node proposes to use the path to one host. The path carries the routed
// channel only if both ends offer that.
type offer uint8

const (
	undecided    offer = iota
	offerMember        // thin: frames go to this host
	offerStandby       // thin, and the host is reached through another member or another channel
	offerLinks         // fast, or the host cannot take part
)

// quiet reports whether an offer replaces links.
func (o offer) quiet() bool { return o == offerMember || o == offerStandby }

// lostMisses is the number of unanswered requests in a row after which a host is not relied on.
const lostMisses = 4

// So many trains in a row of which one datagram arrives show a full radio rather than chance loss.
// Fewer are enough on a saturated path.
const cutTrains, lateCutTrains = 4, 2

// longestContactSilence is a little more than a contact outlasts without a frame. A contact that lasts
// longer is kept up from another address of the node.
const longestContactSilence = 45 * time.Minute

// A farHost is what is known about the path to one address beyond the subnet.
type farHost struct {
	meter
	addr  netip.Addr
	since time.Time // when it became known, or asked again after a long pause
	mode  Mode

	peer   *peer     // the session that answered last; nil before the first answer
	key    []byte    // of its latest probe
	heard  time.Time // its last answer or signed frame
	asked  time.Time // its last request, which may be a recording
	linked time.Time // when a link with it last began
	named  bool      // a member has introduced it

	firstAnswers firstAnswers

	contact bool // its node is a neighbour of the broadcast link

	ours     offer
	told     statement // what it has last been told
	theirs   statement
	theirSeq uint32    // of the packet that stated it
	joined   time.Time // since when it is a member without a contact; else zero
	waiting  time.Time // since when only its offer is missing; else zero

	next      time.Time // of the next request; zero if none is planned
	requested time.Time // the last one
	measuring bool      // requests ask for trains
	trains    int       // in the measurement in progress
	cut       int       // trains in a row of which one datagram has arrived
	measured  time.Time // when the last one ended
	misses    int       // requests since its last answer
	carried   uint64    // bytes on its links since they last caused a measurement
	late      int       // answers in a row that waited in a queue
	answered  time.Time
}

// node is zero before the first answer.
func (h *farHost) node() ShortID {
	if h.peer == nil {
		return 0
	}
	return h.peer.Node
}

// current reports whether the host has answered under the newest network secret.
func (h *farHost) current() bool { return h.peer != nil && h.peer.current }

// present reports whether the host has been heard lately. One that is silent, by order or by
// terrain, still gets frames for so long.
func (h *farHost) present(now time.Time) bool { return h.peer != nil && now.Sub(h.heard) < missingFor }

// agreed reports whether both ends do without links.
func (h *farHost) agreed() bool { return h.ours.quiet() && h.theirs.Offer.quiet() }

// member reports whether frames go to the host. A contact counts as present, because on a slow
// channel one lost beacon makes a longer silence than missingFor.
func (h *farHost) member(now time.Time) bool {
	present := h.present(now) || h.contact && now.Sub(h.heard) < longestContactSilence
	return h.ours == offerMember && h.theirs.Offer == offerMember && present
}

// wanted reports whether the host is a member, or may become one again by being heard.
func (h *farHost) wanted() bool {
	return h.ours == offerMember && h.theirs.Offer != offerStandby && h.theirs.Offer != offerLinks
}

// represents reports whether the host can be relied on to pass mail to the rest of its site.
func (h *farHost) represents(now time.Time) bool {
	stuck := !h.joined.IsZero() && now.Sub(h.joined) > 2*lonelyAfter
	return h.verdict == thin && h.current() && h.theirs.Offer != offerLinks && h.misses < lostMisses && !stuck
}

// expected reports whether anything but the peer book suggests that a node is there.
func (h *farHost) expected() bool {
	return h.peer != nil || h.verdict == thin || h.named || !h.asked.IsZero() || !h.linked.IsZero()
}

// pending reports whether the host may become a member soon.
func (h *farHost) pending(now time.Time) bool {
	return (h.mode == Measuring || h.verdict == thin && h.peer == nil) && h.responsive(now)
}

// responsive reports whether an answer can be expected.
func (h *farHost) responsive(now time.Time) bool {
	return h.misses < 2 || h.misses < lostMisses && h.present(now) || now.Sub(h.asked) < recently
}

// tendency is the verdict, or fast if the first samples point to that.
func (h *farHost) tendency() verdict {
	if h.verdict == unmeasured && h.leaning == fast {
		return fast
	}
	return h.verdict
}

// saturated reports whether the queues on the path have stayed full.
func (h *farHost) saturated(now time.Time) bool { return h.late >= 2 && now.Sub(h.answered) < maxDoubt }

// firstAnswerPauses spaces the trains for a host that has heard none. Its requests come faster than a slow
// radio sends the answers, and would fill that radio for a minute.
var firstAnswerPauses = backoff.Exponential{Min: longQueue, Max: recently}

// firstAnswers counts those trains.
type firstAnswers struct {
	count int
	last  time.Time
}

func (f *firstAnswers) due(now time.Time) bool {
	return now.Sub(f.last) >= firstAnswerPauses.After(f.count)
}

// sent notes a train. first says that its request came before any answer had arrived.
func (f *firstAnswers) sent(first bool, now time.Time) {
	if !first || now.Sub(f.last) > 2*recently {
		f.count = 0
	}
	if first {
		f.count++
		f.last = now
	}
}

// ask plans a request, no sooner than a pause after the last one.
func (h *farHost) ask(pause time.Duration, now time.Time) {
	advance(&h.next, later(now, h.requested.Add(pause)))
}

// recheck plans a measurement, unless one is in progress or the host does not answer.
func (h *farHost) recheck(now time.Time) {
	if !h.measuring && h.misses == 0 {
		h.measuring = true
		advance(&h.next, later(now, h.measured.Add(checkPause)))
	}
}

// behindFullRadio reports whether a path has no verdict because a radio takes only one datagram of each train.
func (h *farHost) behindFullRadio(now time.Time) bool {
	if h.tendency() != unmeasured || h.theirs.Verdict == fast {
		return false
	}
	return h.cut >= cutTrains || h.cut >= lateCutTrains && h.saturated(now)
}

// add takes a train, and reports whether the measurement has ended. usual is the verdict on the
// other paths of the interface, which one sample is enough to confirm.
func (h *farHost) add(t *train, usual verdict, now time.Time) (done bool) {
	h.trains++
	h.cut++
	if t.parts > 1 {
		h.cut = 0
	}
	if h.behindFullRadio(now) {
		h.verdict, h.rate = thin, slowestRate
		return true
	}
	if len(t.own) > 0 {
		seconded := h.current() && h.theirs.Verdict == thin+fast-h.verdict
		done = h.meter.add(t, h.verdict.limit(), seconded)
	}
	if h.verdict == unmeasured && len(h.streak) > 0 && h.leaning == usual {
		h.verdict, h.rate = usual, median(h.streak)
		done = true
	}
	return done || h.trains >= maxRequests && h.verdict != unmeasured
}

// keepSince sets a time when a condition begins to hold, and clears it when that ends.
func keepSince(t *time.Time, holds bool, now time.Time) {
	switch {
	case !holds:
		*t = time.Time{}
	case t.IsZero():
		*t = now
	}
}
