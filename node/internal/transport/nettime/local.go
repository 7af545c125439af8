package nettime

import (
	"time"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

var sourceOfBasis = map[roster.Basis]source{
	roster.BasisFloor:        sourceNone, // it may be an admin's signed date, and must not second that admin
	roster.BasisStopped:      sourceStopped,
	roster.BasisLocal:        sourceClock,
	roster.BasisReceiver:     sourceReceiver,
	roster.BasisSigned:       sourceAdmin,
	roster.BasisNetwork:      sourceAdmin,
	roster.BasisOperator:     sourceOperator,
	roster.BasisSynchronised: sourceGPS,
}

// localReading returns the reading of a source at this node that shows t now.
func (s *Service) localReading(from source, t time.Time) reading {
	now := s.d.Agent.Elapsed()
	return reading{source: from, origin: originOf(s.self), signer: s.self, zero: t.Round(0).Add(-now), taken: now, local: true}
}

// readClock gives the node's own clock to the evidence. The caller holds mu.
func (s *Service) readClock(admin bool) {
	basis, byKernel := s.d.Clock.Basis()
	own := s.localReading(sourceOfBasis[basis], s.d.Clock.Now())
	if basis == roster.BasisSynchronised && byKernel {
		own.source = sourceNTP
	}
	own.admin, own.relayed = admin, basis == roster.BasisNetwork
	s.evidence.update(own, s.d.Clock.Floor().Add(-own.taken-floorSlack), own.taken)
}

// readCore gives the core's time to the evidence, and reports whether the core is connected. The
// caller holds mu.
func (s *Service) readCore() (up bool) {
	if s.d.Core == nil {
		return false
	}
	t, up := s.d.Core.Time()
	if up {
		s.evidence.core = s.localReading(sourceCore, t)
	}
	return up
}

// Phone takes the time that a user's phone or other client shows now.
func (s *Service) Phone(user identity.UserID, t time.Time) {
	r := s.localReading(sourcePhone, t)
	s.mu.Lock()
	insert(s.evidence.phones, user, r)
	s.mu.Unlock()
	s.post.signal()
}

// apply gives the verdict to the node's clock, and reports whether that has changed. The caller
// holds mu.
func (s *Service) apply(admin bool) (moved bool) {
	e := s.evidence
	lead := e.verdict.lead
	if e.verdict.confirmed && !lead.local && !e.hasAdopted() && s.d.Clock.Adopt(lead.zero.Add(s.d.Agent.Elapsed())) {
		s.d.Log.Info("the network has confirmed the time", "source", lead.source.String(), "peer", lead.signer.Short())
		s.readClock(admin)
		moved = true
	}
	next := shownTime{lead.zero, e.verdict.seconded}
	switch {
	case near(next.zero, e.own.zero, deadBand):
		next = shownTime{}
	case near(next.zero, s.shown.zero, deadBand):
		next.zero = s.shown.zero
	}
	if next == s.shown {
		return moved
	}
	s.shown = next
	if next.zero.IsZero() {
		s.d.Clock.Show(nil, false)
	} else {
		s.d.Clock.Show(func() time.Time { return next.zero.Add(s.d.Agent.Elapsed()) }, next.seconded)
	}
	return true
}

// An Opinion is the time according to one source.
type Opinion struct {
	Source string          // clock, phone, admin, operator, gps, ntp or core
	Node   identity.NodeID // that stated it; zero for a source at this node
	Ahead  time.Duration   // of the shown time; for a source that has jumped, of its time before
}

// Sources returns the source of the shown time, and the weightiest one that contradicts it, if any.
func (s *Service) Sources() (shown Opinion, dissent *Opinion) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.evidence
	opinion := func(r, against reading) *Opinion {
		o := &Opinion{Source: r.source.String(), Ahead: r.zero.Sub(against.zero)}
		if !r.local {
			o.Node = r.signer
		}
		return o
	}
	switch {
	case e.jumped.source != sourceNone:
		dissent = opinion(e.jumped, e.steady)
	case e.verdict.dissent.source != sourceNone:
		dissent = opinion(e.verdict.dissent, e.verdict.lead)
	}
	return *opinion(e.verdict.lead, e.verdict.lead), dissent
}
