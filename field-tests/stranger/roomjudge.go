package stranger

import (
	"maps"
	"slices"
)

// This file decides which of a room's concurrent membership operations are valid ("stand") and
// which are void. It implements the numbered rules of ROOMS.md, "Which operations stand",
// except rule 6, which is in roomknots.go. An operation's grant is the earlier operation that
// gave its issuer the necessary role.

// Facts are the network-wide revocations that affect a room.
type Facts struct {
	Revoked map[ID]bool // revoked devices and admin keys
	Ended   map[ID]bool // users who have been removed from the network
}

type verdict int

const (
	undecided verdict = iota
	stands
	void
)

// A judgement holds the verdict on every operation of a log, and the intermediate results.
type judgement struct {
	ops      []*operation // by depth, then by hash
	verdicts map[*operation]verdict
	passed   map[*operation]bool                           // not void under rule 1
	asOwner  map[*operation]bool                           // stands by rule 3
	threats  map[*operation][]*operation                   // removals that would take away the issuer's role
	narrowed map[*operation]map[ID]bool                    // rule 6c: the only users whom a removal hits
	witness  func(o *operation, removers map[ID]bool) bool // for rule 6b: whether o may confirm a removal
	met      map[string]int                                // how often each rule applied
}

// judge applies the rules in order. If witness is nil, rules 6b and 7 are skipped.
func judge(ops []*operation, f Facts, witness func(*operation, map[ID]bool) bool) *judgement {
	j := &judgement{
		ops: ops, witness: witness, verdicts: map[*operation]verdict{}, passed: map[*operation]bool{}, asOwner: map[*operation]bool{},
		threats: map[*operation][]*operation{}, narrowed: map[*operation]map[ID]bool{}, met: map[string]int{},
	}
	j.applyRevocations(f)
	j.adminsAndOwners()
	j.findThreats()
	j.decide(ops, 0)
	if witness != nil {
		j.confirmSeen()
	}
	return j
}

// Judge returns the room's state after all valid operations, or nil if its create operation is
// missing.
func (l *RoomLog) Judge(f Facts) *Room {
	ops := slices.SortedFunc(maps.Values(l.taken), byDepthAndHash)
	if len(ops) == 0 {
		return nil
	}
	return judge(ops, f, judge(ops, f, nil).mayWitness).room(f, l.group)
}

// applyRevocations is rule 1: an operation by a revoked key is void, unless it is the create or
// an operation by an unrevoked key follows it.
func (j *judgement) applyRevocations(f Facts) {
	sound := func(o *operation) bool { return !f.Revoked[ID(o.Issuer)] }
	for _, o := range j.ops {
		j.passed[o] = o.Kind == kindCreate || sound(o) || slices.ContainsFunc(j.ops, func(p *operation) bool { return sound(p) && p.follows(o) })
		if !j.passed[o] {
			j.verdicts[o] = void
			j.met["1"]++
		}
	}
}

// adminsAndOwners applies rules 2 and 3, which decide the operations of admins and owners.
func (j *judgement) adminsAndOwners() {
	for _, o := range j.ops {
		switch {
		case !j.passed[o]:
		case o.grant == nil:
			j.verdicts[o], j.asOwner[o] = stands, !o.by.Admin // a create is the owner's
		case o.grant.gives(o.by.User) != roleOwner:
		case j.verdicts[o.grant] != stands:
			j.verdicts[o] = void
		case !slices.ContainsFunc(j.ops, func(end *operation) bool { return j.tooLate(o, end) }):
			j.verdicts[o], j.asOwner[o] = stands, true
		case o.handsOver():
			j.verdicts[o] = void
			j.met["3"]++
		}
	}
}

// tooLate reports whether end, which ends an ownership, prevents o from counting as the owner's.
func (j *judgement) tooLate(o, end *operation) bool {
	if end == o || !j.passed[end] || !end.endsOwnership(o.grant) || end.follows(o) {
		return false
	}
	if end.by.Admin {
		return true
	}
	overruled := slices.ContainsFunc(j.ops, func(a *operation) bool { return a.by.Admin && j.tooLate(end, a) })
	return !overruled && (!o.handsOver() || o.follows(end))
}

// endsOwnership reports whether o, if valid, ends the ownership that grant gave.
func (o *operation) endsOwnership(grant *operation) bool {
	if !o.by.Admin {
		return o.handsOver() && o.grant == grant
	}
	for grant.grant != nil {
		grant = grant.grant
	}
	return o.follows(grant)
}

// findThreats is the first half of rule 4. For each operation it finds the removals of its
// issuer that neither precede its grant nor follow the operation.
func (j *judgement) findThreats() {
	for _, o := range j.ops {
		for _, r := range j.ops {
			if o.grant != nil && r != o && r.takes(o.by.User, o.needs) && !o.grant.follows(r) && !r.follows(o) {
				j.threats[o] = append(j.threats[o], r)
			}
		}
	}
}

// hits reports whether the removal r is valid and takes effect on u, a user whom it names.
func (j *judgement) hits(r *operation, u ID) bool {
	only, narrow := j.narrowed[r]
	return j.verdicts[r] == stands && (!narrow || only[u])
}

// invalidated reports whether the verdicts so far make o void under rule 4: its grant is void,
// or a threat to it takes effect.
func (j *judgement) invalidated(o *operation) bool {
	return j.verdicts[o.grant] == void || slices.ContainsFunc(j.threats[o], func(r *operation) bool { return j.hits(r, o.by.User) })
}

// settle is the second half of rule 4: o stands unless it is invalidated.
func (j *judgement) settle(o *operation) {
	j.verdicts[o] = stands
	if j.invalidated(o) {
		j.verdicts[o] = void
	}
}

// seen reports whether another user issued an operation, accepted by counts, that builds on the
// removal r (rule 5).
func (j *judgement) seen(r *operation, counts func(*operation) bool) bool {
	run := map[*operation]bool{r: true} // r and its issuer's next operations
	for _, o := range j.ops {
		if !slices.ContainsFunc(o.parents, func(p *operation) bool { return run[p] }) {
			continue
		}
		if o.by.User == r.by.User {
			run[o] = true
		} else if counts(o) && !j.knowsMore(o, r) {
			return true
		}
	}
	return false
}

// knowsMore reports whether o is or follows a removal of r's issuer that r does not follow.
func (j *judgement) knowsMore(o, r *operation) bool {
	return slices.ContainsFunc(j.ops, func(x *operation) bool {
		return x.takes(r.by.User, roleModerator) && (x == o || o.follows(x)) && x != r && !r.follows(x)
	})
}

// barred reports whether the removal r cannot stand at all, because its grant is void or it
// follows a valid removal of its own issuer (the end of rule 5).
func (j *judgement) barred(r *operation) bool {
	return j.verdicts[r.grant] == void ||
		slices.ContainsFunc(j.threats[r], func(t *operation) bool { return r.follows(t) && j.hits(t, r.by.User) })
}

// confirmSeen is rule 7: a removal that a valid operation has seen stands in full, unless it is
// barred.
func (j *judgement) confirmSeen() {
	// Select all before changing any, so that one confirmed here does not bar another.
	confirmed := slices.DeleteFunc(slices.Clone(j.ops), func(r *operation) bool {
		return !r.isRemoval() || j.verdicts[r] == stands && j.narrowed[r] == nil || j.barred(r) ||
			!j.seen(r, func(o *operation) bool { return j.verdicts[o] == stands })
	})
	for _, r := range confirmed {
		j.verdicts[r] = stands
		delete(j.narrowed, r)
		j.met["7"]++
	}
	for _, o := range j.ops {
		if j.passed[o] && !o.isRemoval() && !o.handsOver() && !j.asOwner[o] {
			j.settle(o)
		}
	}
}
