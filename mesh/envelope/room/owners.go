package room

import "slices"

// owners is the judge's record of who owns a room. The judge decides which operations (signed
// changes) of the room's log stand, that is, take effect. A grant is the operation that gave a
// user a role. Ownership depends on no removal, so it is decided first.
type owners struct {
	appointments []*op         // valid operations in which an admin names an owner
	transfers    map[*op][]*op // valid transfers of ownership, by the grant that made their author the owner
}

// judgeOwners decides the first operation, the admins' operations, all transfers of ownership,
// and all operations that an owner made as owner.
func (j *judge) judgeOwners() {
	j.transfers = map[*op][]*op{}
	for i, o := range j.ops {
		if o.grant == nil && j.of(o) == undecided {
			j.verdicts[i], j.byOwner[i] = stands, true
			if o.admin {
				j.appointments = append(j.appointments, o)
			}
		}
	}
	for i, o := range j.ops {
		if o.handsOver() && j.of(o) == undecided {
			j.verdicts[i] = standsIf(j.asOwner(o))
			if j.of(o) == stands {
				j.transfers[o.grant] = append(j.transfers[o.grant], o)
			}
		}
	}
	for i, o := range j.ops {
		if j.of(o) == undecided && j.asOwner(o) {
			j.verdicts[i], j.byOwner[i] = stands, true
		}
	}
}

// asOwner reports whether an operation's author owned the room when making it. If an owner
// transfers the room to two users concurrently, both transfers are valid: nothing shows which
// of them falsely claims to be the earlier, and an arbitrary choice could lock out the true
// owner.
func (j *judge) asOwner(o *op) bool {
	g := o.grant
	return g.gives(o.author) == Owner && j.of(g) == stands &&
		!slices.ContainsFunc(j.appointments, func(a *op) bool { return a.follows(g.origin) && !a.follows(o) }) &&
		!slices.ContainsFunc(j.transfers[g], func(h *op) bool { return o.follows(h) || !o.handsOver() && !h.follows(o) })
}

// stillOwns reports whether a valid grant of ownership has not been ended by a transfer or an
// appointment.
func (j *judge) stillOwns(g *op) bool {
	return len(j.transfers[g]) == 0 && !slices.ContainsFunc(j.appointments, func(a *op) bool { return a.follows(g.origin) })
}
