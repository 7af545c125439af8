package trust

import (
	"slices"

	"outrider/mesh"
	"outrider/node/reach"
	"outrider/offline/roster"
)

// Revocations enforces the roster's revocations on links.
type Revocations struct {
	Roster *roster.Roster
	Agent  *mesh.Shell
	Reach  *reach.Reach

	heads  string // the digest of revocations that was announced last
	barred uint64 // Roster.Barred when neighbours were checked last
}

// Enforce follows a change of the roster. A revoked neighbour loses its link at once. The others
// get a digest of the known revocations, and the secrets that were withheld for want of one.
// It is not safe for concurrent use.
func (r *Revocations) Enforce() {
	barred := r.Roster.Barred()
	if barred == r.barred {
		return
	}
	r.barred = barred
	r.Reach.Recheck()
	heads := r.Roster.Heads()
	if string(heads) == r.heads {
		return
	}
	r.heads = string(heads)
	r.Agent.SetHeads(heads)
	if slices.ContainsFunc(r.Roster.Admins(), func(a roster.Admin) bool { return a.Removed }) {
		r.Agent.Reconsider() // whom a thief had revoked is back
	}
	r.Reach.Spread()
}
