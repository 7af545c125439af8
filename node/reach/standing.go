package reach

import (
	"maps"
	"slices"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/cla/p2p"
	"outrider/mesh/identity"
)

const (
	wantTime   = 5 * time.Minute  // how long a wanted link is kept after it was wanted last
	maxWanted  = 16               // at once; then the one wanted longest ago makes room
	spareTime  = 10 * time.Second // how long a link is needed by nobody before it is let go
	stillBytes = 4 << 10          // a link that carries more between two looks is in use
	briefLink  = 8 * time.Second  // a link that ends sooner did not last; one that was let go has
	missTime   = time.Hour        // how long one is looked for that was linked though gossip did not see it
	flighty    = 3                // such links in a row, after which another neighbour is linked besides
)

// A standing is an open link.
type standing struct {
	link     cla.Link
	since    time.Time
	spare    time.Time // since when nobody needs it, zero while somebody does
	carried  uint64    // when it was looked at last
	thin     bool      // its interface was, when it began
	trusted  time.Time // when that was last not in doubt
	measured uint64    // bytes that were reported to the interface
}

// opened notes a link until the function that it returns is called.
func (d *dialer) opened(l cla.Link) (ended func()) {
	s := &standing{link: l, since: time.Now(), thin: d.near.pathTo(l.Info().Addr).Mode.Thin()}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open[l.Peer()] = s
	if a := d.peers[l.Peer()]; a != nil {
		a.fails, a.pause, a.kept = 0, retryFirst, time.Time{} // whichever side has dialled, it answers
	}
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.open[l.Peer()] == s {
			delete(d.open, l.Peer())
		}
		a := d.attempt(l.Peer())
		if a.brief++; time.Since(s.since) >= briefLink {
			a.brief = 0
		}
		if s.thin && !l.Info().Dialled && d.near.pathTo(l.Info().Addr).Mode.Thin() && !a.cut { // or each end would reopen what the other lets close
			a.next = later(a.next, s.since.Add(d.idle(cla.Radio)))
		}
		a.cut = false
		if _, around := d.circle.around[l.Peer()]; !around {
			a.kept = time.Now().Add(missTime)
		}
	}
}

// review closes the links that do not fit, and ends dials to addresses that are no longer open.
func (d *dialer) review(fits func(*standing) bool, open func(addr string) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, s := range d.open {
		if !fits(s) {
			_ = s.link.Close()
			d.attempt(id).next, d.told = time.Time{}, true
		}
	}
	for _, a := range d.peers {
		if a.busy && len(a.addrs) > 0 && !slices.ContainsFunc(a.addrs, open) {
			a.stop()
		}
	}
}

// unfinished shortens the rest that follows a contact on a thin link. Links that keep
// breaking at once are tried less and less often.
func (d *dialer) unfinished(peer identity.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	a := d.attempt(peer)
	a.cut = d.open[peer] != nil
	if soon := time.Now().Add(retryFirst << min(a.brief, 6)); soon.Before(a.next) {
		a.next = soon
	}
}

// want asks for a link with a neighbour for some minutes, and reports whether
// there is one or will be at once. Who did not answer last time is tried again when
// its pause is over, and not counted on.
func (d *dialer) want(peer identity.NodeID) bool {
	if !d.allowed(peer) {
		return false
	}
	linked := d.connected(peer)
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, around := d.circle.around[peer]; !around {
		return linked
	}
	if all := d.wants(); len(all) >= maxWanted && !slices.Contains(all, peer) {
		delete(d.wanted, all[0])
	}
	d.wanted[peer] = time.Now().Add(wantTime)
	if linked {
		return true
	}
	a := d.attempt(peer)
	if a.fails == 0 && !a.busy {
		a.next = time.Time{}
	}
	d.rouse()
	return a.fails == 0
}

// wants lists the peers that are wanted, the one wanted longest ago first. d.mu
// is held.
func (d *dialer) wants() []identity.NodeID {
	now := time.Now()
	maps.DeleteFunc(d.wanted, func(_ identity.NodeID, until time.Time) bool { return !now.Before(until) })
	return slices.SortedFunc(maps.Keys(d.wanted), func(a, b identity.NodeID) int { return d.wanted[a].Compare(d.wanted[b]) })
}

// needs reports whether a peer is to be linked. d.mu is held.
func (d *dialer) needs(peer identity.NodeID) bool {
	_, wanted := d.wanted[peer]
	return wanted || d.circle.needed[peer]
}

// publish tells layers for whom to keep a place. d.mu is held.
func (d *dialer) publish() {
	now := maps.Clone(d.circle.needed)
	for id := range d.wanted {
		now[id] = true
	}
	if old := d.expected.Load(); old == nil || !maps.Equal(*old, now) {
		d.expected.Store(&now)
	}
}

// expects reports whether a peer is one of those that this node is to be linked
// with. It takes no lock.
func (d *dialer) expects(peer identity.NodeID) bool {
	all := d.expected.Load()
	return all == nil || len(*all) == 0 || (*all)[peer]
}

// letGo closes one link that nobody has needed for a while.
func (d *dialer) letGo() {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	settled := d.settled()
	for id, s := range d.open {
		tx, rx := s.link.Counters()
		still := tx+rx-s.carried < stillBytes
		s.carried = tx + rx
		if !settled || !still || !d.idleAbout(id, s) {
			s.spare = time.Time{}
			continue
		}
		if s.spare.IsZero() {
			s.spare = now
		}
		if now.Sub(s.spare) >= spareTime {
			_ = s.link.Close()
			return
		}
	}
}

// settled reports whether everybody is linked whom this node has chosen, as far as
// they answer: the new links stand before old ones go. d.mu is held.
func (d *dialer) settled() bool {
	for _, id := range d.circle.ask {
		if a := d.peers[id]; d.open[id] == nil && (a == nil || a.fails < believed) {
			return false
		}
	}
	return true
}

// idleAbout reports whether a link holds nothing together. Only the node that asked
// for a link lets it go: the other may need it still. A node of before this would
// ask again at once. Who is not on a wire of ours, or not seen by gossip, may be the
// only way to others. d.mu is held.
func (d *dialer) idleAbout(id identity.NodeID, s *standing) bool {
	info := s.link.Info()
	if !info.Dialled || info.Features&p2p.FeatureFewLinks == 0 || d.needs(id) {
		return false
	}
	if len(d.circle.wires[id]) > 0 {
		return true
	}
	place, known := d.circle.places[id]
	return known && slices.ContainsFunc(d.circle.ask, func(other identity.NodeID) bool {
		return d.open[other] != nil && d.circle.places[other] == place
	})
}
