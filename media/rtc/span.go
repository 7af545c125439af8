package rtc

import (
	"slices"
	"time"

	"outrider/media"
	"outrider/media/cascade"
	"outrider/mesh/identity"
)

// CallRate is what one voice of a call takes on a link, in bit/s: fifty sealed
// frames a second with their headers.
const CallRate = 56_000

const (
	wantTime  = 5 * time.Second // video goes on to other nodes after their last request
	wantTicks = 20              // between requests that only keep it coming
	helloTime = time.Second     // between questions to one node
)

// A span is a room's part in a call on several nodes. A nil one does nothing.
// All of it is under the room's lock.
type span struct {
	room   *room
	member *cascade.Member // nil while the bus has no place
	listed []identity.NodeID
	ways   []cascade.Way
	nodes  map[identity.NodeID]*farNode // listed, and in reach

	gone    []announcement // not yet told
	wanted  map[*track]bool
	carried map[*track]bool // while slots are filled: what the ways have room for
	buf     []byte
}

// A farNode is another node of the call.
type farNode struct {
	way            cascade.Way
	senders        map[uint32]*sender
	link           link // what has come of the high layers that were asked for
	free, freeHigh int  // bit/s, while slots are filled
	owed           byte // saysAll or saysHello, if that is to be sent
	greeted        time.Time
}

func newSpan(r *room) *span {
	return &span{room: r, wanted: make(map[*track]bool), carried: make(map[*track]bool)}
}

// Span says on which other nodes a call runs. Media is taken from those alone.
// It may be called before anybody is connected, and holds until End.
func (s *Server) Span(call media.CallID, nodes []identity.NodeID) {
	if s.cfg.Bus == nil {
		return
	}
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n identity.NodeID) bool { return n == s.cfg.Bus.Self() })
	s.change(roomID{call: call}, len(nodes) > 0, func(r *room) {
		if r.span == nil && len(nodes) > 0 {
			r.held = true
			r.span = newSpan(r)
			if err := r.span.join(); err != nil {
				s.log.Warn("rtc: a call does not reach other nodes for now", "err", err)
			}
		}
		if r.span != nil {
			r.span.listed = nodes
			r.span.reach(r.span.ways)
		}
		if len(nodes) == 0 {
			r.span.close()
			r.span = nil
		}
	})
}

// Reach lists the ways to those nodes of a call that have spanned it too. One
// with a rate under CallRate carries no voice.
func (s *Server) Reach(call media.CallID) (ways []cascade.Way) {
	s.change(roomID{call: call}, false, func(r *room) {
		if sp := r.span; sp != nil {
			ways = slices.DeleteFunc(slices.Clone(sp.ways), func(w cascade.Way) bool { return sp.nodes[w.Node] == nil })
		}
	})
	return ways
}

func (sp *span) join() (err error) {
	r := sp.room
	locked := func(f func()) {
		r.mu.Lock()
		defer r.unlock()
		if r.span == sp {
			f()
		}
	}
	sp.member, err = r.s.cfg.Bus.Join(cascade.TopicOf(purpose, r.id.call[:]), cascade.Handler{
		Frame: func(f cascade.Frame) { locked(func() { sp.take(f, time.Now()) }) },
		Reach: func(ways []cascade.Way) { locked(func() { sp.reach(ways) }) },
	})
	return err
}

func (sp *span) close() {
	if sp != nil && sp.member != nil {
		sp.member.Leave()
	}
}

// reach greets the nodes that have come, and forgets the senders of those that
// have gone: the parts of a broken call go on each for itself.
func (sp *span) reach(ways []cascade.Way) {
	r := sp.room
	sp.ways, r.changed, r.stale = ways, true, true
	nodes := make(map[identity.NodeID]*farNode)
	for _, w := range ways {
		if !slices.Contains(sp.listed, w.Node) {
			continue
		}
		n := sp.nodes[w.Node]
		if n == nil {
			n = &farNode{senders: make(map[uint32]*sender), owed: saysHello, link: newLink(true)}
		}
		n.way, nodes[w.Node] = w, n
	}
	sp.nodes = nodes
	r.forget(func(s *sender) bool { return s.far != nil && nodes[s.far.way.Node] != s.far })
	sp.tell(time.Now())
}

func (s *sender) announcement() announcement {
	a := announcement{number: s.number, user: s.user}
	for i, t := range s.tracks[low:] {
		if t != nil && t.live && t.allowed() {
			a.rates[i] = uint16(min(t.rate/1000+1, 1<<16-1))
		}
	}
	return a
}

// differs tells whether the change since b is worth telling.
func (a announcement) differs(b announcement) bool {
	for i, r := range a.rates {
		if x, y := int(r), int(b.rates[i]); 2*x > 3*y || 2*y > 3*x {
			return true
		}
	}
	return a.user != b.user
}

func (sp *span) left(s *sender) {
	if sp != nil && len(sp.nodes) > 0 {
		sp.gone = append(sp.gone, announcement{number: s.number})
	}
}

// tell says what the other nodes do not know yet. What the bus refuses is said
// at the next tick.
func (sp *span) tell(now time.Time) {
	if sp == nil || len(sp.nodes) == 0 {
		return
	}
	var own, changed []*sender
	for _, s := range sp.room.senders {
		if s.local != nil {
			own = append(own, s)
			if s.announcement().differs(s.told) {
				changed = append(changed, s)
			}
		}
	}
	say := func(to identity.NodeID, what byte, gone []announcement, senders []*sender) bool {
		b := []byte{what}
		for _, a := range gone {
			b = appendAnnouncement(b, a)
		}
		for _, s := range senders {
			b = appendAnnouncement(b, s.announcement())
		}
		return sp.member.Send(cascade.Frame{Class: cascade.Control, To: to, Data: b}) == nil
	}
	for id, n := range sp.nodes {
		if n.owed != 0 && say(id, n.owed, nil, own) {
			n.owed, n.greeted = 0, now
		}
	}
	if gone := sp.gone[:min(len(sp.gone), MaxMembers)]; len(gone)+len(changed) > 0 && say(identity.NodeID{}, saysChanges, gone, changed) {
		sp.gone = sp.gone[len(gone):]
		for _, s := range changed {
			s.told = s.announcement()
		}
	}
}

func (sp *span) tick(now time.Time) {
	if sp == nil {
		return
	}
	r := sp.room
	if sp.member == nil && r.ticks%secondTicks == 0 {
		_ = sp.join() // it was logged once
	}
	sp.tell(now)
	if r.ticks%secondTicks == 0 {
		sp.judge(now)
	}
	if r.ticks%wantTicks != 0 {
		return
	}
	for _, n := range sp.nodes {
		b := []byte{saysRequests}
		for _, s := range n.senders {
			for _, t := range s.tracks {
				if loss := t.worstLoss(now); sp.wanted[t] || t.kind == voice && loss > 0 {
					b = appendRequest(b, request{number: s.number, kind: t.kind, loss: loss})
				}
			}
		}
		if len(b) > 1 {
			_ = sp.member.Send(cascade.Frame{Class: cascade.Control, To: n.way.Node, Data: b}) // the next may pass
		}
	}
}

// judge ends a second for the ways from other nodes. A way's rate does not tell
// what else it carries; the bus then drops high layers, in part or whole.
func (sp *span) judge(now time.Time) {
	for t := range sp.wanted {
		if l := &t.sender.far.link; t.kind == high && now.Sub(t.last) > stillAfter[t.kind]+settleTime {
			l.sent(t.rate/8, true)
			l.overflow = true
		}
	}
	for _, n := range sp.nodes {
		n.link.judge(now)
	}
}

// send hands a packet of a track of this node to the bus.
func (sp *span) send(t *track, pkt packet) {
	if sp == nil || len(sp.nodes) == 0 {
		return
	}
	class, number := streamOf(t.sender.number, t.kind)
	sp.buf = appendPacket(sp.buf[:0], pkt)
	if sp.member.Send(cascade.Frame{Class: class, Stream: number, Data: sp.buf}) != nil {
		sp.room.dropped++
	}
}

// ask sends a request to a track's node.
func (sp *span) ask(t *track, r request) {
	r.number, r.kind = t.sender.number, t.kind
	_ = sp.member.Send(cascade.Frame{Class: cascade.Control, To: t.sender.far.way.Node, Data: appendRequest([]byte{saysRequests}, r)}) // it is asked again
}

// take hears another node.
func (sp *span) take(f cascade.Frame, now time.Time) {
	n := sp.nodes[f.Origin]
	if n == nil || len(f.Data) == 0 {
		return
	}
	if f.Class == cascade.Control {
		sp.takeControl(n, f.Data[0], f.Data[1:], now)
		return
	}
	number, k, known := ofStream(f.Class, f.Stream)
	pkt, ok := parsePacket(f.Data)
	if s := n.senders[number]; known && ok && s != nil {
		t := s.tracks[k]
		newest, run := t.newest, t.run
		t.take(pkt, now)
		if step := int(t.newest - newest); k == high && t.run == run && step > 0 {
			n.link.lost += step - 1
			for range step {
				n.link.sent(len(pkt.payload), true)
			}
		}
	} else if known && ok && now.Sub(n.greeted) > helloTime {
		n.owed = saysHello
	}
}

func (sp *span) takeControl(n *farNode, what byte, b []byte, now time.Time) {
	switch what {
	case saysChanges, saysAll, saysHello:
		list, ok := parseAnnouncements(b)
		if !ok {
			return
		}
		sp.learn(n, list, what != saysChanges)
		if what == saysHello {
			n.owed = max(n.owed, saysAll)
			sp.tell(now)
		}
	case saysRequests:
		requests, _ := parseRequests(b)
		for _, r := range requests {
			i := slices.IndexFunc(sp.room.senders, func(s *sender) bool { return s.local != nil && s.number == r.number })
			if i >= 0 && sp.room.senders[i].tracks[r.kind] != nil {
				sp.serve(sp.room.senders[i].tracks[r.kind], r, now)
			}
		}
	}
}

// learn takes a node's announcements; all means that it has no other senders.
func (sp *span) learn(n *farNode, list []announcement, all bool) {
	r := sp.room
	before := n.senders
	if all {
		n.senders = make(map[uint32]*sender)
	}
	for _, a := range list {
		s := before[a.number]
		if s == nil {
			s = n.senders[a.number]
		}
		if a.user == (identity.UserID{}) || s != nil && s.user != a.user {
			delete(n.senders, a.number)
			continue
		}
		if s == nil {
			if len(n.senders) >= MaxMembers {
				continue
			}
			s = &sender{room: r, user: a.user, rights: r.rights[a.user], number: a.number, far: n}
			for k := range kinds {
				s.newTrack(k)
			}
			r.senders = append(r.senders, s)
		}
		n.senders[a.number] = s
		for i, t := range s.tracks[low:] {
			t.live, t.rate = a.rates[i] > 0, 1000*int(a.rates[i])
		}
	}
	r.forget(func(s *sender) bool { return s.far == n && n.senders[s.number] != s })
	r.stale = true
}

// serve answers another node's request for a track of this one.
func (sp *span) serve(t *track, r request, now time.Time) {
	if t.kind == voice {
		if r.loss >= t.farLoss || now.After(t.farUntil) {
			t.farLoss, t.farUntil = r.loss, now.Add(wantTime)
		}
		return
	}
	t.wantedUntil = now.Add(wantTime)
	if r.key {
		t.askKey(now)
	}
	for _, seq := range r.seqs {
		// One repair reaches all nodes that have lost the packet.
		if k := t.find(t.newest + int64(int16(seq-uint16(t.newest)))); k != nil && t.allowed() && now.Sub(k.repeated) > askTime/2 {
			k.repeated = now
			sp.send(t, packet{seq: seq, stamp: k.stamp, marker: k.marker, payload: k.payload})
		}
	}
}

// beginChoice gives each way its rate to spend on video. Voices come first.
func (sp *span) beginChoice() {
	if sp == nil {
		return
	}
	clear(sp.carried)
	for _, n := range sp.nodes {
		n.free, n.freeHigh = n.way.Rate/10*9-max(len(sp.room.seated), 1)*CallRate, n.link.budget
	}
}

// carries tells whether the way from a track's node has room for it, and takes
// that room. It is paid for once, whatever the number of receivers.
func (sp *span) carries(t *track) bool {
	n := t.sender.far
	if n == nil || sp.carried[t] {
		return true
	}
	if t.rate > n.free || t.kind == high && t.rate > n.freeHigh {
		return false
	}
	n.freeHigh -= t.rate * boolInt(t.kind == high)
	n.free -= t.rate
	sp.carried[t] = true
	return true
}

// endChoice asks the bus for the tracks that slots have, and for no others.
func (sp *span) endChoice(now time.Time) {
	if sp == nil {
		return
	}
	want := func(t *track, on bool) bool {
		class, number := streamOf(t.sender.number, t.kind)
		return sp.member.Want(t.sender.far.way.Node, class, number, on) == nil
	}
	for t := range sp.wanted {
		if len(t.takers) == 0 || t.sender.gone {
			want(t, false)
			delete(sp.wanted, t)
			t.history, t.missing = nil, nil
		}
	}
	for t := range sp.carried {
		if len(t.takers) > 0 && !sp.wanted[t] && want(t, true) {
			sp.wanted[t], t.last = true, now
		}
	}
}
