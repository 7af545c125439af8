package mesh

import (
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/internal/broadcast"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// RecheckAsked forces the check of the open bundles among IDs, or of all if IDs is nil.
type RecheckAsked struct{ IDs []bundle.ID }

func (RecheckAsked) input() {}

// Recheck has every way verify now that it still has the given bundles, or all open bundles if
// none is given. It ignores bundles that are not open, and does not wait for the outcome.
func (s *Shell) Recheck(ids ...bundle.ID) { s.post(RecheckAsked{slices.Clone(ids)}) }

// forceRecheck handles RecheckAsked.
func (m *Machine) forceRecheck(ids []bundle.ID) {
	if ids == nil {
		for _, b := range m.router.OpenBundles() {
			ids = append(ids, b.ID)
		}
	}
	m.recheck(Recheck{Cause: RecheckForced, Bundles: m.router.ForceChecks(ids)})
}

// reconnected starts the check for a new contact with the core or on a shared channel. A link
// to a node or a USB drive needs none: it begins without assumptions, and compares sets.
func (m *Machine) reconnected(peer identity.NodeID) {
	m.recheck(Recheck{Cause: RecheckReconnected, Peer: peer, Bundles: m.router.OpenBundles()})
}

// recheck passes a check to all ways: links, shared channels, and subscribers such as the uplink.
func (m *Machine) recheck(r Recheck) {
	if len(r.Bundles) == 0 {
		return
	}
	m.env.Event(r)
	if m.channels > 0 {
		m.recheckChannels(r)
	}
	if r.Cause == RecheckReconnected {
		return
	}
	for l := range m.links.Ready() {
		if !m.links.IsCore(l.Peer.Index) {
			m.recheckLink(l, r)
		}
	}
}

func (m *Machine) recheckChannels(r Recheck) {
	var update step.ChannelUpdate
	for _, b := range r.Bundles {
		if b.Origin {
			update.Rechecks = append(update.Rechecks, step.ChannelRecheck{Key: broadcast.Key(m.idx.Short(b.ID)), Cause: r.Cause, OpenBundle: b})
		}
	}
	if len(update.Rechecks) > 0 {
		m.env.Emit(update)
	}
}

// recheckLink offers large bundles again to a neighbour that has acknowledged them and is their
// recipient, on the path or a gateway. It picks those that it lacks. Small bundles are in the
// sets, whose roots the neighbours compare after every change.
func (m *Machine) recheckLink(l *link.Link, r Recheck) {
	if r.Cause == RecheckForced {
		l.ResetBackoff()
		l.EndBackoffIn(0)
		m.reconciler.Recheck(l)
	}
	for _, b := range r.Bundles {
		slot := m.idx.Find(b.ID)
		e := m.idx.Entry(slot)
		if !b.Origin || e.Has&l.Bit == 0 || m.idx.Scope(e) != routing.Spray || !m.router.NeedsCopy(l, e) {
			continue
		}
		if _, _, sending := m.transfer.Sending(l, m.idx.Ref(slot)); !sending {
			e.Has &^= l.Bit
			m.outbox.Offer(l, slot)
		}
	}
}
