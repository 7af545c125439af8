package mesh

import (
	"slices"
	"time"

	"outrider/mesh/bundle"
)

const (
	maxPartialBytes = 2 << 20 // payload bytes of unfinished transfers, all links together
	maxIncoming     = 8       // unfinished transfers on one link
)

// A partial is a partly received bundle. It outlives its link, so that any neighbour can
// resume it.
type partial struct {
	head  transferHead
	token Token
	have  int
	link  LinkID // 0 while nobody sends
	num   uint64
	mixed bool
	begun Time            // when its age was stated
	at    Time            // when it grew last
	told  map[LinkID]bool // neighbours that know how far it is
}

// age includes the transfer time, which is minutes per hop on a slow radio.
func (p *partial) age(now Time) uint32 {
	return uint32(min(uint64(p.head.Hop.Age)+uint64(now.Sub(p.begun)/time.Second), 1<<32-1))
}

// receivedBegin starts or continues a bundle that takes several frames.
func (tr *transfers) receivedBegin(l *link, f beginFrame, t Token) {
	code, known := tr.custody.screen(l, f.transferHead)
	if !known {
		code, known = tr.begin(l, f, t)
		if !known {
			return
		}
	}
	tr.env.free(t)
	tr.links.ack(l.id, f.Num, code)
}

// begin returns a code and true if it rejects the transfer. Otherwise it takes over the token.
func (tr *transfers) begin(l *link, f beginFrame, t Token) (Code, bool) {
	p := tr.partial(f.ID)
	if p != nil {
		delete(p.told, l.id) // what it was told is used up
	}
	switch {
	case p != nil && p.link != 0 && p.link != l.id:
		return CodeBusy, true
	case tr.incoming(l) >= maxIncoming:
		return CodeBusy, true
	case p != nil && f.Offset == p.have && f.Offset > 0:
		tr.env.count.Resumed++
		p.mixed = true
		p.head.Hop, p.head.Num = f.Hop, f.Num
		tr.env.emit(Join{Into: p.token, From: t})
	case f.Offset > 0:
		return CodeRestart, true
	default:
		if p != nil {
			tr.forgetPartial(p)
		}
		if !tr.partialRoom(f.Size) {
			return CodeBusy, true
		}
		p = &partial{head: f.transferHead, token: t}
		tr.partials = append(tr.partials, p)
	}
	p.link, p.num, p.begun = l.id, f.Num, tr.env.now
	tr.grow(l, p, len(f.Body))
	return 0, false
}

// receivedData continues a transfer that BEGIN began on this link.
func (tr *transfers) receivedData(l *link, f dataFrame, t Token) {
	i := slices.IndexFunc(tr.partials, func(p *partial) bool { return p.link == l.id && p.num == f.Num })
	if i < 0 {
		tr.env.free(t) // answered already, the sender has not heard yet
		tr.env.drop(DropUnexpected)
		return
	}
	p := tr.partials[i]
	if f.Offset != p.have {
		tr.env.free(t)
		p.link = 0
		l.penalize(DropUnexpected)
		tr.links.ack(l.id, f.Num, CodeRestart)
		return
	}
	tr.env.emit(Join{Into: p.token, From: t})
	tr.grow(l, p, len(f.Body))
}

func (tr *transfers) grow(l *link, p *partial, n int) {
	p.have += n
	p.at, p.told = tr.env.now, nil
	switch {
	case p.have > p.head.Size:
		l.penalize(DropHash)
		tr.links.ack(l.id, p.num, CodeBad)
		tr.forgetPartial(p)
	case p.have == p.head.Size:
		tr.complete(l, p)
	}
}

func (tr *transfers) complete(l *link, p *partial) {
	tr.env.count.Received++
	tr.partials = slices.DeleteFunc(tr.partials, func(q *partial) bool { return q == p })
	a := &arrival{head: p.head, token: p.token, link: l.id, peer: l.peer, reassembled: true, mixed: p.mixed}
	a.head.Num, a.head.Hop.Age = p.num, p.age(tr.env.now)
	if code, known := tr.custody.screen(l, a.head); known { // it came another way meanwhile, or has ended
		tr.env.free(a.token)
		tr.links.ack(l.id, p.num, code)
		return
	}
	tr.custody.accept(a)
}

func (tr *transfers) partial(id bundle.ID) *partial {
	for _, p := range tr.partials {
		if p.head.ID == id {
			return p
		}
	}
	return nil
}

func (tr *transfers) incoming(l *link) (n int) {
	for _, p := range tr.partials {
		if p.link == l.id {
			n++
		}
	}
	return n
}

// partialRoom makes room by evicting idle partial bundles, oldest first.
func (tr *transfers) partialRoom(size int) bool {
	for {
		total := size
		for _, p := range tr.partials {
			total += p.head.Size
		}
		if len(tr.partials) < maxPartials && total <= maxPartialBytes {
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
		tr.env.drop(DropPartial)
		tr.forgetPartial(oldest)
	}
}

func (tr *transfers) forgetPartial(p *partial) {
	tr.env.free(p.token)
	tr.partials = slices.DeleteFunc(tr.partials, func(q *partial) bool { return q == p })
}

// idlePartials detaches partial bundles from a link that has ended.
func (tr *transfers) idlePartials(id LinkID) {
	for _, p := range tr.partials {
		delete(p.told, id)
		if p.link == id {
			p.link = 0
		}
	}
}

// receivedAbort stops a transfer; what has come is kept.
func (tr *transfers) receivedAbort(l *link, f abortFrame) {
	for _, p := range tr.partials {
		if p.link == l.id && p.num == f.Num {
			p.link = 0
		}
	}
}

// sendOffsets tells a neighbour, once each, where it can resume the idle partial bundles.
func (tr *transfers) sendOffsets(l *link) {
	tr.prunePartials()
	var f partialFrame
	for _, p := range tr.partials {
		if p.have == 0 || p.link != 0 || p.told[l.id] {
			continue
		}
		if p.told == nil {
			p.told = map[LinkID]bool{}
		}
		p.told[l.id] = true
		f.Items = append(f.Items, partialItem{p.head.ID, p.have})
	}
	if len(f.Items) > 0 {
		l.send(f)
	}
}

// prunePartials drops idle partial bundles that have arrived otherwise, were purged or have
// expired.
func (tr *transfers) prunePartials() {
	for _, p := range slices.Clone(tr.partials) {
		slot := tr.idx.find(p.head.ID)
		known := slot != 0 && !tr.idx.entry(slot).wanted() && !tr.tags.archiveLacks(tr.idx.entry(slot))
		if p.link == 0 && (known || p.age(tr.env.now) >= tr.env.lifetime(p.head.Header)) {
			tr.forgetPartial(p)
		}
	}
}
