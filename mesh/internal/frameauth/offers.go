package frameauth

import (
	"slices"
	"time"

	"outrider/mesh/internal/limit"
)

// While a new network secret is handed over on an IP channel, urgent messages wait for it. So a node
// that gets one offers it at once, and again while a neighbour has neither asked for it nor used it.
// A node without it keeps the frames that it cannot decrypt, so that they need not be sent again.
// Other traffic pauses meanwhile.

const (
	ipOfferRepeats = 3
	// sessionsPerWindow is how many requests, with their grants, fit into one window.
	sessionsPerWindow = 3
	maxRequestWindows = 3
	maxUnread         = 64
	unreadLife        = time.Minute
	maxIPPause        = 12 // quiet windows
	// After pauseBurst pauses, one is allowed in pausePeriods. A hand-over may be unable to succeed,
	// and a member may offer secrets that it does not have.
	pauseBurst, pausePeriods = 3, 30
)

// A pause is the time in which an IP channel is left to a hand-over.
type pause struct {
	until, latest time.Duration
	again         time.Duration // the earliest start of the next
	budget        limit.Bucket
}

// extendPause follows a sign of a hand-over on an IP channel. The pause allows for one more request.
func (e *Endpoint) extendPause(now time.Duration) {
	p := &e.handover.pause
	if e.cfg.Packet != nil {
		return
	}
	if now >= p.again && p.budget.Allow(now, pausePeriods*e.period(), pauseBurst) {
		p.latest = now + maxIPPause*e.cfg.Quiet()
		p.again = p.latest + maxIPPause*e.cfg.Quiet()
	}
	p.until = min(now+(e.requestWindows()+2)*e.cfg.Quiet(), p.latest)
}

// handoverWindow is the unit of a hand-over's delays on an IP channel. A pause empties the radios,
// but a node that cannot read the others' frames does not measure that.
func (e *Endpoint) handoverWindow(now time.Duration) time.Duration {
	if now < e.handover.pause.until {
		return min(e.cfg.Window(), e.cfg.Quiet()*5/4)
	}
	return e.cfg.Window()
}

// Handover returns until when an IP channel is left to a hand-over. Outdated says that this node is
// asking for the secret, so that those who have it would not read its data.
func (e *Endpoint) Handover() (until time.Duration, outdated bool) {
	return e.handover.pause.until, e.requests()
}

func (e *Endpoint) requests() bool {
	return slices.ContainsFunc(e.plans, func(p plan) bool { return p.kind == kindRequest })
}

// An unreadFrame is a frame that no known secret has decrypted.
type unreadFrame struct {
	raw []byte
	at  time.Duration
}

// requestWindows is how many windows the requests of all nodes on an IP channel are spread over.
func (e *Endpoint) requestWindows() time.Duration {
	return time.Duration(min(max(len(e.sessions)/sessionsPerWindow, 1), maxRequestWindows))
}

// offerToNeighbours follows a new secret on an IP channel. If it came over this channel, its giver
// is still serving the others.
func (e *Endpoint) offerToNeighbours(now time.Duration, former *groupKey) {
	for _, s := range e.sessions {
		s.lag = lag{open: true}
	}
	if e.holds(e.handover.wanted) { // it may have come by another medium
		e.plans = slices.DeleteFunc(e.plans, func(p plan) bool { return p.kind == kindRequest })
	}
	p := &e.handover.pause
	p.again, p.budget = 0, limit.Bucket{} // no member can invent a secret that this node accepts
	if e.anybodyLags(now) {
		e.extendPause(now)
	}
	p.again = p.until // the next revocation may follow at once
	due := now + e.jitter()/4
	if now < e.handover.grantFresh {
		due = now + e.repeatDelay(now, plan{kind: kindNewer})
	}
	e.planOffers(now, former, due)
}

// offerAgain follows a check of admissions, as after a revocation. Until then this node may have
// withheld its newest secret, and answered requests with empty grants.
func (e *Endpoint) offerAgain(now time.Duration) {
	for _, s := range e.sessions {
		if under := s.lag.grantedUnder; under != nil && s.lagsAt(now) {
			s.lag, s.grants = lag{open: true}, limit.Bucket{}
			e.planOffers(now, under, now+e.jitter()/4)
		}
	}
}

// usesOldSecret takes an admitted session's frame under an old secret.
func (e *Endpoint) usesOldSecret(now time.Duration, s *session, under *groupKey) {
	if e.cfg.Packet == nil {
		s.lag.open, s.lag.asked = true, false
	}
	e.offerNewer(now, under)
}

func (e *Endpoint) planOffers(now time.Duration, under *groupKey, due time.Duration) {
	e.extendHandover(now, under)
	p := plan{kind: kindNewer, key: under, due: due, body: e.keys[0].mark[:], repeats: ipOfferRepeats, toKnown: true}
	e.cancel(p)
	e.plan(p)
}

// needsHello reports whether a hello goes ahead of an offer. Nodes that are not known here may never
// have been able to read one.
func (e *Endpoint) needsHello(now time.Duration, offer plan) bool {
	affordable := now >= e.airtime(offer.key).hellos.Ready(32*e.period())
	return e.cfg.Packet == nil && !offer.toKnown && !offer.helloSent && affordable
}

// postponeBehindHello lets the hello leave the radio first. A short queue would drop the offer otherwise.
func (e *Endpoint) postponeBehindHello(now time.Duration, offer plan) {
	e.cancel(offer)
	offer.helloSent = true
	offer.due = now + e.cfg.Quiet()
	e.plan(offer)
}

// overheardHello postpones this node's offer once, since the hello's sender may be about to make one.
func (e *Endpoint) overheardHello(now time.Duration, under *groupKey) {
	p := e.plannedOffer(under)
	if p == nil || p.waits > 0 || !e.needsHello(now, *p) {
		return
	}
	p.waits++
	p.due = max(p.due, now) + e.cfg.Quiet() + e.cfg.Window()/2
}

// overheardOffer lets another node's offer stand for the next one of this node.
func (e *Endpoint) overheardOffer(now time.Duration, under *groupKey) {
	p := e.plannedOffer(under)
	switch {
	case p == nil:
	case !p.toKnown:
		e.cancel(*p)
	case p.repeats > 0: // the last is sent, for a neighbour that hears only this node
		p.repeats--
		p.due = now + e.repeatDelay(now, *p)
	}
}

// plannedOffer returns nil if no offer is planned under a secret.
func (e *Endpoint) plannedOffer(under *groupKey) *plan {
	i := slices.IndexFunc(e.plans, plan{kind: kindNewer, key: under}.same)
	if i < 0 {
		return nil
	}
	return &e.plans[i]
}

// lagsAt reports whether an admitted session may still be running without the newest secret.
func (s *session) lagsAt(now time.Duration) bool {
	return s.admitted && s.lag.open && now-s.heard < maxSilence
}

// anybodyLags reports whether a running session has neither used the newest secret nor asked for it.
func (e *Endpoint) anybodyLags(now time.Duration) bool {
	for _, s := range e.sessions {
		if s.lagsAt(now) && !s.lag.asked {
			return true
		}
	}
	return false
}

func (e *Endpoint) keepUnread(raw []byte, at time.Duration) {
	e.unread = append(e.unread[max(0, len(e.unread)+1-maxUnread):], unreadFrame{slices.Clone(raw), at})
}

// Reopen returns the payloads of the recent frames that arrived before the newest secret.
func (e *Endpoint) Reopen(now time.Duration) (payloads []Payload) {
	unread := e.unread
	e.unread = nil
	for _, u := range unread {
		if now-u.at >= unreadLife {
			continue
		}
		if _, ok := decrypt(e.keys[:1], u.raw); !ok {
			e.unread = append(e.unread, u) // the next secret may be on its way
			continue
		}
		more, _ := e.Open(now, u.at, u.raw)
		payloads = append(payloads, more...)
	}
	return payloads
}
