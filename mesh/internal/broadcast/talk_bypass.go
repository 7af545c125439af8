package broadcast

import (
	"slices"
	"time"
)

const (
	fingerprintSize  = 16          // bytes at the end of a message of speech, which are ciphertext
	keptFingerprints = 8           // for each neighbour: over two seconds of one speaker
	copyWait         = time.Second // within which a relay's copy follows the original
)

// A copyWatch observes whether a relay repeats the speech of one neighbour. Each node elects relays
// by its own measurements, so the costs of links do not prove that one is at work.
// The zero value has seen no speech.
type copyWatch struct {
	recent   [][fingerprintSize]byte // of the neighbour's newest speech
	relay    Name                    // the sender of the last copy, or 0
	awaiting bool                    // speech has come since that copy
	due      Time                    // for the next copy, if awaiting
}

// watchCopies is called with the last piece of each message of speech. The original and its copy
// may arrive in either order.
func (e *Engine) watchCopies(now Time, n *neighbour, data []byte) {
	if len(data) < fingerprintSize {
		return
	}
	w, fingerprint := &n.stream.copies, [fingerprintSize]byte(data[len(data)-fingerprintSize:])
	if slices.Contains(w.recent, fingerprint) {
		return
	}
	w.recent = append(w.recent, fingerprint)
	w.recent = slices.Delete(w.recent, 0, max(len(w.recent)-keptFingerprints, 0))
	if !w.awaiting {
		w.awaiting, w.due = true, now+copyWait
	}
	for _, o := range e.near.all {
		if o != n && slices.Contains(o.stream.copies.recent, fingerprint) {
			e.onCopy(now, n, o)
			e.onCopy(now, o, n)
		}
	}
}

// onCopy notes that two neighbours have sent the same speech, and ends the repair of the first
// one's stream if the second is a better way from it.
func (e *Engine) onCopy(now Time, from, relay *neighbour) {
	if !e.needsRelay(from) || !e.speechMetric().prefers(relay, from) {
		return
	}
	s := &from.stream
	s.copies.relay, s.copies.awaiting = relay.name, false
	e.deliverPieces(now, from, s.end)
}

// bypassed reports whether a relay is delivering the speech of a neighbour whose link is weak. The
// pieces that are lost on that link then need no repair. It stays true for as long as the neighbour
// keeps the last pieces, unless a copy fails to come.
func (e *Engine) bypassed(now Time, n *neighbour) bool {
	w := &n.stream.copies
	relay, overdue := e.near.get(w.relay), w.awaiting && now > w.due
	return relay != nil && !overdue && now < relay.stream.spoke+keptFor && e.needsRelay(n)
}

// avoidable reports whether speech could take a relay instead of a neighbour's weak link. The
// losses of that link then say nothing about the cost of speech.
func (e *Engine) avoidable(n *neighbour) bool {
	if !e.needsRelay(n) {
		return false
	}
	m := e.speechMetric()
	return slices.ContainsFunc(e.near.all, func(relay *neighbour) bool { return m.prefers(relay, n) })
}

// needsRelay reports whether a neighbour's link is weak, on a channel with room for relayed speech.
// A link that is only fair must be known as weak to the neighbour too.
func (e *Engine) needsRelay(n *neighbour) bool {
	weak := n.delivery.grade > fair || n.gradeOf(e.cfg.Self) > good
	return n.grades && weak && 2*e.planSpeech().share <= speechLimit
}

// prefers reports whether a relay takes part in talk, and is a cheaper way from a neighbour to this
// node than their link.
func (m metric) prefers(relay, from *neighbour) bool {
	offers := relay.grades && len(relay.stream.state) > 0
	return offers && m.between(from, relay)+m.inbound(relay) < m.inbound(from)
}
