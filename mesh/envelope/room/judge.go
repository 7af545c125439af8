package room

import (
	"iter"
	"maps"
	"slices"

	"outrider/mesh/identity"
)

// Facts are what the network says. They override what a room says.
type Facts struct {
	Ended   map[identity.UserID]bool   // users who are in the network no more
	Revoked map[identity.DeviceID]bool // keys, those of admins too
	// Timely are operations of revoked keys that this device had before it learnt of the
	// revocation. They count here at once, and elsewhere when a member follows them: see Room.Fragile.
	Timely map[Hash]bool
}

type verdict uint8

const (
	open verdict = iota
	stands
	void
)

func standsIf(ok bool) verdict {
	if ok {
		return stands
	}
	return void
}

// An outcome says which operations stand.
type outcome struct {
	verdicts []verdict // by index
	// only has the removals that stand against some of those they name: see cut.
	only map[*op]map[identity.UserID]bool
}

func (c *outcome) of(o *op) verdict { return c.verdicts[o.index] }

// hits reports whether a removal stands against a user whom it is about.
func (c *outcome) hits(r *op, u identity.UserID) bool {
	return c.of(r) == stands && (c.only[r] == nil || c.only[r][u])
}

func (c *outcome) clone() outcome { return outcome{slices.Clone(c.verdicts), maps.Clone(c.only)} }

// A judge decides which operations stand. Nothing that it decides may depend on their
// indexes, but that parents come first.
type judge struct {
	*Log
	facts Facts
	owners

	outcome
	// blind is the outcome without witnesses. It is made if there is a knot, and says who
	// may be one.
	blind   *outcome
	knotted bool
	kept    map[*op]bool // removals that stand only because they were seen in time

	// By index.
	vouched []bool
	byOwner []bool
}

// Judge returns the room that the operations add up to, nil while its first one is missing.
func (l *Log) Judge(f Facts) *Room {
	n := len(l.ops)
	if n == 0 {
		return nil
	}
	j := &judge{Log: l, facts: f, vouched: make([]bool, n), byOwner: make([]bool, n)}
	j.outcome = outcome{make([]verdict, n), map[*op]map[identity.UserID]bool{}}
	j.vouch()
	j.judgeOwners()
	rest := slices.DeleteFunc(slices.Clone(l.ops), func(o *op) bool { return j.of(o) != open })
	start := j.clone()
	if j.untangle(rest, 0); j.knotted {
		j.blind, j.outcome = new(j.outcome), start
		j.untangle(rest, 0)
	}
	j.keepWitnessed(rest)
	for _, o := range rest {
		if !o.removes() {
			j.settle(o)
		}
	}
	return j.room()
}

// vouch voids what a revoked key or a flooding user did, unless somebody else has
// built on it or it is timely: that was before.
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

// fragile returns the operations that stand only because they, or later ones, are timely.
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

// threats are the removals that void an operation if they stand: those of its author
// that came neither before its grant nor after itself.
func (j *judge) threats(o *op) iter.Seq[*op] {
	return func(yield func(*op) bool) {
		for _, r := range j.removals[o.author] {
			if r != o && r.takes(o.need) && !o.grant.follows(r) && !r.follows(o) && !yield(r) {
				return
			}
		}
	}
}

// fallen reports whether an operation is void by what has been decided.
func (j *judge) fallen(o *op) bool {
	for r := range j.threats(o) {
		if j.hits(r, o.author) {
			return true
		}
	}
	return j.of(o.grant) == void
}

// settle decides an operation whose grant and threats are decided.
func (j *judge) settle(o *op) { j.verdicts[o.index] = standsIf(!j.fallen(o)) }

// barred reports whether an operation is void whatever happened beside it: its grant
// is, or its author knew of a threat that stands.
func (j *judge) barred(o *op) bool {
	for r := range j.threats(o) {
		if o.follows(r) && j.hits(r, o.author) {
			return true
		}
	}
	return j.of(o.grant) == void
}

// keepWitnessed lets the removals stand that somebody made before hearing of their
// own, if another member saw them in time. Keeping somebody out by mistake is cheaper
// to mend than letting them in. But without the witness, whoever was removed could
// put members out for ever, by naming old parents.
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

// witnesses tell whether others have seen an operation in time.
type witnesses struct {
	*judge
	counts func(*op) bool
	known  map[*op]bool
}

func (j *judge) witnesses(counts func(*op) bool) witnesses {
	return witnesses{j, counts, map[*op]bool{}}
}

// saw reports whether another user has built on an operation, or on its author's next
// ones, who had not heard of any removal of its author that the author had not.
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

// tips returns the standing operations of a sort that no other such follows.
func (j *judge) tips(sort func(*op) bool) (tips []*op) {
	followed := make([]bool, len(j.ops))
	for i, o := range slices.Backward(j.ops) {
		if !followed[i] {
			if j.of(o) != stands || !sort(o) {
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
