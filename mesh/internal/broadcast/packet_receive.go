package broadcast

import "slices"

// shortBusySlots is how long a neighbour counts as busy with messages unless it is in the middle of
// a long one. If its next frame is lost, answers wait that long.
const shortBusySlots = 4

func (e *Engine) receivePacket(now Time, from Name, frame []byte) error {
	h, records, err := parsePacket(frame)
	if err != nil {
		return err
	}
	n := e.greetPacket(now, from, h)
	if n == nil {
		return nil
	}
	if lost := int(h.seq-n.seq-1) & packetSeqMask; n.lastSize > 0 && lost <= 4 {
		e.meter.received(lost, 0)
	}
	if !slices.ContainsFunc(records, func(r record) bool { return r.kind == kindSymbols }) {
		soon := now + shortBusySlots*e.timing().slot
		n.busy[Mail] = min(n.busy[Mail], soon)
	}
	n.seq = h.seq
	n.lastSize = len(frame)
	n.unproven = !Signed(frame)
	var payload usage
	var state *record
	for i := range records {
		r := &records[i]
		switch payload.count(r); {
		case n.unproven && (r.kind == kindState || r.kind == kindNeighbours || r.kind == kindOffer || r.kind == kindKnown):
		case r.kind == kindState:
			state = r // the rest of the frame may explain it
		default:
			e.dispatchPacket(now, n, r)
		}
	}
	if state != nil {
		e.onState(now, n, h, state)
	}
	e.budget.heard(now, e.meter.air(len(frame)))
	e.meter.used(now, len(frame), payload)
	return nil
}

func (e *Engine) greetPacket(now Time, from Name, h header) *neighbour {
	n := e.near.get(from)
	if n == nil {
		n = e.near.add(now, from)
		if n == nil {
			return nil
		}
		e.retune()
		n.interval, e.active = e.silenceOf(idleFactor*e.beaconPeriod()), now
		e.in.seekAgain(now + e.timing().rtt)
		e.hasten(now)
	}
	t := e.timing()
	n.heard, n.fetching = now, h.fetching
	for class := range Classes {
		switch {
		case h.busy&(1<<class) == 0:
			n.busy[class] = min(n.busy[class], now)
		case class <= Mail:
			n.busy[class] = now + t.busy
		default:
			n.busy[class] = now + t.hold
		}
	}
	return n
}

func (e *Engine) dispatchPacket(now Time, n *neighbour, r *record) {
	switch r.kind {
	case kindBundle:
		var ok bool
		if r.key, ok = e.cfg.Packet.KeyOf(r.data); ok {
			e.onBundle(now, n, r)
		}
	case kindOffer:
		e.onOffer(now, n, Offer{r.key, r.class, r.words[0]})
	case kindNeighbours:
		n.listed(now, r, nil)
		if i := slices.Index(r.words, uint32(e.cfg.Self)); i >= 0 || !r.partial {
			e.confirm(n, i >= 0)
			if i < int(r.unsure) && now-e.near.told > e.timing().rtt {
				e.hasten(now)
			}
		}
	case kindHave:
		for _, key := range r.keys {
			e.onAcknowledged(n, key)
		}
		e.dispatch(now, n, r)
		for _, key := range r.keys {
			e.chooseHolder(now, n, key)
		}
	case kindSums, kindList:
		c := &e.comparers[r.class]
		c.steps = slices.DeleteFunc(c.steps, func(s step) bool { return s.opening && !s.firm && (s.to == r.to || s.to == n.name) })
		fallthrough
	case kindWant:
		if !e.barred(r.class) {
			e.dispatch(now, n, r)
		}
	case kindWhole, kindSymbols, kindPurge, kindKnown:
		e.dispatch(now, n, r)
	}
}

// onBundle takes a bundle that fits one frame. If it comes again from the same sender, that
// has missed the answer.
func (e *Engine) onBundle(now Time, n *neighbour, r *record) {
	if j := e.out.find(r.key); j != nil && j.alert() && n.covered && e.budget.cheap() {
		return // it came to n by the faster path, and n does not repeat it if it is lost
	}
	e.onAcknowledged(n, r.key)
	it, held := e.item(r.key)
	switch {
	case !held && r.class <= Mail:
		e.tellPurged(n, r.key, r.class, e.turnAfter(now, n, Urgent))
	case held && e.senderOf(r.key) != n:
		e.notices.overheard(kindHave, r.key, e.near.within(n))
	case held && e.requested.get(r.key) == nil:
		e.acknowledge(now, it, n)
	}
	if !held && e.in.arrivals.get(r.key) == nil {
		e.noteDelay(now, r)
	}
	r.kind = kindWhole
	e.onContent(now, n, r)
}
