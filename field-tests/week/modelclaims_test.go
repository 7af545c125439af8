package week

import (
	"slices"
	"time"

	"outrider/offline/compliance"
)

// This file has the invariants that hold at every moment.

const (
	// staleEstimate is how long a file's arrival may be predicted although none of it moves.
	staleEstimate = time.Minute
	// linkAllowance is the traffic that a script may cause on all links together, besides its files, on each day that it plays.
	linkAllowance = 4 << 20
	// rollbackAllowance is added each time a person's device has lost data, after which every conversation gets new keys.
	rollbackAllowance = 2 << 20
	// sweepDelay is how long an expired message may stay.
	sweepDelay = 3 * time.Minute
)

func isDelivered(state string) bool { return state == "delivered" || state == "read" }

// checkShown: a person has only what was addressed to them, has it once, and nothing erased returns.
func (m *model) checkShown(l *mail, u *user) {
	if u.view.has(l) {
		m.fail("duplicate: %s has %s twice", u.name, l.mark)
	}
	if l.by == u {
		return
	}
	if !slices.Contains(l.to, u) {
		m.fail("disclosed: %s reads %s, which is not addressed to them", u.name, l.mark)
	}
	if l.erased[u] > 0 && l.erasureKnown(u) {
		m.fail("returned: %s has %s again after it was erased", u.name, l.mark)
	}
	if l.burns {
		// Its return is judged once. A later receipt can be from this second reading, and says
		// nothing of what the sender knew before.
		delete(l.erased, u)
	}
	if m.downtimeCounts() && time.Since(l.expires) > sweepDelay {
		m.fail("returned: %s has %s after its expiry", u.name, l.mark)
	}
	m.checkNewKey(l, u)
}

// erasureKnown tells whether the reader's node remembers that a message was erased, or else only
// a sender who knows of it could supply it.
func (l *mail) erasureKnown(u *user) bool {
	if !u.forgot(l.erased[u]) {
		return true
	}
	inBackup := slices.ContainsFunc(u.restores, func(r rollback) bool { return r.backup >= l.at })
	senderKnows := l.recalled != nil || l.burns && l.last.State == "read"
	return senderKnows && !inBackup && !l.inRoom && len(l.by.restores) == 0
}

// downtimeCounts tells whether every node knows for how long it was switched off.
func (m *model) downtimeCounts() bool {
	return !slices.ContainsFunc(m.hosts, func(h *host) bool { return !h.ntp || h.stops || h.wrongClock })
}

// checkNewKey: a new key gets nothing that the sender knew the person to have had. In a hardened
// network it gets what the old key had only with the sender's consent.
func (m *model) checkNewKey(l *mail, u *user) {
	beforeReset := func(at int) bool { return at > 0 && u.newKeySince(at) && len(l.by.restores) == 0 }
	if beforeReset(l.knownShown[u]) {
		m.fail("disclosed: the new key of %s reads %s, which they had before", u.name, l.mark)
	}
	if beforeReset(l.confirmed[u]) && m.hardened && l.approved == 0 {
		m.fail("disclosed: the new key of %s reads %s, and its sender was not asked", u.name, l.mark)
	}
}

// checkRefusal: everybody who is entitled can write. The recipient is nil for the room.
func (m *model) checkRefusal(u, to *user, err error) {
	entitled := u.revocation == nil && m.steady(u)
	if to != nil {
		entitled = u.revocation == nil && to.revocation == nil
	}
	if entitled && !u.full() && !u.wrongClock {
		m.fail("locked out: %s cannot write: %v", u.name, err)
	}
}

// checkClaims: no status says more than has happened.
func (m *model) checkClaims() {
	for _, l := range m.mail {
		if l.over() { // it may have come and gone between two looks
			continue
		}
		for _, u := range l.to {
			m.checkStatus(l, u)
		}
		if l.last.State == "at-core" && m.geo.core == nil {
			m.fail("overclaimed: %s is at the core, and there is none", l.mark)
		}
		needsConsent := func(u *user) bool { return len(u.newKeys) > 0 || l.burns && (u.moved > 0 || len(u.visited) > 0) }
		if l.last.ReasonCode == "key_changed" && !slices.ContainsFunc(l.to, needsConsent) {
			m.fail("false alarm: %s has failed for a new key, and there is none", l.mark)
		}
		if l.large() && len(l.stored) < len(l.to) {
			m.checkFileClaims(l)
		}
	}
	m.checkVisitorClaims()
	m.checkProofs()
	m.checkTraffic()
}

// unobserved tells whether a TAK client can be keeping a user's keys unlocked. The next login tells what has arrived.
func (u *user) unobserved() bool { return u.bridge && u.token == "" }

// noteUnobserved records who can have received a message since the last look at their node.
func (m *model) noteUnobserved() {
	for _, l := range m.mail {
		for _, u := range l.to {
			if u.unobserved() && u.running() != nil && !slices.Contains(l.unobserved, u) {
				l.unobserved = append(l.unobserved, u)
			}
		}
	}
}

func (m *model) checkStatus(l *mail, u *user) {
	dataLost := u.forgot(l.at) || u.moved > l.at
	unknowable := dataLost && slices.Contains(l.unobserved, u)
	if u.unobserved() || unknowable || l.damaged[u] || !m.entitled(l, u) {
		return
	}
	if l.confirmed[u] > 0 && l.stored[u] == 0 {
		m.fail("overclaimed: %s is shown as delivered to %s, who lacks it", l.mark, u.name)
	}
	if l.knownShown[u] > 0 && l.shown[u] == 0 {
		m.fail("overclaimed: %s is said to be on the phone of %s, which lacks it", l.mark, u.name)
	}
}

// checkFileClaims: no cause is given that did not occur, and no estimate without progress.
func (m *model) checkFileClaims(l *mail) {
	if l.last.State == "at-core" && m.explains(l.by, l, "file_unconfirmed") {
		m.fail("false alarm: %s is at the core, and is said to wait for a faster link", l.mark)
	}
	ends := append([]*user{l.by}, l.to...)
	var arrived uint64
	for _, u := range l.to {
		if file := u.copies[l.mark].File; file != nil {
			arrived += file.Have
		}
	}
	if arrived != l.arrived || slices.ContainsFunc(ends, func(u *user) bool { return u.token == "" }) {
		l.arrived = arrived
		clear(l.promised)
	}
	for _, u := range ends {
		if !m.geo.everFull && m.explains(u, l, noSpace...) || !m.geo.corrupted && m.explains(u, l, damage...) {
			m.fail("false alarm: %s is told of a full disk or of damage to %s", u.name, l.mark)
		}
		switch since, promised := l.promised[u]; {
		case !m.explains(u, l, "file_due"):
			delete(l.promised, u)
		case !promised, !u.stoppedAt.Before(since): // a node that is off shows no estimate
			l.promised[u] = time.Now()
		case time.Since(since) > staleEstimate:
			m.fail("overclaimed: %s is told when %s will arrive, but it does not move", u.name, l.mark)
		}
	}
}

// checkProofs: the archive names every node, and has all that one wrote in a period that is said to be complete.
func (m *model) checkProofs() {
	reader := m.users[archiver]
	if m.archived == nil || reader.token == "" {
		return
	}
	proofs := proofsIn(m.logbook())
	for _, l := range m.mail {
		if l.by.moved > 0 || l.by.lost || l.by.revocation != nil { // its node may be another
			continue
		}
		proof, named := proofs[l.by.id.String()]
		if !named && m.usable(reader.host) {
			m.fail("overclaimed: the archive does not say how complete the messages of %s are", l.by.name)
		}
		sent := l.written.Unix()
		if !m.archived[l.mark] && !l.waited && !l.by.wrongClock && slices.ContainsFunc(proof.Runs, func(r compliance.Run) bool { return r.From < sent && sent < r.Until }) {
			m.fail("overclaimed: the archive lacks %s, and calls that period complete", l.mark)
		}
	}
}

// checkTraffic: no fault is retried without a bound.
func (m *model) checkTraffic() {
	limit := uint64(linkAllowance * (1 + m.done["skip"]))
	for _, l := range m.mail {
		limit += 2 * uint64(len(m.users)*len(l.body))
	}
	for _, u := range m.users {
		limit += rollbackAllowance * uint64(len(u.restores))
	}
	if m.network.traffic() > limit {
		m.fail("flood: the links have carried over %d bytes", limit)
	}
}
