package cascade

import (
	"cmp"
	"slices"
	"time"

	"outrider/mesh/cla/datagram"
	"outrider/mesh/identity"
)

// feedFor is how long a neighbour on a medium stays a flow's source without a frame, once another
// sends the flow.
const feedFor = 5 * time.Second

// A cast is a flow's output to a medium. One transmission serves all its next hops.
type cast struct {
	medium *medium
	hops   []nextHop
}

// A nextHop is a neighbour on a medium, with the destinations that are reached through it.
type nextHop struct {
	link *link
	to   []short
}

// planCasts takes the next hops on media out of a flow's plan, and groups them by medium.
func planCasts(byLink map[*link][]short) (casts []cast) {
	for l, to := range byLink {
		if l.medium == nil {
			continue
		}
		delete(byLink, l)
		i := slices.IndexFunc(casts, func(c cast) bool { return c.medium == l.medium })
		if i < 0 {
			i = len(casts)
			casts = append(casts, cast{medium: l.medium})
		}
		casts[i].hops = append(casts[i].hops, nextHop{l, to})
	}
	for _, c := range casts {
		slices.SortFunc(c.hops, func(a, b nextHop) int { return cmp.Compare(a.link.peer, b.link.peer) })
	}
	return casts
}

// send broadcasts a frame, unless the link that it came from is the only next hop. The result is
// false if the medium has no room for it.
func (c cast) send(f *flow, from *link, seq uint16, data []byte) bool {
	s := sharedFrame{kind: f.kind, id: f.id, seq: seq, data: data}
	if !f.own {
		s.origin = f.origin
	}
	var last *link
	for _, h := range c.hops {
		if h.link == from || h.link.closed {
			continue
		}
		last, s.addressee = h.link, mark(h.to[0])
		if r := relayOf(h); len(r.to) > 0 && len(s.relays) < maxStateRoutes {
			s.relays = append(s.relays, r)
		}
	}
	if last == nil {
		return true
	}
	if f.class == Voice && c.medium.status.Blocked {
		return false
	}
	var to identity.NodeID
	if f.directed {
		to = last.node
	}
	c.medium.shared.Send(to, s.append(nil), f.class != Control)
	return true
}

func relayOf(h nextHop) relay {
	r := relay{by: mark(h.link.peer)}
	for _, node := range h.to {
		if node != h.link.peer && len(r.to) < maxStateRoutes {
			r.to = append(r.to, mark(node))
		}
	}
	return r
}

// Message implements cla.SharedHandler. It delivers a frame if this node is subscribed, and
// forwards it if the sender names this node as a relay.
func (m *medium) Message(from identity.NodeID, raw []byte) {
	b := m.bus
	now := b.lock()
	defer b.flushAndUnlock(now)
	l := m.links[shortOf(from)]
	s, ok := parseSharedFrame(raw)
	if l == nil || !ok {
		return
	}
	if s.class != Control && !s.directed {
		m.voices[l.peer] = lastWord{s.topic, now}
	}
	origin := from
	if s.origin != 0 {
		r := b.table.best[s.origin]
		if r == nil {
			return
		}
		origin = r.node
	}
	o := opening{label: uint64(mark(shortOf(origin)))<<32 | uint64(s.id), origin: origin, id: s.id, kind: s.kind, to: b.destinations(s)}
	served := 0 // destinations of the flow before this frame
	if f := b.flows.all[flowID{shortOf(origin), s.id}]; f != nil {
		served = len(b.targets(f))
	}
	switch d := l.feeds[o.label]; {
	case d == nil && len(o.to) > 0:
		l.handleOpening(now, o)
	case d != nil && !slices.Equal(d.to, o.to):
		l.handleAim(aim{o.label, o.to})
	}
	d := l.feeds[o.label]
	if d == nil || d.flow.kind != s.kind {
		return
	}
	d.heard = now
	for _, other := range slices.Clone(d.flow.feeds) {
		if other.link.medium != nil && now > other.heard+feedFor {
			b.dropFeed(other)
		}
	}
	if served > 0 && len(b.targets(d.flow)) > served {
		b.plan(now, d.flow)
		d.castAgain(d.flow.kept)
		d.flow.served = datagram.Window{}
	}
	owed := b.forwardIfNew(now, d, s.seq, s.data)
	if owed && s.class != Control { // speech is not kept, so each copy stands in for the overheard frame
		d.castAgain([]keptFrame{{seq: s.seq, data: s.data}})
		for _, br := range d.flow.branches {
			if !br.link.closed {
				br.sendMedia(now, s.seq, s.data)
			}
		}
	}
}

// castAgain broadcasts frames for the new destinations of a feed. A relay may overhear a frame from
// further away before it gets the copy that names it, which is then a duplicate.
func (d *feed) castAgain(frames []keptFrame) {
	f := d.flow
	for _, k := range frames {
		for _, c := range f.casts {
			c.send(f, d.link, k.seq, k.data)
		}
	}
}

// destinations returns the nodes that a frame from a medium is for, as far as they concern this
// node.
func (b *Bus) destinations(s sharedFrame) (to []short) {
	if b.members[s.topic] != nil && (!s.directed || s.addressee == mark(b.self)) {
		to = append(to, b.self)
	}
	for _, r := range s.relays {
		if r.by != mark(b.self) {
			continue
		}
		for node := range b.table.in[s.topic] {
			if slices.Contains(r.to, mark(node)) {
				to = append(to, node)
			}
		}
	}
	slices.Sort(to)
	return slices.Compact(to)
}
