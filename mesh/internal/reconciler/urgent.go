package reconciler

import (
	"outrider/mesh/bundle"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/outbox"
	"outrider/mesh/internal/step"
)

// An urgentOffer is the offer of FLASH and IMMEDIATE bundles at the start of a link. It goes ahead of
// the first comparison, which may take many round trips, and which may still show them as missing.
type urgentOffer struct {
	until  step.Time // the first comparison has ended by then
	picked map[index.Ref]bool
}

func isUrgent(e *index.Entry) bool { return e.State == index.Held && e.Served() >= bundle.Immediate }

func (rc *Reconciler) offerUrgent(l *link.Link) {
	scan := &outbox.Scan{Kind: outbox.ScanUrgent}
	if l.Remote.KnownEpoch == rc.env.Config.Epoch {
		scan.Since = l.Remote.KnownSeq
	}
	rc.outbox.AddScan(l, scan)
	rc.on(l).urgent = urgentOffer{until: rc.env.Now.Add(l.Timing.Stall), picked: map[index.Ref]bool{}}
}

// notePicked records that the neighbour has picked an entry from an offer.
func (u *urgentOffer) notePicked(now step.Time, at index.Ref, e *index.Entry) {
	if now < u.until && isUrgent(e) {
		u.picked[at] = true
	}
}

// leftToUrgentOffer reports whether the offer takes care of an entry. One that the neighbour has
// declined is pushed all the same if a comparison shows it as missing: the neighbour has then asked
// another node for it, which may have left.
func (rc *Reconciler) leftToUrgentOffer(l *link.Link, slot uint32) bool {
	u, at := &rc.on(l).urgent, rc.idx.Ref(slot)
	if rc.env.Now >= u.until || !isUrgent(rc.idx.Entry(slot)) {
		return false
	}
	return u.picked[at] || rc.Offered(l, at)
}
