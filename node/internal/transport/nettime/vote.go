package nettime

import (
	"cmp"
	"slices"
	"time"
)

// A ballot is all that a node knows about the time at one moment.
type ballot struct {
	own    reading   // the clock by which the node judges certificates
	others []reading // from phones, the core and other nodes
	floor  time.Time // a reading with an earlier zero contradicts what is known to have passed
	shown  time.Time // the zero of the time that the node shows so far
}

// A verdict is the result of a ballot.
type verdict struct {
	lead      reading // the time to show
	seconded  bool    // an independent source agrees with lead
	confirmed bool    // lead may also serve for erasure and credentials
	dissent   reading // the weightiest source that contradicts lead; sourceNone if there is none
}

// decide applies the rule of PROTOCOL.md, "The vote".
func (b ballot) decide() verdict {
	all := withoutOutdatedCopies(append([]reading{b.own}, b.others...))
	v := verdict{lead: b.own}
	if !b.own.source.primary() {
		v.lead = b.winner(all)
	}
	adminsDisagree := false
	for _, r := range all {
		independent := r.signer != v.lead.signer && r.voter() != v.lead.voter()
		v.seconded = v.seconded || (independent && r.seconds(v.lead))
		if r.agrees(v.lead) {
			continue
		}
		adminsDisagree = adminsDisagree || r.authoritative()
		worthNaming := r.local || (!r.relayed && r.source.primary())
		if worthNaming && r.weight() > v.dissent.weight() {
			v.dissent = r
		}
	}
	v.confirmed = v.seconded && v.lead.authoritative() && !v.lead.slow && !adminsDisagree
	return v
}

// withoutOutdatedCopies drops each relayed reading whose source is known directly, or from a more
// recent copy. So a corrected source is not outvoted by copies of its old time.
func withoutOutdatedCopies(all []reading) []reading {
	return slices.DeleteFunc(slices.Clone(all), func(r reading) bool {
		return r.relayed && !r.local && slices.ContainsFunc(all, func(other reading) bool {
			sameSource := other.voter() == r.voter() && other.weight() >= r.weight()
			return sameSource && (!other.relayed || other.taken > r.taken)
		})
	})
}

// winner returns the best reading of the group of agreeing readings that has most support.
func (b ballot) winner(all []reading) reading {
	best, most := b.own, b.supportFor(b.own, all)
	for _, r := range all {
		s := b.supportFor(r, all)
		tooFarAhead := r.zero.Sub(b.own.zero) > maxLead && s.weight < weightAdmin
		tooFarBack := r.zero.Before(b.floor) && (!r.authoritative() || s.weight <= weightAdmin)
		if r.source == sourceNone || tooFarAhead || tooFarBack {
			continue
		}
		order := comparePrecision(r, best)
		if !r.agrees(best) {
			order = cmp.Or(s.compare(most), r.zero.Compare(best.zero))
		}
		if order > 0 {
			best, most = r, s
		}
	}
	return best
}

// support is what speaks for a time, the most important first.
type support struct {
	weight int // summed over independent sources
	clocks int // unconfirmed clocks that are not known to have stopped
	local  int // 1 if this node has read one of those itself
	shown  int // 1 if it is the time that the node shows, and more than a lower bound
}

func (s support) compare(other support) int {
	return cmp.Or(s.weight-other.weight, s.clocks-other.clocks, s.local-other.local, s.shown-other.shown)
}

func (b ballot) supportFor(candidate reading, all []reading) (s support) {
	weights, clocks := map[voter]int{}, map[voter]bool{}
	for _, r := range all {
		if r.source <= sourceStopped || !r.agrees(candidate) {
			continue
		}
		weights[r.voter()] = max(weights[r.voter()], r.weight())
		if r.source == sourceClock {
			clocks[r.voter()] = true
		}
		s.local |= count(r.local)
		s.shown |= count(near(r.zero, b.shown, tolerance))
	}
	for _, w := range weights {
		s.weight += w
	}
	s.clocks = len(clocks)
	return s
}

// comparePrecision orders two readings that agree: the greater one is likely to be more exact.
func comparePrecision(a, b reading) int {
	return cmp.Or(a.rank()-b.rank(), count(b.slow)-count(a.slow), count(b.relayed)-count(a.relayed), count(a.local)-count(b.local))
}

// rank orders sources by their weight. Of equal weights, the node's own clock is the lesser,
// because it drifts.
func (r reading) rank() int {
	if r.weight() == 0 {
		return int(r.source - sourceNone)
	}
	return int(sourceClock) + 2*r.weight() - count(r.source == sourceAdmin)
}

func count(b bool) int {
	if b {
		return 1
	}
	return 0
}
