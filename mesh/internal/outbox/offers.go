package outbox

import (
	"outrider/mesh/bundle"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// Offer queues an entry for the next OFFER.
func (ob *Outbox) Offer(l *link.Link, slot uint32) {
	ls := ob.on(l)
	if len(ls.offers) >= maxQueued {
		ls.respray = true
		return
	}
	ls.offers = append(ls.offers, ob.idx.Ref(slot))
	l.Dirty = true
}

// OfferLater delays an offer briefly, so that several share one frame. Urgent entries are not delayed.
func (ob *Outbox) OfferLater(l *link.Link, slot uint32) {
	ls := ob.on(l)
	e := ob.idx.Entry(slot)
	if !l.Supports(frame.FeatureGather) || e.Served() == bundle.Flash || e.Is(index.FlagUrgent) || len(ls.delayed) >= maxQueued {
		ob.Offer(l, slot)
		return
	}
	wait := l.Timing.Credit
	if l.Worth == routing.Useless && e.Served() < bundle.Immediate && l.Timing.OfferDelay > 0 {
		// The bundle is being pushed along the broadcast tree, and the smaller offer would arrive
		// before it. One end of the link offers first, which spares the other its offer.
		wait = l.Timing.OfferDelay
		if l.IsDecoder() {
			wait += wait / 2
		}
	}
	ls.offerAt = min(ls.offerAt, ob.env.Now.Add(wait))
	ls.delayed = append(ls.delayed, ob.idx.Ref(slot))
}

// NextOffers removes up to one frame of queued offers, and returns those that are still of use.
func (ob *Outbox) NextOffers(l *link.Link) (refs []index.Ref) {
	ls := ob.on(l)
	n := min(len(ls.offers), l.PerFrame(8))
	for _, r := range ls.offers[:n] {
		if e := ob.idx.At(r); e != nil && e.Has&l.Bit == 0 && (e.State == index.Held || e.State == index.Purged) {
			refs = append(refs, r)
		}
	}
	ls.offers = ls.offers[n:]
	if len(ls.offers) == 0 {
		ls.offers = nil
	}
	return refs
}

// OffersFull reports whether a further offer would be dropped.
func (ob *Outbox) OffersFull(l *link.Link) bool { return len(ob.on(l).offers) >= maxQueued }

// LinkAlarm returns when the delayed offers of a link are due.
func (ob *Outbox) LinkAlarm(l *link.Link) step.Time { return ob.on(l).offerAt }

// WakeLink releases the delayed offers if they are due.
func (ob *Outbox) WakeLink(l *link.Link) {
	ls := ob.on(l)
	if ob.env.Now >= ls.offerAt {
		ls.offers = append(ls.offers, ls.delayed...)
		ls.delayed = nil
		ls.offerAt = step.Never
		l.Dirty = true
	}
}

// A Scan is a pass over the index that offers what it finds, one frame at a time.
type Scan struct {
	Kind  ScanKind
	Scope routing.Scope
	Since uint64 // arrivals after this number only
	Upto  uint64 // arrival number at which the scan began
	Slot  uint32 // the last one looked at
	Any   bool   // something was offered
	Done  bool
}

// A ScanKind selects the entries that a scan offers.
type ScanKind uint8

// The kinds of scan.
const (
	ScanList       ScanKind = iota // all of a scope
	ScanCursor                     // what arrived since the last contact
	ScanSpray                      // sprayed bundles, of which the peer may get a replica
	ScanRecipients                 // sprayed bundles whose tag the peer serves
	ScanUrgent                     // FLASH and IMMEDIATE that arrived since the last contact
)

// AddScan queues a scan. One of the same kind and scope is restarted instead.
func (ob *Outbox) AddScan(l *link.Link, w *Scan) {
	ls := ob.on(l)
	for i, old := range ls.scans {
		if old.Kind == w.Kind && old.Scope == w.Scope {
			w.Since = min(w.Since, old.Since)
			ls.scans[i] = w
			return
		}
	}
	ls.scans = append(ls.scans, w)
}

// OfferRouted queues a scan for the sprayed and kept bundles that a neighbour may get now,
// regardless of its cursor.
func (ob *Outbox) OfferRouted(l *link.Link) {
	if l.Ready {
		ob.AddScan(l, &Scan{Kind: ScanRecipients})
		l.Dirty = true
	}
}

// CurrentScan returns the first scan of a link, or nil.
func (ob *Outbox) CurrentScan(l *link.Link) *Scan {
	if len(ob.on(l).scans) == 0 {
		return nil
	}
	return ob.on(l).scans[0]
}

// FinishScan removes the first scan.
func (ob *Outbox) FinishScan(l *link.Link) { ob.on(l).scans = ob.on(l).scans[1:] }

// SkipSprayed records that a sprayed bundle did not get through. Sprayed bundles are not
// reconciled, so nothing else would notice that the peer lacks it.
func (ob *Outbox) SkipSprayed(l *link.Link) { ob.on(l).respray = true }

// HasSkipped reports whether sprayed bundles must be offered again.
func (ob *Outbox) HasSkipped(l *link.Link) bool { return ob.on(l).respray }

// OfferSkipped offers all sprayed bundles again if any were skipped.
func (ob *Outbox) OfferSkipped(l *link.Link) {
	if ob.on(l).respray {
		ob.on(l).respray, l.Dirty = false, true
		ob.AddScan(l, &Scan{Kind: ScanSpray})
	}
}
