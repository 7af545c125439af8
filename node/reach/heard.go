package reach

import (
	"slices"
	"time"

	"golang.org/x/time/rate"

	"outrider/mesh/cla"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
)

// This file has what the dialer does when it hears a node directly, by an announcement or by gossip.

const (
	// earlyDials is how often in a row hearing a node ends its back-off: at the edge of range, the
	// first dials may fail. After that it does so once in retryMost, because a node behind a
	// firewall is heard all the time.
	earlyDials = 4
	// newcomerTime is the least time between two dials to nodes that the overlay has not chosen. The
	// first link to a group exchanges its mail, and the overlay then takes over.
	newcomerTime = 2 * time.Second
	// minUnanswered is how many dials must fail after a hearing each, before the node counts as in
	// range. A single packet can come from far beyond it.
	minUnanswered = 3
)

// A hearing is the record of how a node was heard since its last link.
type hearing struct {
	last       time.Time // when it was last heard
	early      *rate.Limiter
	greeted    time.Time // when an announcement last ended its back-off
	beforeDial time.Time // the value of last when the latest dial began

	unanswered     int       // failed dials, each after a new hearing
	lastUnanswered time.Time // the hearing before the latest of them
}

func newHearing() hearing { return hearing{early: rate.NewLimiter(rate.Every(retryMost), earlyDials)} }

// dialFailed counts a failed dial if the node was heard between the previous one and it.
func (h *hearing) dialFailed() {
	if !h.beforeDial.After(h.lastUnanswered) {
		return
	}
	if h.beforeDial.Sub(h.lastUnanswered) >= forgetAfter {
		h.unanswered = 0
	}
	h.unanswered++
	h.lastUnanswered = h.beforeDial
}

// inRange reports whether the node keeps being heard while its dials fail.
func (h *hearing) inRange() bool {
	return h.unanswered >= minUnanswered && time.Since(h.lastUnanswered) < patchyAfter
}

// A newcomer is the node that is dialled because it was just heard. The nodes that the overlay
// chooses from its group may still be out of range.
type newcomer struct {
	id    identity.NodeID
	until time.Time
}

// toDial returns the newcomer, if there is one now.
func (n newcomer) toDial() []identity.NodeID {
	if time.Now().Before(n.until) {
		return []identity.NodeID{n.id}
	}
	return nil
}

// greet dials a node whose announcement has proved that it is in range now.
func (d *dialer) greet(peer identity.NodeID) {
	if !d.allowed(peer) || d.connected(peer) {
		return
	}
	thin := d.class == cla.Radio || d.near.foundOnThin(peer)
	d.mu.Lock()
	defer d.mu.Unlock()
	a, now := d.attempt(peer), time.Now()
	a.hearing.last = now
	dialFollows := now.Sub(a.hearing.greeted) < dialTick
	dialRuns := a.busy && a.began.Sub(a.hearing.greeted) < newcomerTime
	if dialFollows || dialRuns || !a.hearing.early.Allow() {
		return
	}
	defer d.rouse()
	a.hearing.greeted = now
	a.endBackoff()
	if thin { // handshakes take long there, and further ones cost airtime
		return
	}
	if a.busy && a.fails > 0 { // its first packets were lost, and it repeats them after seconds
		a.again = true
		a.stop()
	}
	if !now.Before(d.newcomer.until) {
		d.newcomer = newcomer{peer, now.Add(newcomerTime)}
		d.stopBlindDials()
	}
}

// stopBlindDials ends the repeated dials to nodes that are not heard, because a transport makes
// only a few at once. They are repeated after the newcomer's time. The caller holds d.mu.
func (d *dialer) stopBlindDials() {
	for _, a := range d.peers {
		if a.busy && a.fails > 0 && a.hearing.last.Before(a.failing) {
			a.yields = true
			a.stop()
		}
	}
}

// heardByGossip ends the back-off of a neighbour from which gossip has had a packet since the
// last dial began. The caller holds d.mu.
func (d *dialer) heardByGossip(nb gossip.Neighbour) {
	a := d.peers[nb.ID]
	if a == nil || !nb.LastHeard.After(a.hearing.last) {
		return
	}
	a.hearing.last = nb.LastHeard
	waits := a.fails > 0 && !a.busy && time.Now().Before(a.next)
	if waits && nb.LastHeard.After(a.began) && a.hearing.early.Allow() {
		a.endBackoff()
	}
}

// endBackoff makes the next dial due, if the last one has failed. The pause after an idle link has
// closed stays, and so do the length of the next back-off and the overlay's doubt, which
// isUnreliable counts from a.next.
func (a *attempt) endBackoff() {
	if a.fails > 0 {
		a.next, a.rest = time.Now(), time.Time{}
	}
}

// hasLost reports whether the last dial to a node has failed, and there has been no link since.
func (d *dialer) hasLost(id identity.NodeID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	a := d.peers[id]
	return a != nil && a.fails > 0 && d.open[id] == nil
}

// lostLately lists the lost nodes whose gossip may still list this one.
func (d *dialer) lostLately() (out []identity.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, a := range d.peers {
		_, around := d.circle.around[id]
		mayListUs := around || time.Since(a.failing) < forgetAfter
		if a.fails > 0 && d.open[id] == nil && mayListUs && d.allowed(id) {
			out = append(out, id)
		}
	}
	return out
}

// failingInRange is failing without the nodes that gossip knows only through others.
func (d *dialer) failingInRange() []identity.NodeID {
	failing := d.failing()
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(failing, func(id identity.NodeID) bool {
		a := d.peers[id]
		return a == nil || !a.hearing.inRange()
	})
}
