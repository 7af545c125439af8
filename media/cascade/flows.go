package cascade

import (
	"slices"
	"time"

	"outrider/media/cascade/internal/hop"
	"outrider/mesh/cla/datagram"
	"outrider/mesh/identity"
)

// Limits and timeouts of flows. A flow is one stream as this node forwards it. On each link, a
// number called a label identifies the flow. A feed is a flow's input from one neighbour, and
// an early frame is one that arrived before its label was announced.
const (
	maxOwnFlows    = 4096    // flows that originate at this node
	maxFeeds       = 4096    // incoming labels per neighbour
	maxFeedTargets = 1 << 16 // destinations in all feeds of one neighbour
	maxKept        = 4 << 20 // bytes of control frames kept for Replay
	maxKeptPerFlow = 256     // control frames kept per flow
	maxEarly       = 64      // early frames per neighbour

	flowIdle  = 10 * time.Minute // all nodes forget a flow that has had no frame for this long
	earlyFor  = time.Second      // how long an early frame waits for its label
	shedFor   = time.Second      // how long a video flow pauses on a link after a dropped frame
	steadyFor = 2 * time.Second  // voice that has had no drop for this long gets priority over new voice
)

// voiceWait is the longest queueing delay at which a voice frame is still sent.
const voiceWait = 300 * time.Millisecond

// claims holds the queueing delay that each class tolerates on a link. Frames of a class that
// tolerates less are dropped sooner, which leaves the link to the other classes.
var claims = [...]hop.Claim{
	Alert:     {Wait: 800 * time.Millisecond},
	Voice:     {Wait: voiceWait},
	VideoLow:  {Wait: 220 * time.Millisecond, Video: true, Protect: voiceWait},
	VideoHigh: {Wait: 120 * time.Millisecond, Video: true, Protect: voiceWait},
}

// A kind holds the attributes that all frames of a flow share.
type kind struct {
	topic    Topic
	class    Class
	stream   uint32
	directed bool // addressed to a single node
	wants    bool // carries the bus's own video requests; see wants.go
}

// A flowID identifies a flow in the whole network. The origin picks id at random.
type flowID struct {
	origin short
	id     uint32
}

// An ownKey identifies a flow that originates at this node.
type ownKey struct {
	kind
	to short
}

// A flow is this node's forwarding state for one stream. Its frames originate here or arrive on
// feeds. They leave on branches, one for each link that leads to a destination. Choosing the
// branches is called planning.
type flow struct {
	flowID
	kind
	from   identity.NodeID // the origin's full ID
	own    bool            // originates at this node
	shared bool            // it is an own flow of a shared topic
	to     short           // destination of an own, directed flow

	seq         uint16          // last sequence number sent on an own flow
	seen        datagram.Window // sequence numbers received, to drop duplicates
	served      datagram.Window // those of them forwarded since a medium last added destinations
	lastUsed    hop.Time
	feeds       []*feed
	branches    []*branch
	casts       []cast
	deliverHere bool        // this node is one of the destinations
	version     uint64      // flows.version when the branches were planned; 0 forces a new plan
	kept        []keptFrame // recent control frames, for Replay
}

// A feed is a flow's input from one neighbour.
type feed struct {
	flow  *flow
	link  *link
	label uint64   // chosen by the neighbour
	to    []short  // destinations that the neighbour asks this node to serve
	heard hop.Time // on a medium: when the last frame came
}

// A branch is a flow's output to one neighbour.
type branch struct {
	flow  *flow
	link  *link
	label uint64  // chosen by this node
	to    []short // destinations reached through the neighbour

	steadySince hop.Time // start of the current run of frames without a drop or a pause
	lastFrame   hop.Time
	shedUntil   hop.Time // video is dropped until this time
}

// A keptFrame is a frame with its delivery progress. Control frames are kept in this form for
// Replay.
type keptFrame struct {
	at         hop.Time
	seq        uint16
	data       []byte
	lastMember uint64 // highest Member.number to which the frame was offered
}

// An earlyFrame is a frame that arrived before the OPEN message for its label.
type earlyFrame struct {
	at    hop.Time
	label uint64
	seq   uint16
	data  []byte
}

// flows is the table of all flows that pass through this node.
type flows struct {
	all     map[flowID]*flow
	own     map[ownKey]*flow
	keeping map[*flow]bool // flows that have kept frames
	stale   map[*flow]bool // flows to plan again when the bus next applies its changes
	kept    int            // bytes of all kept frames
	version uint64         // incremented to invalidate the plans of all flows
	sweepAt hop.Time       // when to look for idle flows next
}

func (s *flows) init() {
	*s = flows{all: map[flowID]*flow{}, own: map[ownKey]*flow{}, keeping: map[*flow]bool{}, stale: map[*flow]bool{}, version: 1}
}

// replanSoon schedules new planning of the flow's branches, for the next call of Bus.settle.
func (b *Bus) replanSoon(f *flow) {
	f.version = 0
	b.flows.stale[f] = true
	b.changed = true
}

// handleOpening adds a feed, and delivers the early frames that waited for its label. It ignores an
// opening that exceeds a limit or contradicts the known flow.
func (l *link) handleOpening(now hop.Time, o opening) {
	b := l.bus
	if old := l.feeds[o.label]; old != nil {
		b.dropFeed(old)
	}
	id := flowID{shortOf(o.origin), o.id}
	f := b.flows.all[id]
	// The last limit is needed because flows without a feed remain until the next settle.
	if len(l.feeds) >= maxFeeds || l.feedTargets+len(o.to) > maxFeedTargets || id.origin == b.self ||
		f != nil && (f.kind != o.kind || f.from != o.origin || slices.ContainsFunc(f.feeds, func(d *feed) bool { return d.link == l })) ||
		f == nil && len(b.flows.all) >= maxOwnFlows+4*maxFeeds {
		return
	}
	if f == nil {
		f = &flow{flowID: id, kind: o.kind, from: o.origin}
		b.flows.all[id] = f
	}
	d := &feed{flow: f, link: l, label: o.label, to: o.to}
	l.feeds[o.label] = d
	l.feedTargets += len(o.to)
	f.feeds = append(f.feeds, d)
	if now > f.lastUsed+time.Minute {
		f.seen = datagram.Window{}
	}
	f.lastUsed = max(f.lastUsed, now-time.Second)
	b.replanSoon(f)
	l.early = slices.DeleteFunc(l.early, func(e earlyFrame) bool {
		if e.label == o.label && f.class != Control {
			b.forwardIfNew(now, d, e.seq, e.data)
		}
		return e.label == o.label
	})
}

// handleAim processes an AIM message, which replaces the destinations of a feed. It drops the
// feed if there are no destinations or too many.
func (l *link) handleAim(a aim) {
	d := l.feeds[a.label]
	switch {
	case d == nil:
	case len(a.to) == 0 || l.feedTargets-len(d.to)+len(a.to) > maxFeedTargets:
		l.bus.dropFeed(d)
	default:
		l.feedTargets, d.to = l.feedTargets-len(d.to)+len(a.to), a.to
		l.bus.replanSoon(d.flow)
	}
}

func (b *Bus) dropFeed(d *feed) {
	delete(d.link.feeds, d.label)
	d.link.feedTargets -= len(d.to)
	d.flow.feeds = slices.DeleteFunc(d.flow.feeds, func(o *feed) bool { return o == d })
	b.replanSoon(d.flow)
}

// Frame implements hop.Above. It forwards a received media frame, or holds the frame if its
// label is not known yet.
func (l *link) Frame(now hop.Time, label uint64, seq uint16, data []byte) {
	switch d := l.feeds[label]; {
	case len(data) > MaxMedia:
	case d == nil && len(l.early) < maxEarly:
		l.early = append(l.early, earlyFrame{now, label, seq, data})
	case d != nil && d.flow.class != Control:
		l.bus.forwardIfNew(now, d, seq, data)
	}
}

// expireEarly drops the early frames of the oldest label if they have waited for earlyFor, and
// reports that label as unknown. It returns the time of its next call.
func (l *link) expireEarly(now hop.Time) hop.Time {
	if len(l.early) > 0 && now >= l.early[0].at+earlyFor {
		label := l.early[0].label
		l.early = slices.DeleteFunc(l.early, func(e earlyFrame) bool { return e.label == label })
		l.reportUnknown(label)
	}
	if len(l.early) == 0 {
		return hop.Never
	}
	return max(l.early[0].at+earlyFor, now+settleEvery)
}

// reportUnknown tells the neighbour that label has no feed here, unless the link is backlogged.
func (l *link) reportUnknown(label uint64) {
	if l.hasRoom() {
		l.post(unknown{label}.append(nil))
	}
}

// dropRejected ends a branch whose label the neighbour reported as unknown. The flow's next frame
// opens a new branch.
func (br *branch) dropRejected() {
	br.end()
	br.flow.branches = slices.DeleteFunc(br.flow.branches, func(o *branch) bool { return o == br })
	br.flow.version = 0
	br.link.bus.forgetKept(br.flow, len(br.flow.kept)) // if replayed, they would be rejected again
}

// end releases the branch's label here and at the neighbour.
func (br *branch) end() {
	delete(br.link.branches, br.label)
	br.link.post(aim{label: br.label}.append(nil))
}

// forwardIfNew forwards a neighbour's frame unless it is a duplicate. This prevents loops, even
// while the routes of different nodes disagree. It reports whether the frame is a duplicate that
// came before the flow's newest destinations, which it does once for each frame.
func (b *Bus) forwardIfNew(now hop.Time, d *feed, seq uint16, data []byte) (owed bool) {
	f := d.flow
	if now > f.lastUsed+time.Minute || f.class != Control && now > f.lastUsed+10*time.Second {
		f.seen = datagram.Window{} // the sequence numbers may have wrapped around
	}
	if f.seen.Highest == 0 {
		f.seen.Highest = 1<<16 + uint64(seq)
	}
	number := datagram.Nearest(f.seen.Highest, seq)
	unserved := f.served.First(number)
	if !f.seen.First(number) {
		return unserved
	}
	b.forward(now, f, d.link, seq, data)
	return false
}

// forward sends a frame on every branch except that of the link it came from, delivers it to local
// members, and keeps it for Replay if it is a control frame. The result is false if a congested
// link dropped a control frame, or a medium had no room for a voice frame.
func (b *Bus) forward(now hop.Time, f *flow, from *link, seq uint16, data []byte) (room bool) {
	f.lastUsed, room = now, true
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
	for _, c := range f.casts {
		room = c.send(f, from, seq, data) && room
	}
	k := keptFrame{at: now, seq: seq, data: data}
	b.deliver(now, f, &k)
	if f.class == Control && !f.wants && b.flows.kept+len(data) <= maxKept {
		if len(f.kept) == maxKeptPerFlow {
			b.forgetKept(f, 1)
		}
		f.kept, b.flows.keeping[f] = append(f.kept, k), true
		b.flows.kept += len(data) + keptCost
		b.timer.set(now, now+Replay)
	}
	return room
}

const keptCost = 64 // memory overhead of a keptFrame, in bytes

// forgetKept drops the n oldest kept frames of f.
func (b *Bus) forgetKept(f *flow, n int) {
	for _, k := range f.kept[:n] {
		b.flows.kept -= len(k.data) + keptCost
	}
	f.kept = slices.Delete(f.kept, 0, n)
	if len(f.kept) == 0 {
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

// congested reports whether the link's backlog is so long that a control frame would arrive stale.
func (l *link) congested() bool {
	wait, bytes := l.hop.Backlog()
	return wait > Replay && bytes > MaxControl || bytes > 256<<10
}

func (br *branch) sendControl(seq uint16, data []byte) bool {
	if br.link.congested() {
		return false
	}
	br.link.post(control{br.label, seq, data}.append(nil))
	return true
}

func (br *branch) sendMedia(now hop.Time, seq uint16, data []byte) {
	l, class := br.link, br.flow.class
	if now < br.shedUntil {
		return
	}
	if now > br.lastFrame+time.Second {
		br.steadySince = now
	}
	br.lastFrame = now
	claim := claims[class]
	if class == Voice && now >= br.steadySince+steadyFor { // one intact voice is better than two broken ones
		claim.Wait += claim.Wait * 2 / 3
	}
	if l.needsTick {
		l.hop.Tick(now) // send a queued OPEN before the frames that use its label
	}
	l.scheduleTick()
	if !l.hop.Frame(now, claim, br.label, seq, data) {
		br.steadySince = now
		if class.video() { // the picture is lost, so its remaining frames are useless
			br.shedUntil = now + shedFor
		}
	}
}

// targets returns the destinations of a flow, sorted and without duplicates.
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
		for node, r := range in {
			if f.shared && r.rate < VoiceRate {
				continue
			}
			if !f.class.video() || b.wanted(f, node) {
				to = append(to, node)
			}
		}
	}
	slices.Sort(to)
	return slices.Compact(to)
}

// plan assigns each destination of f to the link of its best route, and opens, updates or ends
// branches to match. If a link is congested or out of labels, the plan stays invalid so that it is
// tried again.
func (b *Bus) plan(now hop.Time, f *flow) {
	f.version, f.deliverHere = b.flows.version, false
	byLink := map[*link][]short{}
	for _, node := range b.targets(f) {
		if r := b.routeFor(f.topic, node); node == b.self {
			f.deliverHere = true
		} else if r != nil && !r.next.closed && r.next.peer != f.origin && len(byLink[r.next]) < maxNodes {
			byLink[r.next] = append(byLink[r.next], node)
		}
	}
	f.casts = planCasts(byLink)
	f.branches = slices.DeleteFunc(f.branches, func(br *branch) bool {
		to := byLink[br.link]
		delete(byLink, br.link)
		switch {
		case to == nil:
			br.end()
		case slices.Equal(to, br.to):
		case br.link.congested():
			f.version = 0
		default:
			br.to = to
			br.link.post(aim{br.label, to}.append(nil))
		}
		return to == nil
	})
	b.expireKept(now, f)
	for l, to := range byLink {
		if l.congested() || len(l.branches) >= maxFeeds {
			f.version = 0
			continue
		}
		l.lastLabel++
		br := &branch{flow: f, link: l, label: l.lastLabel, to: to}
		l.branches[br.label], f.branches = br, append(f.branches, br)
		l.post(opening{br.label, f.from, f.id, f.kind, to}.append(nil))
		for _, k := range f.kept { // only for a new branch: an existing one has carried them
			br.sendControl(k.seq, k.data)
		}
	}
	for i := range f.kept {
		b.deliver(now, f, &f.kept[i])
	}
}

// maintainFlows replans the flows that cannot wait for their next frame, because their feeds
// changed or they have frames kept for Replay. It also forgets idle flows. It returns the time
// of its next call.
func (b *Bus) maintainFlows(now hop.Time) hop.Time {
	s, next := &b.flows, hop.Never
	for f := range s.keeping {
		b.expireKept(now, f)
		if len(f.kept) > 0 {
			s.stale[f], next = true, now+Replay
		}
	}
	for f := range s.stale {
		if f.version != s.version {
			b.plan(now, f)
		}
		if !f.own && len(f.feeds) == 0 && (f.seen.Highest == 0 || len(s.all) > maxFeeds) {
			b.forgetFlow(f) // otherwise it stays for a while, to detect duplicates on a new route
		}
	}
	clear(s.stale)
	if now >= s.sweepAt {
		s.sweepAt = now + time.Minute
		for _, f := range s.all {
			if idle := now - f.lastUsed; idle > flowIdle+time.Minute || idle > flowIdle && f.own || idle > time.Minute && !f.own && len(f.feeds) == 0 {
				b.forgetFlow(f)
			}
		}
	}
	if len(s.all) > 0 {
		next = min(next, s.sweepAt)
	}
	return next
}

// forgetFlow deletes a flow without telling the neighbours, which expire it themselves.
func (b *Bus) forgetFlow(f *flow) {
	for _, d := range f.feeds {
		delete(d.link.feeds, d.label)
		d.link.feedTargets -= len(d.to)
	}
	for _, br := range f.branches {
		delete(br.link.branches, br.label)
	}
	b.forgetKept(f, len(f.kept))
	delete(b.flows.all, f.flowID)
	if f.own {
		delete(b.flows.own, ownKey{f.kind, f.to})
	}
}
