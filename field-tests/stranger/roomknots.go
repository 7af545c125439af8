package stranger

import "slices"

// This file implements rule 6 of ROOMS.md, which resolves knots. A knot is a set of room
// operations whose validity depends on each other in a cycle, as when two moderators
// concurrently remove each other. An operation depends on its grant, which gave its issuer a
// role, and on the removals that threaten that role.

// decide gives a verdict to each undecided operation in ops, after those on which it depends.
// again counts how often these operations have been reconsidered.
func (j *judgement) decide(ops []*operation, again int) {
	for _, set := range j.components(j.open(ops)) {
		if len(set) == 1 {
			j.settle(set[0])
		} else {
			j.untie(set, again)
		}
	}
}

func (j *judgement) open(ops []*operation) []*operation {
	return slices.DeleteFunc(slices.Clone(ops), func(o *operation) bool { return j.verdicts[o] != undecided })
}

// components returns the strongly connected components of the dependency graph of ops, each
// after those on which it depends (Tarjan's algorithm).
func (j *judgement) components(ops []*operation) (sets [][]*operation) {
	var stack []*operation
	place, done := map[*operation]int{}, map[*operation]bool{}
	var visit func(o *operation) (lowest int)
	visit = func(o *operation) int {
		if done[o] || !slices.Contains(ops, o) {
			return len(ops)
		}
		if at, ok := place[o]; ok {
			return at
		}
		at := len(stack)
		place[o] = at
		stack = append(stack, o)
		lowest := min(at, visit(o.grant))
		for _, r := range j.threats[o] {
			lowest = min(lowest, visit(r))
		}
		if lowest == at {
			for _, p := range stack[at:] {
				done[p] = true
			}
			sets = append(sets, slices.SortedFunc(slices.Values(stack[at:]), byDepthAndHash))
			stack = stack[:at]
		}
		return lowest
	}
	for _, o := range ops {
		visit(o)
	}
	return sets
}

// untie decides a knot. If step a or b decides part of it, the rest is reconsidered, at most
// four times. Otherwise step c decides all of it.
func (j *judgement) untie(knot []*operation, again int) {
	removers := map[ID]bool{}
	for _, o := range knot {
		if o.isRemoval() {
			removers[o.by.User] = true
		}
	}
	witnessed := func(r *operation) bool {
		return j.witness != nil && j.seen(r, func(o *operation) bool { return j.witness(o, removers) })
	}
	dropped := j.voidInvalidated(knot)
	if again < 4 && (dropped || j.upholdWitnessed(knot, witnessed)) {
		j.decide(knot, again+1)
		return
	}
	j.upholdAll(j.open(knot), witnessed)
}

// voidInvalidated is step a: it voids the operations that earlier verdicts already invalidate.
func (j *judgement) voidInvalidated(knot []*operation) (applied bool) {
	for _, o := range knot {
		if j.invalidated(o) {
			j.verdicts[o], applied = void, true
			j.met["6a"]++
		}
	}
	return applied
}

// upholdWitnessed is step b: a removal stands if it is not barred and an independent user has
// built on it.
func (j *judgement) upholdWitnessed(knot []*operation, witnessed func(*operation) bool) (applied bool) {
	for _, r := range knot {
		if r.isRemoval() && !j.barred(r) && witnessed(r) {
			j.verdicts[r], applied = stands, true
			j.met["6b"]++
		}
	}
	return applied
}

// upholdAll is step c: every removal that is not barred stands. One without a witness affects
// only the issuers of the knot's operations.
func (j *judgement) upholdAll(knot []*operation, witnessed func(*operation) bool) {
	issuers := map[ID]bool{}
	for _, o := range knot {
		issuers[o.by.User] = true
	}
	for _, r := range knot {
		switch {
		case !r.isRemoval():
		case j.barred(r):
			j.verdicts[r] = void
		default:
			j.verdicts[r] = stands
			j.met["6c"]++
			if !witnessed(r) {
				j.narrowed[r] = issuers
			}
		}
	}
	for _, o := range j.open(knot) {
		j.settle(o)
	}
}

// mayWitness reports whether o can serve as a witness in step b. Call it on a judgement made
// without that step. removers are the users who issued a removal in the knot.
func (j *judgement) mayWitness(o *operation, removers map[ID]bool) bool {
	if j.asOwner[o] && !o.handsOver() {
		return !removers[o.by.User]
	}
	return j.passed[o] && !removers[o.by.User] && !slices.ContainsFunc(j.threats[o], func(r *operation) bool {
		return j.hits(r, o.by.User) && (!removers[r.by.User] || j.asOwner[r])
	})
}
