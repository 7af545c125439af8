package room

import (
	"iter"
	"maps"
	"slices"

	"outrider/mesh/identity"
)

// Facts are network-wide revocations, which override a room's own operations (signed changes).
type Facts struct {
	Ended   map[identity.UserID]bool   // users who are no longer in the network
	Revoked map[identity.DeviceID]bool // revoked keys, including those of admins
	// Timely lists operations of revoked keys that this device received before it learned of
	// the revocation. They are valid here at once. On other replicas they become valid when a
	// member makes a later operation that descends from them. See Room.Fragile.
	Timely map[Hash]bool
}

// A verdict says whether an operation takes effect (stands) or not (is void).
type verdict uint8

const (
	undecided verdict = iota
	stands
	void
)

func standsIf(ok bool) verdict {
	if ok {
		return stands
	}
	return void
}

// An outcome holds the verdicts on all operations.
type outcome struct {
	verdicts []verdict // by op.index
	// The field "only" restricts some removals. A removal can name several users; one that is
	// listed here takes effect only against the users in its set. See breakCycle.
	only map[*op]map[identity.UserID]bool
}

// of returns the verdict on o.
func (c *outcome) of(o *op) verdict { return c.verdicts[o.index] }

// hits reports whether removal r takes effect against u, a user that it names.
func (c *outcome) hits(r *op, u identity.UserID) bool {
	return c.of(r) == stands && (c.only[r] == nil || c.only[r][u])
}

func (c *outcome) clone() outcome { return outcome{slices.Clone(c.verdicts), maps.Clone(c.only)} }

// A judge decides which operations of a room's log stand. The log is a graph: each operation
// names as its parents the latest operations that its author knew. An operation follows, or
// builds on, all of its ancestors.
//
// An operation is void if its grant, the operation that gave its author the needed role, is
// void, or if a removal of its author overrides it.
//
// A removed user could backdate a removal of somebody else, by naming old parents. The evidence
// that a removal was not backdated is a witness: another user who built on that removal in
// time, which means before learning that its author had been removed.
//
// The indexes of operations differ between replicas, so no decision may depend on them, except
// that parents come before children.
type judge struct {
	*Log
	facts Facts
	owners

	outcome
	// firstPass is the outcome of judging the whole log without regard to witnesses. It is kept
	// only if removals form a cycle. The log is then judged a second time, and firstPass shows
	// which users were removed and so cannot be witnesses.
	firstPass *outcome
	hasCycle  bool         // some removals depend on each other
	kept      map[*op]bool // removals that stand only because they were witnessed in time

	// By op.index.
	vouched []bool // not voided by a revocation, or by its author exceeding the quota
	byOwner []bool // made by the owner or an admin
}

// Judge computes the room from the log's operations. It returns nil while the first operation
// is missing.
func (l *Log) Judge(f Facts) *Room {
	n := len(l.ops)
	if n == 0 {
		return nil
	}
	j := &judge{Log: l, facts: f, vouched: make([]bool, n), byOwner: make([]bool, n)}
	j.outcome = outcome{make([]verdict, n), map[*op]map[identity.UserID]bool{}}
	j.vouch()
	j.judgeOwners()
	rest := slices.DeleteFunc(slices.Clone(l.ops), func(o *op) bool { return j.of(o) != undecided })
	start := j.clone()
	j.decideInOrder(rest, 0)
	if j.hasCycle {
		j.firstPass, j.outcome = new(j.outcome), start
		j.decideInOrder(rest, 0)
	}
	j.keepWitnessed(rest)
	for _, o := range rest {
		if !o.removes() {
			j.settle(o)
		}
	}
	return j.room()
}

// vouch voids the operations of revoked keys, and of users who have exceeded their quota of
// operations. It exempts an operation on which a valid operation builds: the later operation's
// author accepted it, so it counts as made in time. An operation in Facts.Timely is exempt from
// the revocation.
func (j *judge) vouch() {
	j.vouched[0] = true
	for i, o := range slices.Backward(j.ops) {
		if !j.vouched[i] && (!j.facts.Timely[o.hash] && j.facts.Revoked[o.device] || j.floods(o.author)) {
			j.verdicts[i] = void
			continue
		}
		j.vouched[i] = true
		for _, p := range o.parents {
			j.vouched[p.index] = true
		}
	}
}

// fragile returns the operations that stand only because they, or their descendants, are in
// Facts.Timely.
func (j *judge) fragile() (out []Hash) {
	followed := make([]bool, len(j.ops))
	for i, o := range slices.Backward(j.ops[1:]) {
		if followed[i+1] || !(j.floods(o.author) || j.facts.Revoked[o.device]) {
			for _, p := range o.parents {
				followed[p.index] = true
			}
		} else if j.of(o) == stands {
			out = append(out, o.hash)
		}
	}
	return out
}

// threats yields the removals that void o if they stand. A threat takes from o's author the
// role that o needs. A removal is no threat if it is an ancestor of o's grant, because the role
// was then given again, or if it is a descendant of o, because o then came first.
func (j *judge) threats(o *op) iter.Seq[*op] {
	return func(yield func(*op) bool) {
		for _, r := range j.removals[o.author] {
			if r != o && r.takes(o.need) && !o.grant.follows(r) && !r.follows(o) && !yield(r) {
				return
			}
		}
	}
}

// overridden reports whether the verdicts so far make an operation void.
func (j *judge) overridden(o *op) bool {
	for r := range j.threats(o) {
		if j.hits(r, o.author) {
			return true
		}
	}
	return j.of(o.grant) == void
}

// settle decides an operation once its grant, and all removals that could void it, are decided.
func (j *judge) settle(o *op) { j.verdicts[o.index] = standsIf(!j.overridden(o)) }

// barred reports whether an operation is void regardless of concurrent operations: its grant is
// void, or its author already knew of a standing removal that voids it.
func (j *judge) barred(o *op) bool {
	for r := range j.threats(o) {
		if o.follows(r) && j.hits(r, o.author) {
			return true
		}
	}
	return j.of(o.grant) == void
}

// keepWitnessed lets a removal stand although its author was being removed at the same time.
// The author must not have known that, and another member must have witnessed the removal in
// time.
//
// Such removals are kept because excluding somebody by mistake is easier to correct than
// admitting somebody. Without the need for a witness, a removed user could keep removing
// members with backdated operations.
func (j *judge) keepWitnessed(ops []*op) {
	w := j.witnesses(func(c *op) bool { return j.of(c) == stands })
	j.kept = map[*op]bool{}
	for _, o := range ops {
		if o.removes() && (j.of(o) == void || j.only[o] != nil) && !j.barred(o) && w.saw(o) {
			j.kept[o] = true
		}
	}
	for o := range j.kept {
		j.verdicts[o.index] = stands
		delete(j.only, o)
	}
}

// A witnesses value determines whether other users have seen an operation in time.
type witnesses struct {
	*judge
	counts func(*op) bool // reports whether an operation may serve as a witness
	known  map[*op]bool   // cached results of witnesses.saw
}

func (j *judge) witnesses(counts func(*op) bool) witnesses {
	return witnesses{j, counts, map[*op]bool{}}
}

// saw reports whether o has a witness: another user who built on o, or on later operations of
// o's author, in time. The user was too late if they already knew of a removal of o's author,
// unless that removal is an ancestor of o.
func (w witnesses) saw(o *op) bool {
	saw, ok := w.known[o]
	if ok {
		return saw
	}
	saw = slices.ContainsFunc(o.children, func(c *op) bool {
		late := slices.ContainsFunc(w.removals[o.author], func(r *op) bool { return r != o && !o.follows(r) && (c == r || c.follows(r)) })
		if c.author == o.author {
			return !late && w.saw(c)
		}
		return !late && w.counts(c)
	})
	w.known[o] = saw
	return saw
}

// tips returns the latest of the standing operations for which the function "match" is true:
// those that no other such operation follows.
func (j *judge) tips(match func(*op) bool) (tips []*op) {
	followed := make([]bool, len(j.ops))
	for i, o := range slices.Backward(j.ops) {
		if !followed[i] {
			if j.of(o) != stands || !match(o) {
				continue
			}
			tips = append(tips, o)
		}
		for _, p := range o.parents {
			followed[p.index] = true
		}
	}
	return tips
}
