package mesh

import (
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/routing"
)

// peerUp starts a contact. STATE must be its first frame.
func (m *Machine) peerUp(in PeerUp) {
	l := m.links.Add(in.Link, in.Peer, in.Info)
	if l == nil {
		return
	}
	m.idx.LinkUp(l)
	m.outbox.LinkUp(l)
	m.files.LinkUp(l)
	m.router.LinkUp(l)
	m.reconciler.LinkUp(l, in.Cursor, m.heads)
	m.tags.LinkUp(l)
	m.transfer.LinkUp(l)
}

// receivedState completes the handshake.
func (m *Machine) receivedState(l *link.Link, f frame.State) {
	if !l.Open(f) || !m.reconciler.LinkReady(l) {
		return
	}
	if m.tags.Recall(l) {
		m.router.TagsAdded(l)
	}
	if !m.env.Config.Opsec {
		m.tags.AdvertiseTo(l)
	}
	m.files.LinkReady(l)
	m.router.LinkReady(l)
	m.custody.RetrySoon()
	if m.links.IsCore(l.Peer.Index) {
		m.reconnected(l.Peer.ID)
	}
}

// peerDown ends a contact.
func (m *Machine) peerDown(in PeerDown) {
	l := m.links.Get(in.Link)
	if l == nil {
		return
	}
	m.links.Remove(l)
	m.reconciler.LinkDown(l)
	m.transfer.LinkDown(l)
	m.files.LinkDown(l)
	m.router.LinkDown(l)
	m.outbox.LinkDown(l)
	m.tags.LinkDown(l)
	m.reconciler.SaveCursor(l.Peer)
	if l.Remote.Max != 0 { // it had been ready
		m.env.Event(LinkDown{Peer: l.Peer.ID, Class: l.Info.Class})
	}
}

// received checks that a frame is expected on its link, and handles it.
func (m *Machine) received(in Received) {
	l := m.links.Get(in.Link)
	if l == nil || l.Closed {
		m.env.Free(in.Token)
		return
	}
	l.CountReceived(frame.TypeOf(in.Frame), true)
	l.CountPayload(frame.PayloadLen(in.Frame))
	if f, ok := in.Frame.(frame.State); ok != !l.Ready {
		m.env.Free(in.Token)
		l.Penalize(DropUnexpected)
		return
	} else if ok {
		m.receivedState(l, f)
		return
	}
	if !l.SameGeneration() {
		if in.Frame = m.reconciler.Translate(l, in.Frame); in.Frame == nil {
			return
		}
	}
	if !m.handle(l, in.Frame, in.Token) {
		m.env.Free(in.Token)
		m.env.Drop(DropUnknown)
	}
}

// handle passes a frame to its component, and reports whether any knows its type.
func (m *Machine) handle(l *link.Link, f Frame, t Token) bool {
	switch f := f.(type) { // these frames concern more than one component
	case frame.Bundle:
		m.reconciler.Arrived(f.ID)
	case frame.Begin:
		m.reconciler.Arrived(f.ID)
	case frame.Purge:
		m.reconciler.Arrived(f.ID)
	case frame.Ack:
		if m.transfer.ReceivedAck(l, f) {
			m.reconciler.Recheck(l)
		}
		m.links.PauseFilesForProbe(l)
		return true
	}
	return m.transfer.Handle(l, f, t) || m.reconciler.Handle(l, f) || m.router.Handle(l, f) || m.files.Handle(l, f, t, m.router)
}

// malformed counts a frame that did not parse.
func (m *Machine) malformed(in Malformed) {
	if l := m.links.Get(in.Link); l != nil && !l.Closed {
		l.CountReceived(in.Type, false)
		l.Penalize(DropMalformed)
	}
}

// notSent handles a frame that the driver could not fill: its payload was deleted after the
// decision to send it, or the store has lost it.
func (m *Machine) notSent(in Unsent) {
	l := m.links.Get(in.Link)
	if l == nil || len(in.Head) == 0 {
		return
	}
	if in.Head[0] == frame.TypeEarly { // the receiver drops the transfer at the gap
		l.Uncount(link.Stream{Leaves: true})
		return
	}
	num := frame.LeadingNum(in.Head)
	leaves := in.Head[0] == frame.TypeLeaf || in.Head[0] == frame.TypeProof
	l.Uncount(link.Stream{Leaves: leaves, Num: num})
	if leaves {
		m.files.AbortUpload(l, num)
	} else if m.transfer.Unsent(l, num, in.Gone) {
		m.reconciler.Recheck(l)
	}
}

// fillWindow sends while the window is open: FLASH first, then reconciliation, other bundles
// by precedence, and files last.
func (m *Machine) fillWindow(l *link.Link) {
	l.DecayWindow()
	before := l.FramesSent()
	for l.HasFlashRoom() {
		if m.transfer.Send(l, routing.LevelFlash) {
			l.NoteFlash()
			continue
		}
		if !l.HasRoom() || !m.sendNext(l) {
			break
		}
	}
	if l.FramesSent() != before {
		l.PiggybackAcks()
	}
	m.reconciler.AdvanceCursor(l)
}

func (m *Machine) sendNext(l *link.Link) bool {
	if m.reconciler.Send(l) {
		return true
	}
	for level := routing.LevelUrgent; level < routing.Levels; level++ {
		if m.transfer.Send(l, level) {
			return true
		}
	}
	return m.files.SendLeaf(l) || m.files.SendEarly(l)
}
