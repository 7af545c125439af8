package roster

import (
	"time"

	"outrider/mesh/identity"
)

// Names of release 1: see node/COMPATIBILITY.md.

// Ending lists the final certificates of users and nodes that are valid now and
// expire before a time. Guests are left out: they are invited again, not renewed.
//
// Deprecated: use Places.
func (r *Roster) Ending(before time.Time) (out []identity.Certificate) {
	r.register.mu.RLock()
	defer r.register.mu.RUnlock()
	add := func(list []*object) {
		best := r.state.pick(list, func(o *object) bool { return !o.chain.Provisional() && r.usable(o.chain) })
		if best != nil && !best.cert.Guest() && best.cert.NotAfter.Before(before) {
			out = append(out, best.cert)
		}
	}
	for _, list := range r.state.users {
		add(list)
	}
	for _, list := range r.state.nodes {
		add(list)
	}
	sortCertificates(out)
	return out
}
