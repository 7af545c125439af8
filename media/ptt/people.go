package ptt

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/identity"
)

// handleReach records which nodes have a route that is fast enough for voice, and exchanges
// state with new ones. It tells a local speaker if the number of audio frames per packet must
// change, or if no listener is left within reach of live speech.
func (n *net) handleReach(ways []cascade.Way) {
	before, framesBefore := n.nodes, n.framesPerPacket()
	n.nodes = make(map[identity.NodeID]*node, len(ways))
	n.partial = false
	for _, way := range ways {
		if !way.Voice() {
			n.partial = true
			continue
		}
		o := before[way.Node]
		if o == nil {
			o = &node{pages: make(map[ID]remote), needsResync: true}
		}
		o.Way, n.nodes[way.Node] = way, o
	}
	farNewcomer := false
	for id, o := range n.nodes {
		switch {
		case before[id] != nil:
		case n.inCrowd(o):
			farNewcomer = true
		default:
			n.requestResync(o)
		}
	}
	if farNewcomer {
		n.awaitAnnouncements()
	}
	n.emitListeners()
	if n.own != nil && n.onlySlowRoutes() {
		n.abandonSpurt()
	}
	if n.own != nil && n.framesPerPacket() != framesBefore {
		n.pages[n.own.page].emit(&Event{Type: "granted", Spurt: n.own.id, Bundle: n.framesPerPacket()})
	}
}

// onlySlowRoutes reports whether there are other listeners, but none that live speech can reach.
func (n *net) onlySlowRoutes() bool { return n.partial && len(n.nodes) == 0 && len(n.pages) == 1 }

// inCrowd reports whether a node is on a slow route and not the only one. One announcement for
// all then costs less than an exchange with each. With one node it would only add a delay.
func (n *net) inCrowd(o *node) bool { return o.far() && len(n.nodes) > 1 }

func (n *net) announceWindow() time.Duration {
	return min(time.Duration(max(len(n.nodes)-1, 0))*announceSlot, maxAnnounceWindow)
}

// awaitAnnouncements runs when a node has appeared on a slow route. Nodes often come together, so
// the local announcement waits for more of them, and nobody is asked before theirs are due.
func (n *net) awaitAnnouncements() {
	window := n.announceWindow()
	n.announceAt = time.Now().Add(2*announceSlot + window/2 + rand.N(2*window+1))
	for _, o := range n.nodes {
		if o.far() && o.resyncBackoff == 0 {
			o.resyncAt = time.Now().Add(resyncMin + 5*window)
		}
	}
}

// announceSoon plans to send the local state to all nodes. On slow routes that replaces an
// exchange with each node: a shared radio carries it once for all who have come meanwhile.
func (n *net) announceSoon() {
	if !n.announceAt.IsZero() {
		return
	}
	window := n.announceWindow()
	wait := max(time.Until(n.announced.Add(resyncMin/2+window)), 0)
	n.announceAt = time.Now().Add(wait + rand.N(window+1))
}

// resyncDueNodes asks the nodes whose state is still missing. If those are most of the nodes, and
// on slow routes, one request goes to all.
func (n *net) resyncDueNodes(now time.Time) {
	var far []*node
	for _, o := range n.nodes {
		switch {
		case !o.needsResync || now.Before(o.resyncAt):
		case o.far():
			far = append(far, o)
		default:
			n.requestResync(o)
		}
	}
	if len(far) > 1 && 2*len(far) > len(n.nodes) {
		n.requestResync(far...)
		return
	}
	for _, o := range far {
		n.requestResync(o)
	}
}

// requestResync asks a node for its browsers and its running spurt (the speech of one button
// press). The request lists the local browsers, because the other node may not have noticed
// that this one was unreachable. A request for several nodes is sent to all.
func (n *net) requestResync(nodes ...*node) {
	for _, o := range nodes {
		o.resyncBackoff = min(max(2*o.resyncBackoff, resyncMin), resyncMax)
		o.resyncAt = time.Now().Add(o.resyncBackoff)
		if o.far() {
			o.resyncAt = o.resyncAt.Add(2 * n.announceWindow())
		}
	}
	dest := everybody
	if len(nodes) == 1 {
		dest = nodes[0].Node
	}
	n.sendControl(dest, controlMessage{Kind: kindHere, Pages: slices.Collect(maps.Keys(n.pages)), Ask: true})
}

// answerResync answers a node's request for the local state. It is rate-limited.
func (n *net) answerResync(o *node) {
	switch {
	case n.inCrowd(o):
		n.announceSoon()
	case time.Since(o.answered) >= resyncMin/2:
		o.answered = time.Now()
		n.sendState(o.Node, o.needsResync) // ask again: the other node may have dropped the first request, if it did not know this node yet
	}
}

// sendState sends the local browsers with their vouchers (device signatures of their keys), and
// announces the running spurt again.
func (n *net) sendState(dest identity.NodeID, ask bool) {
	ids := slices.Collect(maps.Keys(n.pages))
	for part := range slices.Chunk(ids, vouchersPerMessage) {
		w := controlMessage{Kind: kindHere, Pages: ids, Ask: ask}
		for _, id := range part {
			w.Vouchers = append(w.Vouchers, n.pages[id].voucher)
		}
		n.sendControl(dest, w)
	}
	if n.own != nil {
		n.sendControl(dest, n.own.claim())
	}
}

// handlePageList processes a node's list of browsers. A browser is accepted only with a valid
// voucher from a member's device.
func (n *net) handlePageList(o *node, w controlMessage) {
	if w.Ask {
		defer n.answerResync(o)
	}
	maps.DeleteFunc(o.pages, func(id ID, _ remote) bool { return !slices.Contains(w.Pages, id) })
	for _, v := range w.Vouchers {
		user, valid := n.notary().Voucher(statement(n.in, o.Node, v.Key), v.Proof)
		id := pageID(user, v.Key)
		if valid && slices.Contains(w.Pages, id) && n.hasRoom() && n.anyPage(func(p *Page) bool { return p.allows(user) }) {
			o.pages[id] = remote{Listener{id, user, v.Key}, v.Proof}
		}
	}
	// A node without browsers leaves the channel's publish/subscribe topic. So an empty list
	// from a node that is still subscribed is an old list that the bus has replayed.
	o.needsResync = len(w.Pages) == 0 || len(o.pages) < len(w.Pages)
	if !o.needsResync {
		o.resyncBackoff = 0
	}
	n.emitListeners()
}

// recheckListeners runs after a change of the group or the roster. It forgets remote browsers that
// are no longer allowed, and resets the backoff so that browsers refused earlier are requested
// again.
func (n *net) recheckListeners() {
	for _, o := range n.nodes {
		maps.DeleteFunc(o.pages, func(_ ID, r remote) bool {
			_, valid := n.notary().Owner(r.proof)
			out := !valid || !n.anyPage(func(p *Page) bool { return p.allows(r.User) })
			o.needsResync = o.needsResync || out
			return out
		})
		o.resyncBackoff, o.resyncAt = 0, time.Time{}
	}
	n.emitListeners()
}

// notary returns the Notary, which verifies device signatures, of any local browser. All are
// equivalent, because all use the node's roster.
func (n *net) notary() Notary {
	for _, p := range n.pages {
		return p.notary
	}
	panic("ptt: no browser is connected to the channel")
}

// hasRoom reports whether another remote browser fits, with MaxPages reserved for local ones.
func (n *net) hasRoom() bool {
	count := MaxPages
	for _, o := range n.nodes {
		count += len(o.pages)
	}
	return count < MaxInNet
}

func (n *net) anyPage(match func(*Page) bool) bool {
	for _, p := range n.pages {
		if match(p) {
			return true
		}
	}
	return false
}

// hosts reports whether user u has a browser on the node.
func (o *node) hosts(u identity.UserID) bool {
	for _, r := range o.pages {
		if r.User == u {
			return true
		}
	}
	return false
}

// emitListeners sends each browser the list of listeners if it has changed. The list includes only
// users whom that browser's member list allows.
func (n *net) emitListeners() {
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
		known := slices.DeleteFunc(slices.Clone(all), func(l Listener) bool { return !p.allows(l.User) })
		if last := p.people; last != nil && slices.Equal(last.Members, p.members) &&
			slices.EqualFunc(last.Listeners, known, func(a, b Listener) bool { return a.Page == b.Page }) {
			continue
		}
		p.people = &Event{Type: "people", Page: p.Page, Members: p.members, Listeners: known}
		p.emit(p.people)
	}
}
