package room

import (
	"slices"

	"outrider/mesh/identity"
)

// This file resolves cycles: sets of operations (signed changes to a room) whose verdicts
// depend on each other, as when two moderators concurrently remove each other. A verdict says
// whether an operation stands (takes effect) or is void. It depends on the operation's grant,
// which gave its author the needed role, and on its threats, the removals of its author that
// would void it.
//
// Each operation names as its parents the latest operations that its author knew. An author can
// therefore backdate an operation by naming older parents. The evidence against that is a
// witness: a third user whose own operation descends from one removal, and was made before that
// user learned of the opposing removal.

// maxRounds limits the attempts to shrink a cycle before breakCycle decides it. It bounds the work.
const maxRounds = 4

// decideInOrder decides the undecided operations among ops, each after those on which it
// depends. It finds cycles with Tarjan's algorithm for strongly connected components.
func (j *judge) decideInOrder(ops []*op, round int) {
	reached := map[*op]int{} // position on the stack
	var stack []*op
	var visit func(o *op) int
	visit = func(o *op) (lowest int) {
		if at, ok := reached[o]; ok {
			return at
		}
		at := len(stack)
		reached[o] = at
		stack = append(stack, o)
		lowest = at
		if j.of(o.grant) == undecided {
			lowest = min(lowest, visit(o.grant))
		}
		for r := range j.threats(o) {
			if j.of(r) == undecided {
				lowest = min(lowest, visit(r))
			}
		}
		if lowest == at {
			j.decideComponent(slices.Clone(stack[at:]), round)
			stack = stack[:at]
		}
		return lowest
	}
	for _, o := range ops {
		if j.of(o) == undecided {
			visit(o)
		}
	}
}

// decideComponent decides a strongly connected component. Its dependencies outside the
// component are already decided.
func (j *judge) decideComponent(cycle []*op, round int) {
	if len(cycle) == 1 {
		j.settle(cycle[0])
		return
	}
	slices.SortFunc(cycle, older)
	if j.voidOverridden(cycle) && round < maxRounds {
		j.decideInOrder(cycle, round+1)
		return
	}
	j.hasCycle = true
	cycle = slices.DeleteFunc(cycle, func(o *op) bool { return j.of(o) != undecided })
	seen, unseen := j.witnessed(cycle)
	if len(seen) == 0 || round == maxRounds {
		j.breakCycle(cycle, unseen)
		return
	}
	// Witnessed removals win, so that a removed user cannot retaliate with a backdated removal.
	for _, o := range seen {
		j.verdicts[o.index] = standsIf(!j.barred(o))
	}
	j.decideInOrder(cycle, round+1)
}

// voidOverridden voids each operation of a cycle that is already overridden by a verdict: its
// grant is void, or one of its threats stands. It reports whether it voided any.
func (j *judge) voidOverridden(cycle []*op) (some bool) {
	for _, o := range cycle {
		if j.overridden(o) {
			j.verdicts[o.index], some = void, true
		}
	}
	return some
}

// witnessed splits the removals of a cycle into those with a witness and those without.
// Witnesses count only in the judge's second pass, because the first pass determines who may be
// one.
func (j *judge) witnessed(cycle []*op) (seen, unseen []*op) {
	removals := slices.DeleteFunc(slices.Clone(cycle), func(o *op) bool { return !o.removes() })
	if j.firstPass == nil {
		return nil, removals
	}
	parties := authors(removals)
	w := j.witnesses(func(c *op) bool { return j.vouched[c.index] && !parties[c.author] && !j.removedBeside(c, parties) })
	for _, o := range removals {
		if w.saw(o) {
			seen = append(seen, o)
		} else {
			unseen = append(unseen, o)
		}
	}
	return seen, unseen
}

// removedBeside reports whether somebody outside the dispute has removed the author of o, so
// that o cannot serve as a witness. The parties are the users in the dispute. Their removals
// are ignored, because otherwise each party would remove the other's witnesses. A removal that
// the owner made counts even if the owner is a party.
func (j *judge) removedBeside(o *op, parties map[identity.UserID]bool) bool {
	if j.byOwner[o.index] {
		return false // no removal voids an operation that the owner made
	}
	for r := range j.threats(o) {
		if (j.byOwner[r.index] || !parties[r.author]) && j.firstPass.hits(r, o.author) {
			return true
		}
	}
	return false
}

// breakCycle decides a cycle whose order cannot be determined. Each of its removals stands,
// unless the removal is void regardless of the cycle. The removals in the parameter "unseen"
// have no witness, and take effect only against the authors of the cycle's operations.
func (j *judge) breakCycle(cycle, unseen []*op) {
	inside := authors(cycle)
	for _, o := range unseen {
		j.only[o] = inside
	}
	for _, o := range cycle {
		if o.removes() {
			j.verdicts[o.index] = standsIf(!j.barred(o))
		}
	}
	for _, o := range cycle {
		if !o.removes() {
			j.settle(o)
		}
	}
}

func authors(ops []*op) map[identity.UserID]bool {
	set := map[identity.UserID]bool{}
	for _, o := range ops {
		set[o.author] = true
	}
	return set
}
