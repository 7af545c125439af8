package room

import (
	"slices"

	"outrider/mesh/identity"
)

// This file decides conflicting changes to a room, as when two moderators remove each other.
//
// A room's log is a graph of signed changes, called operations. Each operation names as its
// parents the latest operations that its author knew. The judge gives each operation a verdict:
// it stands (takes effect) or is void. An operation stands if both of these hold:
//   - Its grant stands. The grant is the operation that gave the author the needed role.
//   - None of its threats stands. A threat is a removal of the author that would void the
//     operation.
//
// Example: Anna and Max are moderators, and Wim is a member. In operation A, Anna removes Max.
// In operation M, which does not descend from A, Max removes both Anna and Wim. A is a threat
// to M and M is a threat to A, so neither can be decided first. They form a cycle (a "knot" in
// ROOMS.md). Max may have acted in good faith. Or he may have seen A, and backdated M by naming
// older parents. There are two outcomes:
//   - Wim made an operation that descends from A, before he learned of M. Wim is then a witness
//     for A. A stands and M is void, so only Max is out.
//   - Neither A nor M has a witness. Both stand, but only against the authors of the cycle's
//     operations. Anna and Max are out, and Wim stays. So by backdating, Max can remove nobody
//     but his opponent.
//
// A user whom somebody outside the dispute has removed must not count as a witness. But who is
// removed is known only once the log has been judged. A log with a cycle is therefore judged in
// two passes. The first pass ignores witnesses, and serves only to find out who is removed. The
// second pass starts afresh, counts witnesses, and gives the verdicts that are used.

// maxRounds bounds the work on one cycle. A round decides some of the cycle's operations, and
// then searches the rest for smaller cycles. After maxRounds rounds, breakCycle decides all
// that remain. Rounds are counted separately in each of the two passes.
const maxRounds = 4

// decideInOrder decides the undecided operations among ops, each after its grant and its
// threats. It finds cycles with Tarjan's algorithm for strongly connected components. The last
// argument counts the rounds already spent on these operations.
func (j *judge) decideInOrder(ops []*op, round int) {
	reached := map[*op]int{} // position on the stack
	var stack []*op
	var visit func(o *op) int
	visit = func(o *op) (lowest int) {
		if position, ok := reached[o]; ok {
			return position
		}
		position := len(stack)
		reached[o] = position
		stack = append(stack, o)
		lowest = position
		if j.of(o.grant) == undecided {
			lowest = min(lowest, visit(o.grant))
		}
		for r := range j.threats(o) {
			if j.of(r) == undecided {
				lowest = min(lowest, visit(r))
			}
		}
		if lowest == position {
			j.decideComponent(slices.Clone(stack[position:]), round)
			stack = stack[:position]
		}
		return lowest
	}
	for _, o := range ops {
		if j.of(o) == undecided {
			visit(o)
		}
	}
}

// decideComponent decides a strongly connected component: a single operation, or a cycle. All
// operations outside the component on which it depends are already decided.
//
// For a cycle it takes the first of these steps that applies. After either of the first two,
// the undecided rest goes into the next round.
//   - Void the operations that earlier verdicts already override.
//   - Decide the removals that have a witness.
//   - Decide the whole cycle with breakCycle.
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
	// The exception is a barred removal: its grant is void, or its author knew that they had
	// lost the role themselves.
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

// witnessed splits the removals of a cycle into those with a witness and those without. The
// parties to the dispute, who are the authors of these removals, cannot be witnesses. In the
// first pass, which ignores witnesses, it returns all removals as unwitnessed.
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

// removedBeside reports whether o cannot serve as a witness because its author was removed,
// according to the first pass. It considers only removals that were made by the owner, or by a
// user who is not a party to the dispute.
//
// If removals made by the parties counted, each party could disqualify the other's witnesses.
// In the example, Wim can be a witness for A although M names him.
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

// breakCycle decides a cycle that witnesses have not resolved. All of its removals stand,
// except barred ones: those whose grant is void, or whose author knew that they had lost the
// role themselves. The cycle's other operations are then decided as usual.
//
// One removal can name several users. A removal without a witness, as listed in the last
// argument, removes only those named users who are authors of the cycle's operations. In the
// example, M takes effect against Anna but not against Wim.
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
