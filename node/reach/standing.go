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
	wantTime        = 5 * time.Minute  // how long a link is kept after it was last requested
	maxWanted       = 16               // wanted peers; the least recently wanted is evicted
	spareTime       = 10 * time.Second // how long a link must be unneeded before it is closed
	idleBytes       = 4 << 10          // a link that carries more between two checks is in use
	briefLink       = 8 * time.Second  // a link that ends sooner counts as broken; below spareTime, so a link closed as unneeded never does
	unseenRetryTime = time.Hour        // how long to keep redialling a formerly linked peer that is not a gossip member
	maxBriefLinks   = 3                // brief links in a row, after which the neighbour counts as unreliable
)

// A standing is the dialer's record of an open link.
type standing struct {
	link     cla.Link
	since    time.Time // when the link opened
	spare    time.Time // when it became unneeded; zero while it is needed
	carried  uint64    // bytes sent and received at the last check
	thin     bool      // its interface was slow when the link began
	trusted  time.Time // when the value of thin was last known to be right
	measured uint64    // bytes already reported to the interface's rate measurement
}

// opened registers an open link. The caller calls the returned function when the link ends.
func (d *dialer) opened(l cla.Link) (ended func()) {
	s := &standing{link: l, since: time.Now(), thin: d.near.pathTo(l.Info().Addr).Mode.Thin()}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open[l.Peer()] = s
	if a := d.peers[l.Peer()]; a != nil {
		// The peer answers, whichever side dialled.
		a.fails = 0
		a.pause = retryFirst
		a.kept = time.Time{}
		a.hearing = newHearing()
	}
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.open[l.Peer()] == s {
			delete(d.open, l.Peer())
		}
		a := d.attempt(l.Peer())
		d.endRest()
		a.brief++
		if time.Since(s.since) >= briefLink {
			a.brief = 0
		}
		if s.thin && !l.Info().Dialled && d.near.pathTo(l.Info().Addr).Mode.Thin() && !a.cut { // delay the redial, or each end would reopen the idle link that the other closed
			a.next = later(a.next, s.since.Add(d.idle(cla.Radio)))
		}
		a.cut = false
		if _, around := d.circle.around[l.Peer()]; !around {
			a.kept = time.Now().Add(unseenRetryTime)
		}
	}
}

// review closes the links for which keepLink is false. It also cancels each dial for which
// pathOpen is false for all addresses.
func (d *dialer) review(keepLink func(*standing) bool, pathOpen func(addr string) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, s := range d.open {
		if !keepLink(s) {
			_ = s.link.Close()
			d.attempt(id).next, d.told = time.Time{}, true
			d.endRest()
		}
	}
	for _, a := range d.peers {
		if a.busy && len(a.addrs) > 0 && !slices.ContainsFunc(a.addrs, pathOpen) {
			a.stop()
		}
	}
}

// unfinished schedules an early redial of a peer whose link ended during a transfer, instead of
// the usual long pause on a slow link. Links that keep breaking back off exponentially.
func (d *dialer) unfinished(peer identity.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	a := d.attempt(peer)
	a.cut = d.open[peer] != nil
	if soon := time.Now().Add(retryFirst << min(a.brief, 6)); soon.Before(a.next) {
		a.next = soon
		d.endRest()
	}
}

// want requests a link with a neighbour for wantTime, and reports whether one exists or is
// being dialled now. If the last dial failed, the neighbour keeps its backoff and want returns
// false.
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

// wants returns the wanted peers, least recently wanted first, and drops expired ones. The
// caller holds d.mu.
func (d *dialer) wants() []identity.NodeID {
	now := time.Now()
	maps.DeleteFunc(d.wanted, func(_ identity.NodeID, until time.Time) bool { return !now.Before(until) })
	return slices.SortedFunc(maps.Keys(d.wanted), func(a, b identity.NodeID) int { return d.wanted[a].Compare(d.wanted[b]) })
}

// needs reports whether a link with peer should be kept. The caller holds d.mu.
func (d *dialer) needs(peer identity.NodeID) bool {
	_, wanted := d.wanted[peer]
	return wanted || d.circle.needed[peer]
}

// publish updates the set of peers for which the transports reserve connection slots (see
// expects). The caller holds d.mu.
func (d *dialer) publish() {
	needed := maps.Clone(d.circle.needed)
	for id := range d.wanted {
		needed[id] = true
	}
	if old := d.expected.Load(); old == nil || !maps.Equal(*old, needed) {
		d.expected.Store(&needed)
	}
}

// expects reports whether this node needs a link with peer. While the node needs no particular
// link, the result is true for all peers. The method takes no lock.
func (d *dialer) expects(peer identity.NodeID) bool {
	all := d.expected.Load()
	return all == nil || len(*all) == 0 || (*all)[peer]
}

// letGo closes at most one link that has been idle and unneeded for spareTime.
func (d *dialer) letGo() {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	settled := d.chosenAreLinked()
	for id, s := range d.open {
		tx, rx := s.link.Counters()
		idle := tx+rx-s.carried < idleBytes
		s.carried = tx + rx
		if !settled || !idle || !d.isRedundant(id, s) {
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

// chosenAreLinked reports whether every neighbour that this node chose is linked or keeps
// failing. Old links are closed only after that. The caller holds d.mu.
func (d *dialer) chosenAreLinked() bool {
	for _, id := range d.circle.ask {
		if a := d.peers[id]; d.open[id] == nil && (a == nil || a.fails < believed) {
			return false
		}
	}
	return true
}

// isRedundant reports whether a link can be closed without splitting the mesh. These links are kept:
//   - a link that the peer dialled, because the peer may still need it;
//   - a link to a peer without FeatureFewLinks, which would redial at once;
//   - a link to a peer that gossip does not see, or to a peer on a remote subnet where no
//     chosen neighbour is linked, because it may be the only route to other nodes.
//
// The caller holds d.mu.
func (d *dialer) isRedundant(id identity.NodeID, s *standing) bool {
	info := s.link.Info()
	if !info.Dialled || info.Features&p2p.FeatureFewLinks == 0 || d.needs(id) {
		return false
	}
	if len(d.circle.localSubnets[id]) > 0 {
		return true
	}
	place, known := d.circle.remoteSubnet[id]
	return known && slices.ContainsFunc(d.circle.ask, func(other identity.NodeID) bool {
		return d.open[other] != nil && d.circle.remoteSubnet[other] == place
	})
}
