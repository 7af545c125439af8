package transfer

import (
	"maps"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// An outgoing is the transfer of one bundle or purge record.
type outgoing struct {
	num    uint64
	at     index.Ref
	id     bundle.ID
	level  routing.Level
	size   int
	next   int // first payload byte not yet sent
	give   uint8
	spare  bool // a copy beyond the budget
	spray  bool
	purged bool
}

// Send sends one frame of a priority level, and reports whether there was any. A partly sent
// bundle goes first.
func (tr *Manager) Send(l *link.Link, level routing.Level) bool {
	ls := tr.on(l)
	if o := ls.active[level]; o != nil {
		return tr.sendMore(l, o)
	}
	if len(ls.unacked) >= maxUnacked {
		return false
	}
	if tr.sendReserved(l, level) {
		return true
	}
	for tr.outbox.Refill(l, level) && ls.reserving < maxReserving {
		at := tr.outbox.Pop(l, level)
		e := tr.idx.At(at)
		if e == nil || e.Has&l.Bit != 0 || e.Left(tr.env.Now) <= 0 {
			continue
		}
		o := &outgoing{at: at, id: e.ID, level: level, size: int(e.Size)}
		switch {
		case e.State == index.Purged && tr.outbox.KeptPicked(l, at) && e.Is(index.FlagKept):
			tr.sendBundle(l, o, e)
			return true
		case e.State == index.Purged:
			tr.sendPurge(l, o, e)
			return true
		case e.State != index.Held:
		case e.Is(index.FlagDirect):
			o.give = tr.router.DirectMark(e)
			tr.sendBundle(l, o, e)
			return true
		case tr.idx.Scope(e) == routing.Spray:
			tr.reserve(l, o, e)
			if tr.sendReserved(l, level) {
				return true
			}
		default:
			o.give = 0
			tr.sendBundle(l, o, e)
			return true
		}
	}
	return false
}

// sendReserved starts the next replica whose budget is on disk.
func (tr *Manager) sendReserved(l *link.Link, level routing.Level) bool {
	ls := tr.on(l)
	for len(ls.reserved[level]) > 0 {
		o := ls.reserved[level][0]
		ls.reserved[level] = ls.reserved[level][1:]
		if e := tr.idx.At(o.at); e != nil && e.State == index.Held {
			tr.sendBundle(l, o, e)
			return true
		}
	}
	return false
}

func (tr *Manager) number(l *link.Link, o *outgoing, e *index.Entry) {
	ls := tr.on(l)
	ls.num++
	o.num = ls.num
	ls.unacked[o.num] = o
	e.Has |= l.Bit
	tr.env.Count.Sent++
}

func (tr *Manager) sendPurge(l *link.Link, o *outgoing, e *index.Entry) {
	o.purged = true
	tr.number(l, o, e)
	head := frame.AppendNum([]byte{frame.TypePurge}, o.num)
	l.SendCounted(head, step.LoadTombstone{ID: e.ID, Age: e.Age(tr.env.Now)}, 0, link.Stream{Num: o.num})
}

// sendBundle starts a transfer, in one frame if it fits, or resumes it at the neighbour's offset.
func (tr *Manager) sendBundle(l *link.Link, o *outgoing, e *index.Entry) {
	ls := tr.on(l)
	tr.number(l, o, e)
	o.next = min(ls.hints[o.id], o.size)
	delete(ls.hints, o.id)
	if o.next == o.size {
		o.next = 0
	}
	load := step.LoadBundle{ID: o.id, Num: o.num, Age: e.Age(tr.env.Now), Budget: o.give, Offset: o.next}
	if l.FitsOneFrame(o.size) && o.next == 0 {
		o.next, load.End = o.size, o.size
		l.SendCounted(nil, load, o.size, link.Stream{Num: o.num})
		return
	}
	load.Begin, load.End = true, min(o.next+l.Chunk(), o.size)
	l.SendCounted(nil, load, load.End-load.Offset, link.Stream{Num: o.num})
	o.next = load.End
	if o.next < o.size {
		ls.active[o.level] = o
	}
}

func (tr *Manager) sendMore(l *link.Link, o *outgoing) bool {
	ls := tr.on(l)
	e := tr.idx.At(o.at)
	if e == nil || !e.OnDisk() || e.State == index.Purged && !tr.outbox.KeptPicked(l, o.at) {
		ls.active[o.level] = nil
		delete(ls.unacked, o.num)
		l.Send(frame.Abort{Num: o.num})
		return true
	}
	end := min(o.next+l.Chunk(), o.size)
	head := frame.Append(nil, frame.Data{Num: o.num, Offset: o.next})
	l.SendCounted(head, step.LoadPayload{ID: o.id, Offset: o.next, End: end}, end-o.next, link.Stream{Num: o.num})
	o.next = end
	if end == o.size {
		ls.active[o.level] = nil
	}
	return true
}

// Unsent aborts a transfer whose payload the driver could not read; gone means that the store
// does not have it. It reports whether a reconciliation should retry it.
func (tr *Manager) Unsent(l *link.Link, num uint64, gone bool) (retry bool) {
	ls := tr.on(l)
	o := ls.unacked[num]
	if o == nil {
		return false
	}
	delete(ls.unacked, num)
	if ls.active[o.level] == o {
		ls.active[o.level] = nil
	}
	l.Send(frame.Abort{Num: num})
	e := tr.idx.At(o.at)
	switch {
	case e == nil:
	case gone && e.State == index.Held && !o.purged:
		tr.custody.Lost(o.at.Slot)
	default:
		e.Has &^= l.Bit
		return true
	}
	return false
}

// ReceivedAck applies the credit and outcomes of an ACK, and reports whether a reconciliation
// should retry any transfer.
func (tr *Manager) ReceivedAck(l *link.Link, f frame.Ack) (retry bool) {
	ls := tr.on(l)
	l.Credit(f)
	l.Dirty = true
	for _, run := range f.Runs {
		if run.First+run.Count > ls.num+1 {
			l.Penalize(step.DropUnexpected)
			return retry
		}
		for num := run.First; num < run.First+run.Count; num++ {
			if o := ls.unacked[num]; o != nil {
				delete(ls.unacked, num)
				retry = tr.finish(l, o, run.Code) || retry
			}
		}
	}
	return retry
}

func (tr *Manager) finish(l *link.Link, o *outgoing, code frame.Code) (retry bool) {
	if tr.on(l).active[o.level] == o {
		tr.on(l).active[o.level] = nil
	}
	e := tr.idx.At(o.at)
	if e == nil {
		return false
	}
	if e.Is(index.FlagOwn) && !o.purged {
		tr.noteRefusal(l, o.at, code)
	}
	if code >= frame.NumCodes {
		code = frame.CodeFailed // of a later version
	}
	if tr.idx.Scope(e) != routing.Spray && !e.Is(index.FlagDirect) {
		l.NoteOutcome(code)
	}
	tr.router.Acknowledged(l, o.at, o.purged, code)
	switch code {
	case frame.CodeDurable:
		if !o.purged {
			tr.carried(l, e, o.spare)
		}
		if o.spray {
			tr.router.ReplicasShared(l, o.at)
		}
		return false
	case frame.CodeRestart:
		tr.refund(o)
		tr.outbox.PushMissing(l, o.at.Slot)
		return false
	case frame.CodeNoSpace:
		l.Remote.Features &^= frame.FeatureSpareRoom
	case frame.CodeSuperseded, frame.CodeBad:
		tr.custody.RejectedByPeer(o.at.Slot)
	case frame.CodeLater, frame.CodeBusy, frame.CodeFailed:
		e.Has &^= l.Bit // a later comparison tries again
		if o.spray {
			tr.outbox.SkipSprayed(l)
		}
		retry = true
	}
	tr.refund(o)
	return retry
}

// noteRefusal records whether a neighbour's store has refused an own bundle.
func (tr *Manager) noteRefusal(l *link.Link, at index.Ref, code frame.Code) {
	ls := tr.on(l)
	if code != frame.CodeNoSpace && code != frame.CodeFailed {
		delete(ls.refusals, at)
		return
	}
	if ls.refusals == nil || len(ls.refusals) >= maxRefusals {
		ls.refusals = map[index.Ref]frame.Code{}
	}
	ls.refusals[at] = code
}

// Refusal returns a neighbour's last answer to an own bundle, if it was CodeNoSpace or CodeFailed.
func (tr *Manager) Refusal(l *link.Link, at index.Ref) (code frame.Code, refused bool) {
	code, refused = tr.on(l).refusals[at]
	return code, refused
}

// carried counts a neighbour that accepted custody.
func (tr *Manager) carried(l *link.Link, e *index.Entry, spare bool) {
	l.ResetBackoff()
	l.Traffic().SentBytes += uint64(e.Size)
	if spare && !l.Peer.Serves(tr.tags.Hash(e.Tag)) {
		return // a relay may delete it without notice
	}
	if e.Replicas < 255 {
		e.Replicas++
	}
	if e.Is(index.FlagOwn) {
		tr.env.Event(step.Carried{ID: e.ID, Peer: l.Peer.ID, Replicas: int(e.Replicas), AtReader: l.Peer.Serves(tr.tags.Hash(e.Tag))})
	}
}

// receivedPartial records a neighbour's resume offsets. Those of bundles that are not stored
// here are dropped first.
func (tr *Manager) receivedPartial(l *link.Link, f frame.Partial) {
	ls := tr.on(l)
	if len(ls.hints)+len(f.Items) > maxHints {
		maps.DeleteFunc(ls.hints, func(id bundle.ID, _ int) bool {
			slot := tr.idx.Find(id)
			return slot == 0 || !tr.idx.Entry(slot).OnDisk()
		})
	}
	for _, p := range f.Items {
		if len(ls.hints) >= maxHints {
			return
		}
		ls.hints[bundle.ID(p.ID)] = p.Have
	}
}
