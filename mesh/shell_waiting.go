package mesh

import (
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/index"
)

// MaxSearchAge is the age up to which mail is a reason to search for contacts. A recipient who is
// away for longer would otherwise keep all carriers of a FLASH searching for its whole lifetime.
const MaxSearchAge = 24 * time.Hour

// Undelivered returns the highest precedence of the mail that a new contact might deliver, and
// whether there is any: this node's own unconfirmed messages and files, and the FLASH that it
// carries for others. Other relayed bundles do not count, because only their origin knows whether
// anybody will confirm them. Nor does mail older than maxAge. It scans the index; see HeldChanged
// for when to ask again.
//
// Under the opsec preset it reports no mail, because a search for contacts shows on the air.
func (s *Shell) Undelivered(maxAge time.Duration) (highest bundle.Precedence, waits bool) {
	if s.cfg.Opsec {
		return highest, false
	}
	s.look(func(m *Machine, now Time) {
		for slot, e := range m.idx.All() {
			if awaitsContact(m.idx, slot, e) && time.Duration(e.Age(now))*time.Second <= maxAge {
				highest, waits = max(highest, e.Served()), true
			}
			if highest == bundle.Flash {
				return
			}
		}
	})
	return highest, waits
}

// urgentMailWaits reports whether a shared channel has a reason to search for neighbours.
func (s *Shell) urgentMailWaits() bool {
	highest, waits := s.Undelivered(MaxSearchAge)
	return waits && highest >= bundle.Immediate
}

func awaitsContact(idx *index.Index, slot uint32, e *index.Entry) bool {
	isMail := e.Kind == uint8(bundle.KindMessage) || e.Kind == uint8(bundle.KindBlob)
	isHere := e.State == index.Held || e.State == index.Pending // the end of the write is not signalled
	if !isHere || !isMail || idx.Flagged(slot, bundle.FlagLive|bundle.FlagReceipt) {
		return false
	}
	if e.Is(index.FlagOwn) {
		return !idx.NoReceipt(slot)
	}
	return e.Served() == bundle.Flash && !e.Is(index.FlagConsumed)
}
