package ptt

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/identity"
)

// reach takes the nodes that can be reached now.
func (n *net) reach(ways []cascade.Way) {
	before, bundle := n.nodes, n.bundle()
	n.nodes = make(map[identity.NodeID]*node, len(ways))
	n.partial = false
	for _, way := range ways {
		if !way.Voice() {
			n.partial = true
			continue
		}
		o := before[way.Node]
		if o == nil {
			o = &node{pages: make(map[ID]remote), unsure: true}
		}
		o.Way, n.nodes[way.Node] = way, o
	}
	for id, o := range n.nodes {
		if before[id] == nil {
			n.askFor(o)
		}
	}
	n.tellPeople()
	if n.own != nil && n.bundle() != bundle {
		n.pages[n.own.page].tell(&Event{Type: "granted", Spurt: n.own.id, Bundle: n.bundle()})
	}
}

// askFor asks a node for its pages and its spurt. It names the own pages: the other
// may not have noticed that this node was away.
func (n *net) askFor(o *node) {
	o.pause = min(max(2*o.pause, firstAsk), lastAsk)
	o.ask = time.Now().Add(o.pause)
	n.say(o.Node, word{Kind: kindHere, Pages: slices.Collect(maps.Keys(n.pages)), Ask: true})
}

func (n *net) answer(o *node) {
	if time.Since(o.answered) < firstAsk/2 {
		return
	}
	o.answered = time.Now()
	ids := slices.Collect(maps.Keys(n.pages))
	for part := range slices.Chunk(ids, vouchersInWord) {
		w := word{Kind: kindHere, Pages: ids, Ask: o.unsure} // its first question may have come too early
		for _, id := range part {
			w.Vouchers = append(w.Vouchers, n.pages[id].voucher)
		}
		n.say(o.Node, w)
	}
	if n.own != nil {
		n.say(o.Node, n.own.claim())
	}
}

// here takes a node's list of pages. One counts once a device has vouched for it.
func (n *net) here(o *node, w word) {
	if w.Ask {
		defer n.answer(o)
	}
	maps.DeleteFunc(o.pages, func(id ID, _ remote) bool { return !slices.Contains(w.Pages, id) })
	for _, v := range w.Vouchers {
		user, valid := n.notary().Voucher(statement(n.in, o.Node, v.Key), v.Proof)
		id := pageID(user, v.Key)
		if valid && slices.Contains(w.Pages, id) && n.hasRoom() && n.anyPage(func(p *Page) bool { return p.knows(user) }) {
			o.pages[id] = remote{Listener{id, user, v.Key}, v.Proof}
		}
	}
	// A node without pages leaves the topic. If it stays, the bus has replayed an old list.
	if o.unsure = len(w.Pages) == 0 || len(o.pages) < len(w.Pages); !o.unsure {
		o.pause = 0
	}
	n.tellPeople()
}

// review follows a change of the group or the roster: whoever is out is forgotten, and
// whoever was refused is asked for again.
func (n *net) review() {
	for _, o := range n.nodes {
		maps.DeleteFunc(o.pages, func(_ ID, r remote) bool {
			_, valid := n.notary().Owner(r.proof)
			out := !valid || !n.anyPage(func(p *Page) bool { return p.knows(r.User) })
			o.unsure = o.unsure || out
			return out
		})
		o.pause, o.ask = 0, time.Time{}
	}
	n.tellPeople()
}

// notary is that of any page: all judge by the node's roster.
func (n *net) notary() Notary {
	for _, p := range n.pages {
		return p.notary
	}
	panic("ptt: no browser is connected to the channel")
}

func (n *net) hasRoom() bool {
	count := MaxPages
	for _, o := range n.nodes {
		count += len(o.pages)
	}
	return count < MaxInNet
}

func (n *net) anyPage(is func(*Page) bool) bool {
	for _, p := range n.pages {
		if is(p) {
			return true
		}
	}
	return false
}

func (o *node) hosts(u identity.UserID) bool {
	for _, r := range o.pages {
		if r.User == u {
			return true
		}
	}
	return false
}

// tellPeople tells each page who listens, of those whom its user takes for members.
func (n *net) tellPeople() {
	var all []Listener
	for _, p := range n.pages {
		all = append(all, p.Listener)
	}
	for _, o := range n.nodes {
		for _, r := range o.pages {
			all = append(all, r.Listener)
		}
	}
	slices.SortFunc(all, func(a, b Listener) int { return bytes.Compare(a.Page[:], b.Page[:]) })
	for _, p := range n.pages {
		known := slices.DeleteFunc(slices.Clone(all), func(l Listener) bool { return !p.knows(l.User) })
		if last := p.people; last != nil && slices.Equal(last.Members, p.members) &&
			slices.EqualFunc(last.Listeners, known, func(a, b Listener) bool { return a.Page == b.Page }) {
			continue
		}
		p.people = &Event{Type: "people", Page: p.Page, Members: p.members, Listeners: known}
		p.tell(p.people)
	}
}
