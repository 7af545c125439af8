package cascade

import (
	"slices"
	"time"

	"outrider/media/cascade/internal/hop"
	"outrider/mesh/cla/datagram"
	"outrider/mesh/identity"
)

const (
	maxOwnFlows = 4096    // that begin at this node
	maxFeeds    = 4096    // labels of one neighbour
	maxFed      = 1 << 16 // nodes that they name together
	maxKept     = 4 << 20 // bytes of control kept for Replay
	maxKeptOne  = 256     // frames of one flow
	maxEarly    = 64      // frames of one neighbour that wait for their label

	flowIdle  = 10 * time.Minute // without a frame, after which all forget a flow
	earlyFor  = time.Second
	shedFor   = time.Second     // that video stays off a link that had no room for it
	steadyFor = 2 * time.Second // that a voice has passed without loss, to go before a new one
)

const voiceWait = 300 * time.Millisecond

// claims says how long a frame of each class may wait before a link. What may
// wait less is dropped sooner, and leaves the link to the rest.
var claims = [...]hop.Claim{
	Alert:     {Wait: 800 * time.Millisecond},
	Voice:     {Wait: voiceWait},
	VideoLow:  {Wait: 220 * time.Millisecond, Video: true, Protect: voiceWait},
	VideoHigh: {Wait: 120 * time.Millisecond, Video: true, Protect: voiceWait},
}

// A kind is what the frames of a flow have in common.
type kind struct {
	topic    Topic
	class    Class
	stream   uint32
	directed bool // to one node
	wants    bool // for the bus itself: see wants.go
}

type flowID struct {
	origin short
	id     uint32
}

type ownKey struct {
	kind
	to short
}

// A flow is the frames of one stream as they pass this node. It comes in by
// feeds, or begins here, and goes out by one branch on each link that leads to
// a node which it is for.
type flow struct {
	flowID
	kind
	from identity.NodeID
	own  bool
	to   short // of an own flow that is directed

	seq      uint16 // the last of an own flow
	seen     datagram.Window
	used     hop.Time
	feeds    []*feed
	branches []*branch
	here     bool   // it is for this node too
	version  uint64 // of the routes that the branches were made by; 0: to be made anew
	kept     []keptFrame
}

type feed struct {
	flow  *flow
	link  *link
	label uint64
	to    []short
}

type branch struct {
	flow  *flow
	link  *link
	label uint64
	to    []short

	steady hop.Time // since when no frame was dropped
	last   hop.Time
	shed   hop.Time // until when
}

type keptFrame struct {
	at    hop.Time
	seq   uint16
	data  []byte
	heard uint64 // by the members up to this one
}

// An earlyFrame has overtaken the opening of its label.
type earlyFrame struct {
	at    hop.Time
	label uint64
	seq   uint16
	data  []byte
}

type flows struct {
	all     map[flowID]*flow
	own     map[ownKey]*flow
	keeping map[*flow]bool
	stale   map[*flow]bool // whose feeds have changed
	kept    int            // bytes
	version uint64
	sweepAt hop.Time
}

func (s *flows) init() {
	*s = flows{all: map[flowID]*flow{}, own: map[ownKey]*flow{}, keeping: map[*flow]bool{}, stale: map[*flow]bool{}, version: 1}
}

func (b *Bus) replanSoon(f *flow) { f.version, b.flows.stale[f], b.changed = 0, true, true }

func (l *link) hearOpening(now hop.Time, o opening) {
	b := l.bus
	if old := l.feeds[o.label]; old != nil {
		b.dropFeed(old)
	}
	id := flowID{shortOf(o.origin), o.id}
	f := b.flows.all[id]
	// Flows without a feed stay until the next settling, hence the last bound.
	if len(l.feeds) >= maxFeeds || l.fed+len(o.to) > maxFed || id.origin == b.self ||
		f != nil && (f.kind != o.kind || f.from != o.origin || slices.ContainsFunc(f.feeds, func(d *feed) bool { return d.link == l })) ||
		f == nil && len(b.flows.all) >= maxOwnFlows+4*maxFeeds {
		return
	}
	if f == nil {
		f = &flow{flowID: id, kind: o.kind, from: o.origin}
		b.flows.all[id] = f
	}
	d := &feed{f, l, o.label, o.to}
	l.feeds[o.label], l.fed, f.feeds = d, l.fed+len(o.to), append(f.feeds, d)
	if now > f.used+time.Minute {
		f.seen = datagram.Window{}
	}
	f.used = max(f.used, now-time.Second)
	b.replanSoon(f)
	l.early = slices.DeleteFunc(l.early, func(e earlyFrame) bool {
		if e.label == o.label && f.class != Control {
			b.arrived(now, d, e.seq, e.data)
		}
		return e.label == o.label
	})
}

func (l *link) hearAim(a aim) {
	d := l.feeds[a.label]
	switch {
	case d == nil:
	case len(a.to) == 0 || l.fed-len(d.to)+len(a.to) > maxFed:
		l.bus.dropFeed(d)
	default:
		l.fed, d.to = l.fed-len(d.to)+len(a.to), a.to
		l.bus.replanSoon(d.flow)
	}
}

func (b *Bus) dropFeed(d *feed) {
	delete(d.link.feeds, d.label)
	d.link.fed -= len(d.to)
	d.flow.feeds = slices.DeleteFunc(d.flow.feeds, func(o *feed) bool { return o == d })
	b.replanSoon(d.flow)
}

// Frame implements hop.Above.
func (l *link) Frame(now hop.Time, label uint64, seq uint16, data []byte) {
	switch d := l.feeds[label]; {
	case len(data) > MaxMedia:
	case d == nil && len(l.early) < maxEarly:
		l.early = append(l.early, earlyFrame{now, label, seq, data})
	case d != nil && d.flow.class != Control:
		l.bus.arrived(now, d, seq, data)
	}
}

func (l *link) expireEarly(now hop.Time) hop.Time {
	if len(l.early) > 0 && now >= l.early[0].at+earlyFor {
		label := l.early[0].label
		l.early = slices.DeleteFunc(l.early, func(e earlyFrame) bool { return e.label == label })
		l.disown(label)
	}
	if len(l.early) == 0 {
		return hop.Never
	}
	return max(l.early[0].at+earlyFor, now+settleEvery)
}

func (l *link) disown(label uint64) {
	if l.hasRoom() {
		l.post(unknown{label}.append(nil))
	}
}

// lost ends a branch whose label the neighbour does not know. The next frame
// opens another.
func (br *branch) lost() {
	br.end()
	br.flow.branches = slices.DeleteFunc(br.flow.branches, func(o *branch) bool { return o == br })
	br.flow.version = 0
	br.link.bus.forgetKept(br.flow, len(br.flow.kept)) // or they would be refused in turn
}

func (br *branch) end() {
	delete(br.link.out, br.label)
	br.link.post(aim{label: br.label}.append(nil))
}

// arrived passes on a neighbour's frame, unless it has been here. That is why
// none can go round, whatever the routes are.
func (b *Bus) arrived(now hop.Time, d *feed, seq uint16, data []byte) {
	f := d.flow
	if now > f.used+time.Minute || f.class != Control && now > f.used+10*time.Second {
		f.seen = datagram.Window{} // the numbers may have gone round meanwhile
	}
	if f.seen.Highest == 0 {
		f.seen.Highest = 1<<16 + uint64(seq)
	}
	if f.seen.First(datagram.Nearest(f.seen.Highest, seq)) {
		b.forward(now, f, d.link, seq, data)
	}
}

// forward sends a frame on all branches, and says whether each had room for control.
func (b *Bus) forward(now hop.Time, f *flow, from *link, seq uint16, data []byte) (room bool) {
	f.used, room = now, true
	if f.version != b.flows.version {
		b.plan(now, f)
	}
	for _, br := range f.branches {
		switch {
		case br.link == from || br.link.closed:
		case f.class == Control:
			room = br.sendControl(seq, data) && room
		default:
			br.sendMedia(now, seq, data)
		}
	}
	k := keptFrame{at: now, seq: seq, data: data}
	b.deliver(now, f, &k)
	if f.class == Control && !f.wants && b.flows.kept+len(data) <= maxKept {
		if len(f.kept) == maxKeptOne {
			b.forgetKept(f, 1)
		}
		f.kept, b.flows.keeping[f] = append(f.kept, k), true
		b.flows.kept += len(data) + keptCost
		b.timer.set(now, now+Replay)
	}
	return room
}

const keptCost = 64 // bytes of a keptFrame

func (b *Bus) forgetKept(f *flow, n int) {
	for _, k := range f.kept[:n] {
		b.flows.kept -= len(k.data) + keptCost
	}
	if f.kept = slices.Delete(f.kept, 0, n); len(f.kept) == 0 {
		f.kept = nil
		delete(b.flows.keeping, f)
	}
}

func (b *Bus) expireKept(now hop.Time, f *flow) {
	n := 0
	for n < len(f.kept) && now >= f.kept[n].at+Replay {
		n++
	}
	b.forgetKept(f, n)
}

// crowded says whether a link is so far behind that control would be stale.
func (l *link) crowded() bool {
	wait, bytes := l.hop.Backlog()
	return wait > Replay && bytes > MaxControl || bytes > 256<<10
}

func (br *branch) sendControl(seq uint16, data []byte) bool {
	if br.link.crowded() {
		return false
	}
	br.link.post(control{br.label, seq, data}.append(nil))
	return true
}

func (br *branch) sendMedia(now hop.Time, seq uint16, data []byte) {
	l, class := br.link, br.flow.class
	if now < br.shed {
		return
	}
	if now > br.last+time.Second {
		br.steady = now
	}
	br.last = now
	claim := claims[class]
	if class == Voice && now >= br.steady+steadyFor { // one voice whole is better than two in pieces
		claim.Wait += claim.Wait * 2 / 3
	}
	if l.touched {
		l.hop.Tick(now) // an opening goes before its frames
	}
	l.touch()
	if !l.hop.Frame(now, claim, br.label, seq, data) {
		if br.steady = now; class.video() { // the picture is lost: the rest of it would be sent in vain
			br.shed = now + shedFor
		}
	}
}

// targets lists the nodes that a flow is for, in order.
func (b *Bus) targets(f *flow) (to []short) {
	for _, d := range f.feeds {
		to = append(to, d.to...)
	}
	switch in := b.table.in[f.topic]; {
	case !f.own:
	case f.directed:
		if in[f.to] != nil && (!f.class.video() || b.wanted(f, f.to)) {
			to = append(to, f.to)
		}
	default:
		for node := range in {
			if !f.class.video() || b.wanted(f, node) {
				to = append(to, node)
			}
		}
	}
	slices.Sort(to)
	return slices.Compact(to)
}

// plan shares out a flow's nodes among the links that lead to them.
func (b *Bus) plan(now hop.Time, f *flow) {
	f.version, f.here = b.flows.version, false
	by := map[*link][]short{}
	for _, node := range b.targets(f) {
		if r := b.table.best[node]; node == b.self {
			f.here = true
		} else if r != nil && !r.next.closed && r.next.peer != f.origin && len(by[r.next]) < maxNodes {
			by[r.next] = append(by[r.next], node)
		}
	}
	f.branches = slices.DeleteFunc(f.branches, func(br *branch) bool {
		to := by[br.link]
		delete(by, br.link)
		switch {
		case to == nil:
			br.end()
		case slices.Equal(to, br.to):
		case br.link.crowded():
			f.version = 0
		default:
			br.to = to
			br.link.post(aim{br.label, to}.append(nil))
		}
		return to == nil
	})
	b.expireKept(now, f)
	for l, to := range by {
		if l.crowded() || len(l.out) >= maxFeeds {
			f.version = 0
			continue
		}
		l.label++
		br := &branch{flow: f, link: l, label: l.label, to: to}
		l.out[br.label], f.branches = br, append(f.branches, br)
		l.post(opening{br.label, f.from, f.id, f.kind, to}.append(nil))
		for _, k := range f.kept { // on a branch that stood before, the neighbour has them
			br.sendControl(k.seq, k.data)
		}
	}
	for i := range f.kept {
		b.deliver(now, f, &f.kept[i])
	}
}

// tendFlows mends the flows that cannot wait for their next frame, and forgets
// idle ones. It returns when it is due again.
func (b *Bus) tendFlows(now hop.Time) hop.Time {
	s, next := &b.flows, hop.Never
	for f := range s.keeping {
		if b.expireKept(now, f); len(f.kept) > 0 {
			s.stale[f], next = true, now+Replay
		}
	}
	for f := range s.stale {
		if f.version != s.version {
			b.plan(now, f)
		}
		if !f.own && len(f.feeds) == 0 && (f.seen.Highest == 0 || len(s.all) > maxFeeds) {
			b.forgetFlow(f) // else it stays for a while, and knows its frames by another way
		}
	}
	clear(s.stale)
	if now >= s.sweepAt {
		s.sweepAt = now + time.Minute
		for _, f := range s.all {
			if idle := now - f.used; idle > flowIdle+time.Minute || idle > flowIdle && f.own || idle > time.Minute && !f.own && len(f.feeds) == 0 {
				b.forgetFlow(f)
			}
		}
	}
	if len(s.all) > 0 {
		next = min(next, s.sweepAt)
	}
	return next
}

// forgetFlow says nothing to neighbours, who forget it by themselves.
func (b *Bus) forgetFlow(f *flow) {
	for _, d := range f.feeds {
		delete(d.link.feeds, d.label)
		d.link.fed -= len(d.to)
	}
	for _, br := range f.branches {
		delete(br.link.out, br.label)
	}
	b.forgetKept(f, len(f.kept))
	delete(b.flows.all, f.flowID)
	if f.own {
		delete(b.flows.own, ownKey{f.kind, f.to})
	}
}
