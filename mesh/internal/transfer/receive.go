package transfer

import (
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/custody"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
)

const (
	maxPartialBytes = 2 << 20 // payload bytes of unfinished transfers, all links together
	maxIncoming     = 8       // unfinished transfers on one link
)

// A partial is a partly received bundle. It outlives its link, so that any neighbour can
// resume it.
type partial struct {
	head  frame.Head
	token step.Token
	have  int
	link  step.LinkID // 0 while nobody sends
	num   uint64
	mixed bool
	begun step.Time            // when its age was stated
	at    step.Time            // when it grew last
	told  map[step.LinkID]bool // neighbours that know how far it is
}

// age includes the transfer time, which is minutes per hop on a slow radio.
func (p *partial) age(now step.Time) uint32 {
	return uint32(min(uint64(p.head.Hop.Age)+uint64(now.Sub(p.begun)/time.Second), 1<<32-1))
}

// receivedBundle passes a bundle that fits one frame to custody.
func (tr *Manager) receivedBundle(l *link.Link, f frame.Bundle, t step.Token) {
	if f.Header.Precedence == bundle.Flash {
		l.ReceivedFlash()
	}
	tr.env.Count.Received++
	a := &custody.Arrival{Head: f.Head, Token: t, Link: l.ID, Peer: l.Peer}
	if code, known := tr.custody.Screen(l, a.Head); known {
		tr.env.Free(t)
		tr.links.Ack(l.ID, f.Num, code)
		return
	}
	tr.custody.Accept(a)
}

// receivedBegin starts or continues a bundle that takes several frames.
func (tr *Manager) receivedBegin(l *link.Link, f frame.Begin, t step.Token) {
	code, known := tr.custody.Screen(l, f.Head)
	if !known {
		code, known = tr.begin(l, f, t)
		if !known {
			return
		}
	}
	tr.env.Free(t)
	tr.links.Ack(l.ID, f.Num, code)
}

// begin returns a code and true if it rejects the transfer. Otherwise it takes over the token.
func (tr *Manager) begin(l *link.Link, f frame.Begin, t step.Token) (frame.Code, bool) {
	p := tr.partial(f.ID)
	if p != nil {
		delete(p.told, l.ID) // what it was told is used up
	}
	switch {
	case p != nil && p.link != 0 && p.link != l.ID:
		return frame.CodeBusy, true
	case tr.incoming(l) >= maxIncoming:
		return frame.CodeBusy, true
	case p != nil && f.Offset == p.have && f.Offset > 0:
		tr.env.Count.Resumed++
		p.mixed = true
		p.head.Hop, p.head.Num = f.Hop, f.Num
		tr.env.Emit(step.Join{Into: p.token, From: t})
	case f.Offset > 0:
		return frame.CodeRestart, true
	default:
		if p != nil {
			tr.forgetPartial(p)
		}
		if !tr.partialRoom(f.Size) {
			return frame.CodeBusy, true
		}
		p = &partial{head: f.Head, token: t}
		tr.partials = append(tr.partials, p)
	}
	p.link = l.ID
	p.num = f.Num
	p.begun = tr.env.Now
	tr.grow(l, p, len(f.Body))
	return 0, false
}

// receivedData continues a transfer that BEGIN began on this link.
func (tr *Manager) receivedData(l *link.Link, f frame.Data, t step.Token) {
	i := slices.IndexFunc(tr.partials, func(p *partial) bool { return p.link == l.ID && p.num == f.Num })
	if i < 0 {
		tr.env.Free(t) // answered already, the sender has not heard yet
		tr.env.Drop(step.DropUnexpected)
		return
	}
	p := tr.partials[i]
	if f.Offset != p.have {
		tr.env.Free(t)
		p.link = 0
		l.Penalize(step.DropUnexpected)
		tr.links.Ack(l.ID, f.Num, frame.CodeRestart)
		return
	}
	tr.env.Emit(step.Join{Into: p.token, From: t})
	tr.grow(l, p, len(f.Body))
}

func (tr *Manager) grow(l *link.Link, p *partial, n int) {
	p.have += n
	p.at, p.told = tr.env.Now, nil
	switch {
	case p.have > p.head.Size:
		l.Penalize(step.DropHash)
		tr.links.Ack(l.ID, p.num, frame.CodeBad)
		tr.forgetPartial(p)
	case p.have == p.head.Size:
		tr.complete(l, p)
	}
}

func (tr *Manager) complete(l *link.Link, p *partial) {
	tr.env.Count.Received++
	tr.partials = slices.DeleteFunc(tr.partials, func(q *partial) bool { return q == p })
	a := &custody.Arrival{Head: p.head, Token: p.token, Link: l.ID, Peer: l.Peer, Reassembled: true, Mixed: p.mixed}
	a.Head.Num, a.Head.Hop.Age = p.num, p.age(tr.env.Now)
	if code, known := tr.custody.Screen(l, a.Head); known { // it came another way meanwhile, or has ended
		tr.env.Free(a.Token)
		tr.links.Ack(l.ID, p.num, code)
		return
	}
	tr.custody.Accept(a)
}

func (tr *Manager) partial(id bundle.ID) *partial {
	for _, p := range tr.partials {
		if p.head.ID == id {
			return p
		}
	}
	return nil
}

func (tr *Manager) incoming(l *link.Link) (n int) {
	for _, p := range tr.partials {
		if p.link == l.ID {
			n++
		}
	}
	return n
}

// partialRoom makes room by evicting idle partial bundles, oldest first.
func (tr *Manager) partialRoom(size int) bool {
	for {
		total := size
		for _, p := range tr.partials {
			total += p.head.Size
		}
		if len(tr.partials) < frame.MaxPartials && total <= maxPartialBytes {
			return true
		}
		var oldest *partial
		for _, p := range tr.partials {
			if p.link == 0 && (oldest == nil || p.at < oldest.at) {
				oldest = p
			}
		}
		if oldest == nil {
			return false
		}
		tr.env.Drop(step.DropPartial)
		tr.forgetPartial(oldest)
	}
}

func (tr *Manager) forgetPartial(p *partial) {
	tr.env.Free(p.token)
	tr.partials = slices.DeleteFunc(tr.partials, func(q *partial) bool { return q == p })
}

// idlePartials detaches partial bundles from a link that has ended.
func (tr *Manager) idlePartials(id step.LinkID) {
	for _, p := range tr.partials {
		delete(p.told, id)
		if p.link == id {
			p.link = 0
		}
	}
}

// receivedAbort stops a transfer; what has come is kept.
func (tr *Manager) receivedAbort(l *link.Link, f frame.Abort) {
	for _, p := range tr.partials {
		if p.link == l.ID && p.num == f.Num {
			p.link = 0
		}
	}
}

// SendOffsets tells a neighbour, once each, where it can resume the idle partial bundles.
func (tr *Manager) SendOffsets(l *link.Link) {
	tr.prunePartials()
	var f frame.Partial
	for _, p := range tr.partials {
		if p.have == 0 || p.link != 0 || p.told[l.ID] {
			continue
		}
		if p.told == nil {
			p.told = map[step.LinkID]bool{}
		}
		p.told[l.ID] = true
		f.Items = append(f.Items, frame.PartialItem{ID: p.head.ID, Have: p.have})
	}
	if len(f.Items) > 0 {
		l.Send(f)
	}
}

// prunePartials drops idle partial bundles that have arrived otherwise, were purged or have expired.
func (tr *Manager) prunePartials() {
	for _, p := range slices.Clone(tr.partials) {
		slot := tr.idx.Find(p.head.ID)
		known := slot != 0 && !tr.idx.Entry(slot).Wanted() && !tr.tags.ArchiveLacks(tr.idx.Entry(slot))
		if p.link == 0 && (known || p.age(tr.env.Now) >= tr.env.Lifetime(p.head.Header)) {
			tr.forgetPartial(p)
		}
	}
}
