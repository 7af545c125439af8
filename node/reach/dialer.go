package reach

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/crowd"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
)

// How long the dialer waits before it tries a neighbour again: after a dial
// that failed, growing, and after a link that ended by itself.
const (
	retryFirst = time.Second
	retryMost  = time.Minute
)

const (
	// believed is how many dials fail in a row before a neighbour is not relied on: a
	// door may be full for a moment, where all start together.
	believed = 2
	slowDial = 2 * time.Second // one that fails after so long counts as two: nobody is there
)

// While a call lacks a way, dials follow each other without a pause: for so long, and
// so many at once that a layer has a place left for others.
const (
	hurryTime  = time.Minute
	maxHurried = 3
)

// maxStrays is how many peers are dialled at once that gossip does not see.
const maxStrays = 2

// A dialer keeps links with a few of the neighbours that gossip tells of, so that
// all nodes hold together (package overlay), and with those who are wanted. On a
// fat link there is always one; on a thin one a link that has nothing to carry
// closes, and is dialled again when this node has something new or after a while. One
// that ended in the middle of something is dialled again at once.
type dialer struct {
	self      identity.NodeID
	class     cla.Class // of the thinnest layer
	dial      func(ctx context.Context, peer identity.NodeID, addrs []string) (cla.Class, error)
	connected func(identity.NodeID) bool
	probe     func(identity.NodeID) // has a linked peer say something, or the link ends
	allowed   func(identity.NodeID) bool
	vouched   func(identity.NodeID) bool // a certificate of it is known
	members   func() []gossip.Neighbour
	strays    func() []gossip.Neighbour // remembered, but not around
	wires     func() []netip.Prefix     // that this machine is on
	changes   <-chan gossip.Change
	found     <-chan struct{}
	idle      func(cla.Class) time.Duration // between contacts when there is nothing new
	near      *Near                         // knows what was measured
	covered   func() bool                   // a broadcast channel has neighbours; may be nil

	kick     chan struct{}
	restless chan struct{} // see endRest
	expected atomic.Pointer[map[identity.NodeID]bool]

	mu       sync.Mutex
	peers    map[identity.NodeID]*attempt
	open     map[identity.NodeID]*standing
	wanted   map[identity.NodeID]time.Time // until when
	circle   circle
	looked   time.Time
	came     time.Time // when somebody came last
	stirred  time.Time // when the first of them came who came one after another
	told     bool      // of something since
	hurried  time.Time // until when
	patchy   time.Time // since when not all of a wire reach each other, zero if they do
	newcomer newcomer
}

// An attempt is when a neighbour is tried next, and what came of it so far.
type attempt struct {
	busy   bool
	stray  bool               // gossip did not see it
	addrs  []string           // where it is dialled
	stop   context.CancelFunc // ends the dial
	cut    bool               // its link is ending in the middle of something
	began  time.Time          // the latest dial
	again  bool               // the dial was ended to be repeated at once
	yields bool               // the dial was ended to make room for the newcomer's
	next   time.Time
	pause  time.Duration
	rest   time.Time // before which news do not repeat a dial that timed out

	fails   int       // in a row
	failing time.Time // since when
	brief   int       // links in a row that did not last
	kept    time.Time // until when it is looked for where it was, though others are linked

	hearing hearing
}

// atEarliestRetry reports whether, after a timeout, the next dial is already as early as news can make it.
func (a *attempt) atEarliestRetry() bool { return !a.rest.IsZero() && !a.next.After(a.rest) }

func newDialer(self identity.NodeID, l Layers, near *Near, g Finder, gate *Gate, vouched func(identity.NodeID) bool) *dialer {
	d := &dialer{
		self: self, class: l.thinnest(), dial: l.Dial, connected: l.Connected, probe: l.probe, allowed: gate.Allowed, vouched: vouched,
		members: func() []gossip.Neighbour { return near.diallable(near.Members()) },
		strays:  func() []gossip.Neighbour { return near.diallable(g.Remembered()) },
		near:    near, wires: wires, changes: g.Changes(), found: near.News(), idle: idleContact,
	}
	if vouched == nil {
		d.vouched = func(identity.NodeID) bool { return true }
	}
	d.begin()
	l.expect(d.expects)
	near.dialer.Store(d)
	return d
}

func (d *dialer) begin() {
	if d.near == nil {
		d.near = NewNear()
	}
	d.kick = make(chan struct{}, 1)
	d.restless = make(chan struct{}, 1)
	d.peers, d.open, d.wanted = map[identity.NodeID]*attempt{}, map[identity.NodeID]*standing{}, map[identity.NodeID]time.Time{}
}

// idleContact is how often neighbours are met when there is nothing new.
func idleContact(c cla.Class) time.Duration {
	switch c {
	case cla.Radio:
		return 15 * time.Minute
	case cla.WiFi:
		return 5 * time.Minute
	}
	return retryFirst
}

func (d *dialer) run(ctx context.Context) error {
	var dials sync.WaitGroup
	defer dials.Wait()
	tick := newRestingTicker()
	defer tick.Stop()
	for {
		around, links := d.choose()
		for _, nb := range links {
			if ctx, ok := d.due(ctx, nb, false); ok {
				dials.Go(func() { d.try(ctx, nb) })
			}
		}
		strays := d.search(around)
		for _, nb := range strays {
			if ctx, ok := d.due(ctx, nb, true); ok {
				dials.Go(func() { d.try(ctx, nb) })
			}
		}
		tick.restUntil(d.restUntil(append(links, strays...)))
		for wait := true; wait; {
			var soon <-chan time.Time
			if d.owes() {
				tick.resume()
				soon = time.After(lookSoon)
			}
			select {
			case <-ctx.Done():
				return nil
			case _, more := <-d.changes:
				if !more {
					return nil
				}
				d.near.changes.signal()
				wait = !d.hear()
			case <-d.found:
				wait = !d.hear()
			case <-d.kick:
				wait = false
				d.hear()
			case <-soon:
				wait = false
			case <-d.restless:
				tick.resume()
			case <-tick.C:
				tick.fired()
				wait = false
				d.letGo()
			}
		}
	}
}

// hear notes that the dialer was told of something, and reports whether it looks at
// once. Where many come together, it is told a hundred times a second.
func (d *dialer) hear() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.told = true
	return time.Since(d.looked) >= lookSoon
}

// owes reports whether the dialer was told of something and has not looked since.
func (d *dialer) owes() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.told
}

// choose returns who is around and whom of them this node is to be linked with.
// With many around it costs something, so that it looks less often.
func (d *dialer) choose() (around, links []gossip.Neighbour) {
	d.mu.Lock()
	pause := time.Duration(len(d.circle.around)) * lookShare
	if d.told {
		pause = max(pause/16, lookSoon)
	} else {
		pause = max(pause, lookPause)
	}
	stale := time.Since(d.looked) >= pause
	d.mu.Unlock()
	var all []gossip.Neighbour
	if stale {
		all = d.members()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if stale {
		d.look(all)
		d.looked, d.told = time.Now(), false
		d.tidy()
	}
	for _, nb := range d.circle.around {
		around = append(around, nb)
	}
	for _, id := range slices.Concat(d.newcomer.toDial(), d.wants(), d.first()) {
		if nb, ok := d.circle.around[id]; ok {
			links = append(links, nb)
		}
	}
	d.publish()
	return around, links
}

// How long the dialer waits between two looks at all neighbours when it is told of
// nothing: at least so long, and so long for each of them.
const (
	lookPause = 2 * time.Second
	lookShare = 8 * time.Millisecond
	lookSoon  = 100 * time.Millisecond // when it is told of something
)

// How long a dialer waits with most links after somebody has come, and at most.
// Where all start together, everybody is around within a second or two, and each of
// them changes who is next on a ring.
const (
	calmTime = 700 * time.Millisecond
	calmMost = 3 * time.Second
	calmAsk  = 2 // links before that
)

// first returns whom to ask for a link now. d.mu is held.
func (d *dialer) first() []identity.NodeID {
	now := time.Now()
	if now.Sub(d.came) >= calmTime || now.Sub(d.stirred) >= calmMost {
		return d.circle.ask
	}
	return d.circle.ask[:min(len(d.circle.ask), calmAsk)]
}

// tidy forgets attempts at those who are no longer around. d.mu is held.
func (d *dialer) tidy() {
	for id, a := range d.peers {
		if _, there := d.circle.around[id]; !there && !a.busy && !d.missed(a) && time.Since(a.next) > forgetAfter {
			delete(d.peers, id)
		}
	}
}

const forgetAfter = 10 * time.Minute

// search returns peers to be looked for where they were last, while there is
// no link at all: gossip may be what does not get through, or be sealed by now
// under a network secret that only a link can bring. Beside other links, only
// those are looked for that were linked lately without gossip: they may be the
// only way to others. Those who wait for their turn longest come first.
func (d *dialer) search(around []gossip.Neighbour) []gossip.Neighbour {
	linked := func(nb gossip.Neighbour) bool { return d.connected(nb.ID) }
	alone := !slices.ContainsFunc(around, linked) && (d.covered == nil || !d.covered())
	if !alone && !d.misses() {
		return nil
	}
	all := d.strays()
	alone = alone && !slices.ContainsFunc(all, linked)
	d.mu.Lock()
	defer d.mu.Unlock()
	if !alone {
		all = slices.DeleteFunc(all, func(nb gossip.Neighbour) bool { return !d.missed(d.peers[nb.ID]) })
	}
	free := maxStrays
	for _, a := range d.peers {
		if a.busy && a.stray {
			free--
		}
	}
	turn := func(nb gossip.Neighbour) time.Time {
		if a := d.peers[nb.ID]; a != nil {
			return a.next
		}
		return time.Time{}
	}
	slices.SortStableFunc(all, func(a, b gossip.Neighbour) int { return turn(a).Compare(turn(b)) })
	return all[:min(len(all), max(0, free))]
}

// misses reports whether anybody was lost whom gossip did not see.
func (d *dialer) misses() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, a := range d.peers {
		if d.missed(a) {
			return true
		}
	}
	return false
}

func (d *dialer) missed(a *attempt) bool { return a != nil && time.Now().Before(a.kept) }

// due reports whether a neighbour is to be dialled now, notes that it is, and
// returns the context for it. One that is around now is not waited for where it
// was last.
func (d *dialer) due(ctx context.Context, nb gossip.Neighbour, stray bool) (context.Context, bool) {
	peer := nb.ID
	if !d.allowed(peer) || d.connected(peer) || len(d.near.diallable([]gossip.Neighbour{nb})) == 0 {
		return nil, false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	a := d.attempt(peer)
	if a.busy && a.stray && !stray && len(nb.Addrs) > 0 && !slices.Contains(a.addrs, nb.Addrs[0]) {
		a.again, a.pause = true, retryFirst
		a.stop()
	}
	if a.busy || time.Now().Before(a.next) {
		return nil, false
	}
	a.busy, a.stray, a.addrs = true, stray, nb.Addrs
	a.began = time.Now()
	a.hearing.beforeDial = a.hearing.last
	ctx, a.stop = context.WithCancel(ctx)
	return ctx, true
}

func (d *dialer) attempt(peer identity.NodeID) *attempt {
	a := d.peers[peer]
	if a == nil {
		a = &attempt{pause: retryFirst, hearing: newHearing()}
		d.peers[peer] = a
	}
	return a
}

func (d *dialer) try(ctx context.Context, nb gossip.Neighbour) {
	began := time.Now()
	class, err := d.dial(ctx, nb.ID, nb.Addrs)
	took := time.Since(began)
	for _, addr := range nb.Addrs {
		if took >= slowDial && d.near.member(nb.ID) {
			d.near.radios.Recheck(crowd.Of(addr))
		}
	}
	if len(nb.Addrs) > 0 && d.near.pathTo(nb.Addrs[0]).Mode.Thin() {
		class = cla.Radio
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	a := d.peers[nb.ID]
	a.stop()
	a.busy = false
	d.endRest()
	switch {
	case err == nil:
		a.pause, a.fails, a.rest = retryFirst, 0, time.Time{}
		a.next = time.Now().Add(d.idle(class))
	case a.again:
		a.next = time.Now()
		d.rouse()
	case a.yields:
		a.next = time.Now().Add(newcomerTime)
	default:
		a.next = time.Now().Add(a.pause/2 + rand.N(a.pause))
		most := retryMost
		if a.stray {
			most = max(most, d.idle(class)) // nobody may be there any more
		}
		if d.hurries() {
			a.next = began.Add(retryFirst)
		} else {
			a.pause = min(2*a.pause, most)
		}
		if a.fails++; a.fails == 1 {
			a.failing = time.Now()
		}
		a.hearing.dialFailed()
		if took >= slowDial {
			a.rest = time.Now().Add(min(took*time.Duration(a.fails-1), retryMost))
			a.fails = max(a.fails, believed)
		}
		if a.fails == believed {
			d.rouse() // somebody else is asked in its place
		}
	}
	a.again, a.yields = false, false
}

// wakeUp tries all neighbours now: a way was opened.
func (d *dialer) wakeUp() {
	d.forgive(true)
	d.rouse()
}

// hurry tries all neighbours now, also those who did not answer: a call has lost its
// way. On a radio, where dials cost air, that is all, and only once in hurryTime.
func (d *dialer) hurry() {
	d.mu.Lock()
	now := time.Now()
	first := !now.Before(d.hurried)
	if first || d.class != cla.Radio {
		d.hurried = now.Add(hurryTime)
	}
	d.mu.Unlock()
	if first {
		d.wakeUp()
	}
}

// hurries reports whether a dial that has failed is repeated at once. d.mu is held.
func (d *dialer) hurries() bool {
	if d.class == cla.Radio || d.near.sparse() || !time.Now().Before(d.hurried) {
		return false
	}
	others := 0
	for _, a := range d.peers {
		if a.busy {
			others++
		}
	}
	return others < maxHurried
}

// news tries neighbours now that are not linked: there is something for them.
// Under load that is so all the time, and mostly all are linked that are to be.
func (d *dialer) news() {
	if d.forgive(false) {
		d.rouse()
	}
}

// forgive ends the pauses of those who are to be linked, and reports whether any
// of them is not. Who did not answer is left in peace by news while others carry
// it.
func (d *dialer) forgive(all bool) (apart bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	alone, now := len(d.open) == 0, time.Now()
	for id, a := range d.peers {
		if a.busy || !all && !alone && (a.fails > 0 || !d.needs(id)) {
			continue
		}
		// After a timeout, news moves the dial forward to a.rest at most. Once it has,
		// more news must not restart the backoff while the dial waits for the next tick.
		if !all && a.fails > 0 && (now.Before(a.rest) || a.atEarliestRetry()) {
			if a.rest.Before(a.next) {
				a.next = a.rest
				d.endRest()
			}
			continue
		}
		a.next, a.pause = time.Time{}, retryFirst
		apart = apart || !d.connected(id)
	}
	return apart
}

// failing lists those who are around and whose dials have failed for longer than
// a node that lost its power stays around.
func (d *dialer) failing() (out []identity.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id := range d.circle.around {
		if a := d.peers[id]; a != nil && a.fails >= believed && d.open[id] == nil && time.Since(a.failing) >= patchyAfter {
			out = append(out, id)
		}
	}
	slices.SortFunc(out, identity.NodeID.Compare)
	return out
}

func (d *dialer) rouse() {
	select {
	case d.kick <- struct{}{}:
	default:
	}
}
