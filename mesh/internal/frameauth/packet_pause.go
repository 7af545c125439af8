package frameauth

import (
	"slices"
	"time"
)

// During a hand-over, the two sides cannot read each other's data frames. On a packet radio those
// frames also delay requests and grants. So a quick hand-over pauses the data.

const (
	pauseStep    = 3 // windows after a new secret or a request
	maxPause     = 8 // windows for one session and secret
	offerRepeats = 2
)

// A lag records that a session is believed to lack the newest secret.
type lag struct {
	secret       mark
	open         bool
	asked        bool      // it has sent a request
	grantedUnder *groupKey // if this node has answered one
	since, until time.Duration
}

// PausedUntil returns when data frames are worth sending again, given the sessions that depend on
// this radio. If one of them can read the frames, only this node's own request causes a pause.
func (e *Endpoint) PausedUntil(readers []uint32) time.Duration {
	if !e.quickHandover() || len(readers) == 0 {
		return 0
	}
	for _, p := range e.plans {
		if p.kind == kindRequest && p.repeats >= slowRepeats && p.repeats < e.requestRepeats() {
			return p.due // a radio that sends cannot hear its grant
		}
	}
	var ends []time.Duration
	for _, name := range readers {
		s := e.sessions[name]
		if s == nil || !s.lag.open {
			return 0
		}
		ends = append(ends, s.lag.until)
	}
	return slices.Max(ends)
}

// expectRequests follows a new secret that did not come over this radio.
func (e *Endpoint) expectRequests(now time.Duration) {
	if !e.quickHandover() {
		return
	}
	for _, s := range e.sessions {
		e.lags(now, s)
	}
	for i, p := range e.plans {
		if p.kind == kindNewer {
			e.plans[i].repeats = offerRepeats
		}
	}
}

// onAnyRequest takes a request, whichever giver it asks. It shows that an offer has arrived.
func (e *Endpoint) onAnyRequest(now time.Duration, s *session, under *groupKey) {
	if !e.quickHandover() || !e.isOld(under) {
		return
	}
	e.lags(now, s)
	for i, p := range e.plans {
		if p.kind == kindNewer {
			e.plans[i].due = max(p.due, now+pauseStep*e.cfg.Window())
			e.plans[i].repeats = 0
		}
	}
}

func (e *Endpoint) lags(now time.Duration, s *session) {
	if newest := e.keys[0].mark; s.lag.secret != newest {
		s.lag = lag{secret: newest, since: now}
	}
	s.lag.open = true
	s.lag.until = min(now+pauseStep*e.cfg.Window(), s.lag.since+maxPause*e.cfg.Window())
}

// caughtUp takes a sign that a session has the newest secret.
func (e *Endpoint) caughtUp(s *session) {
	lagged := s.lag.open
	s.lag.open = false
	if lagged && e.cfg.Packet != nil {
		e.cfg.Packet.Rekeyed(s.id.name())
	}
}
