package rtc

import (
	"slices"
	"time"

	"outrider/media"
	"outrider/media/cascade"
	"outrider/mesh/identity"
)

// CallRate is the bit/s that one audio stream of a call needs on a link: fifty encrypted frames a
// second, with their headers.
const CallRate = 56_000

const (
	wantTime  = 5 * time.Second // how long video is published after another node's last request
	wantTicks = 20              // between the requests that keep video coming
	helloTime = time.Second     // minimum interval between requests for one node's senders
)

// A span connects a room (one call's forwarding state) to the other nodes of the call, over the
// bus. A nil span does nothing. The room's lock guards it.
type span struct {
	room   *room
	member *cascade.Member   // nil while joining the topic fails
	listed []identity.NodeID // the nodes passed to Server.Span
	ways   []cascade.Way
	nodes  map[identity.NodeID]*farNode // the listed nodes that are reachable

	gone    []announcement  // departures not yet announced
	wanted  map[*track]bool // remote video tracks requested from the bus
	carried map[*track]bool // while video is being assigned: remote tracks that fit their route
	buf     []byte
}

// A farNode holds the state of another node of the call.
type farNode struct {
	way            cascade.Way
	senders        map[uint32]*sender
	link           link      // bandwidth estimate for the high layers requested from it
	free, freeHigh int       // while video is being assigned: bit/s left for all video, and for high layers
	owed           byte      // saysAll or saysHello if that message is pending, else zero
	greeted        time.Time // when such a message was last sent
}

func newSpan(r *room) *span {
	return &span{room: r, wanted: make(map[*track]bool), carried: make(map[*track]bool)}
}

// Span sets the other nodes on which a call runs. Media is accepted only from those nodes. It may
// be called before any client is connected, and lasts until End.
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

// Reach lists the routes to those nodes of a call that have also called Span for it. A route with a
// rate below CallRate cannot carry voice.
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

// reach updates the reachable nodes. It greets new ones and removes the senders of those that are
// gone, so each side of a partition continues on its own.
func (sp *span) reach(ways []cascade.Way) {
	r := sp.room
	sp.ways = ways
	r.changed = true
	r.stale = true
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
	r.removeSenders(func(s *sender) bool { return s.far != nil && nodes[s.far.way.Node] != s.far })
	sp.announce(time.Now())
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

// differs reports whether the announcement differs enough from an earlier one to be sent: in
// the user, or in a rate by more than a factor of 1.5.
func (a announcement) differs(b announcement) bool {
	for i, r := range a.rates {
		if x, y := int(r), int(b.rates[i]); 2*x > 3*y || 2*y > 3*x {
			return true
		}
	}
	return a.user != b.user
}

// left queues the announcement that a local sender has gone.
func (sp *span) left(s *sender) {
	if sp != nil && len(sp.nodes) > 0 {
		sp.gone = append(sp.gone, announcement{number: s.number})
	}
}

// announce sends the other nodes the pending announcements of local senders. If the bus refuses
// one, it is sent again at the next tick.
func (sp *span) announce(now time.Time) {
	if sp == nil || len(sp.nodes) == 0 {
		return
	}
	var own, changed []*sender
	for _, s := range sp.room.senders {
		if s.local != nil {
			own = append(own, s)
			if s.announcement().differs(s.announced) {
				changed = append(changed, s)
			}
		}
	}
	send := func(to identity.NodeID, msgType byte, gone []announcement, senders []*sender) bool {
		b := []byte{msgType}
		for _, a := range gone {
			b = appendAnnouncement(b, a)
		}
		for _, s := range senders {
			b = appendAnnouncement(b, s.announcement())
		}
		return sp.member.Send(cascade.Frame{Class: cascade.Control, To: to, Data: b}) == nil
	}
	for id, n := range sp.nodes {
		if n.owed != 0 && send(id, n.owed, nil, own) {
			n.owed, n.greeted = 0, now
		}
	}
	if gone := sp.gone[:min(len(sp.gone), MaxMembers)]; len(gone)+len(changed) > 0 && send(identity.NodeID{}, saysChanges, gone, changed) {
		sp.gone = sp.gone[len(gone):]
		for _, s := range changed {
			s.announced = s.announcement()
		}
	}
}

// tick retries joining and announcing, and periodically repeats the requests for video and the
// reports of audio loss.
func (sp *span) tick(now time.Time) {
	if sp == nil {
		return
	}
	r := sp.room
	if sp.member == nil && r.ticks%secondTicks == 0 {
		_ = sp.join() // Span has logged the first failure
	}
	sp.announce(now)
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
			_ = sp.member.Send(cascade.Frame{Class: cascade.Control, To: n.way.Node, Data: b}) // repeated periodically
		}
	}
}

// judge updates the bandwidth estimates for the routes from other nodes, once a second. A
// route's rate does not reveal competing traffic. Such traffic shows only when the bus drops
// some or all packets of a camera's high layer.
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

// send publishes a packet of a local track on the bus.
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

// ask sends a request to the node of a remote track.
func (sp *span) ask(t *track, r request) {
	r.number, r.kind = t.sender.number, t.kind
	_ = sp.member.Send(cascade.Frame{Class: cascade.Control, To: t.sender.far.way.Node, Data: appendRequest([]byte{saysRequests}, r)}) // a lost request is repeated
}

// take processes a frame from another node. Media from an unknown sender triggers a request for
// that node's senders.
func (sp *span) take(f cascade.Frame, now time.Time) {
	n := sp.nodes[f.Origin]
	if n == nil || len(f.Data) == 0 {
		return
	}
	if f.Class == cascade.Control {
		sp.handleControl(n, f.Data[0], f.Data[1:], now)
		return
	}
	number, k, known := ofStream(f.Class, f.Stream)
	pkt, ok := parsePacket(f.Data)
	if s := n.senders[number]; known && ok && s != nil {
		t := s.tracks[k]
		newest, run := t.newest, t.runStart
		t.take(pkt, now)
		if step := int(t.newest - newest); k == high && t.runStart == run && step > 0 {
			n.link.lost += step - 1
			for range step {
				n.link.sent(len(pkt.payload), true)
			}
		}
	} else if known && ok && now.Sub(n.greeted) > helloTime {
		n.owed = saysHello
	}
}

func (sp *span) handleControl(n *farNode, msgType byte, b []byte, now time.Time) {
	switch msgType {
	case saysChanges, saysAll, saysHello:
		list, ok := parseAnnouncements(b)
		if !ok {
			return
		}
		sp.applyAnnouncements(n, list, msgType != saysChanges)
		if msgType == saysHello {
			n.owed = max(n.owed, saysAll)
			sp.announce(now)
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

// applyAnnouncements updates a node's senders. If isComplete is set, senders that are not in
// the list are removed.
func (sp *span) applyAnnouncements(n *farNode, list []announcement, isComplete bool) {
	r := sp.room
	before := n.senders
	if isComplete {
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
	r.removeSenders(func(s *sender) bool { return s.far == n && n.senders[s.number] != s })
	r.stale = true
}

// serve handles another node's request for a local track.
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
		// One retransmission reaches all nodes that have lost the packet.
		if k := t.find(t.newest + int64(int16(seq-uint16(t.newest)))); k != nil && t.allowed() && now.Sub(k.repeated) > askTime/2 {
			k.repeated = now
			sp.send(t, packet{seq: seq, stamp: k.stamp, marker: k.marker, payload: k.payload})
		}
	}
}

// beginChoice resets each route's video allowance before tracks are assigned to slots (the
// receivers' outgoing streams). Audio is deducted first.
func (sp *span) beginChoice() {
	if sp == nil {
		return
	}
	clear(sp.carried)
	for _, n := range sp.nodes {
		n.free, n.freeHigh = n.way.Rate/10*9-max(len(sp.room.seated), 1)*CallRate, n.link.budget
	}
}

// carries reports whether the route from a track's node has capacity for the track, and reserves
// it. A track is charged once, however many receivers it has.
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

// endChoice requests from the bus exactly the remote tracks that are on slots.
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
