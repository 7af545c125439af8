package nettime

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// evidence holds a node's readings and its verdict on them. It has no clock, lock or I/O.
type evidence struct {
	own    reading
	floor  time.Time // see ballot
	core   reading
	phones map[identity.UserID]reading
	nodes  map[identity.NodeID]reading // each from a note that echoed one of this node's

	steady reading // the own clock when it last had a source that had not jumped
	jumped reading // the own NTP or GPS after an unconfirmed jump; sourceNone otherwise

	verdict verdict
}

func newEvidence() *evidence {
	return &evidence{phones: map[identity.UserID]reading{}, nodes: map[identity.NodeID]reading{}}
}

// update takes the node's own clock and floor, and decides anew.
func (e *evidence) update(own reading, floor time.Time, now time.Duration) {
	expired := func(r reading) bool { return now-r.taken > readingLife && r != e.verdict.lead }
	maps.DeleteFunc(e.phones, func(_ identity.UserID, r reading) bool { return expired(r) })
	maps.DeleteFunc(e.nodes, func(_ identity.NodeID, r reading) bool { return expired(r) })
	if expired(e.core) {
		e.core = reading{}
	}
	e.own, e.floor, e.jumped = own, floor, reading{}
	if e.isJump(own) {
		e.own.source, e.jumped = sourceNone, own
	} else if own.weight() > 0 {
		e.steady = own
	}
	e.verdict = e.ballot(e.nodes).decide()
}

// isJump reports whether the own NTP or GPS has left the time that the node had before, and no
// other source agrees with it.
func (e *evidence) isJump(own reading) bool {
	automatic := own.source == sourceNTP || own.source.isGPS()
	if !automatic || e.steady.weight() == 0 || near(own.zero, e.steady.zero, maxJump) {
		return false
	}
	return !slices.ContainsFunc(e.ballot(e.nodes).others, func(r reading) bool { return r.seconds(own) })
}

func (e *evidence) ballot(nodes map[identity.NodeID]reading) ballot {
	b := ballot{own: e.own, floor: e.floor, shown: e.verdict.lead.zero}
	for _, r := range []reading{e.phone(), e.core} {
		if r.source != sourceNone {
			b.others = append(b.others, r)
		}
	}
	for _, id := range slices.SortedFunc(maps.Keys(nodes), identity.NodeID.Compare) {
		b.others = append(b.others, nodes[id])
	}
	b.others = slices.DeleteFunc(b.others, e.isOutlived)
	return b
}

// isOutlived reports whether a reading of a weak source no longer counts, even if the node
// follows it: an old one against a clock that runs, and a copy of this node's own former GPS time.
func (e *evidence) isOutlived(r reading) bool {
	old := r.weight() == weightPhone && e.own.source > sourceStopped && e.own.taken-r.taken > readingLife
	returned := r.source == sourceReceiver && r.relayed && r.origin == e.own.origin
	return old || returned
}

// phone returns the time on which most phones at this node agree. Of equals it prefers the shown
// time, and then the latest report.
func (e *evidence) phone() (best reading) {
	most := 0
	for _, r := range e.phones {
		votes := count(r.agrees(e.verdict.lead))
		for _, other := range e.phones {
			votes += 2 * count(r.agrees(other))
		}
		if cmp.Or(votes-most, cmp.Compare(r.taken, best.taken)) > 0 {
			best, most = r, votes
		}
	}
	return best
}

// addNode takes a reading that is proven fresh, and decides anew.
func (e *evidence) addNode(r reading) {
	if r.source == sourceNone {
		return
	}
	e.nodes = e.with(r.narrowedBy(e.nodes[r.signer]))
	e.verdict = e.ballot(e.nodes).decide()
}

// with returns the readings of other nodes, with r in place of its signer's last one. A node
// that has restarted and lost its source does not take back what it stated before.
func (e *evidence) with(r reading) map[identity.NodeID]reading {
	nodes := maps.Clone(e.nodes)
	if r.weight() > 0 || nodes[r.signer].weight() == 0 {
		insert(nodes, r.signer, r)
	}
	return nodes
}

// insert adds a reading to a table. A full table loses the oldest of its lowest rank.
func insert[K comparable](table map[K]reading, key K, r reading) {
	table[key] = r
	if len(table) > maxReadings {
		delete(table, slices.MinFunc(slices.Collect(maps.Keys(table)), func(a, b K) int {
			return cmp.Or(table[a].rank()-table[b].rank(), cmp.Compare(table[a].taken, table[b].taken))
		}))
	}
}

// wouldMatter reports whether a reading would change the verdict, if it were proven fresh.
func (e *evidence) wouldMatter(r reading) bool {
	if r.source == sourceNone {
		return false
	}
	if e.jumped.source != sourceNone && r.seconds(e.jumped) {
		return true
	}
	before, after := e.verdict, e.ballot(e.with(r)).decide()
	dissentBegins := before.dissent.source == sourceNone && after.dissent.source != sourceNone
	dissentEnds := before.dissent.source != sourceNone && after.dissent.source == sourceNone
	if e.own.source.primary() {
		return dissentBegins || dissentEnds
	}
	improves := after.lead.rank() > before.lead.rank() && after.lead.weight() > 0
	confirms := after.confirmed && !before.confirmed && !e.hasAdopted()
	allowsRenewal := e.own.admin && after.seconded && !before.seconded && !e.own.agrees(after.lead)
	return !after.lead.agrees(before.lead) || improves || confirms || allowsRenewal || dissentEnds
}

// hasAdopted reports whether the own clock has already taken the shown time from the network.
func (e *evidence) hasAdopted() bool { return e.own.relayed && e.own.agrees(e.verdict.lead) }

// statement returns what the node tells others: a source of its own if that agrees with the shown
// time, since only such a reading can second another, and otherwise the reading that it follows.
func (e *evidence) statement() reading {
	lead := e.verdict.lead
	for _, r := range []reading{e.own, e.core, e.phone()} {
		if r.weight() > 0 && r.source != sourceAdmin && r.agrees(lead) {
			return r
		}
	}
	return lead
}
