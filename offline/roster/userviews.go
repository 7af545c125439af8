package roster

import (
	"slices"
	"sync"

	"outrider/mesh/identity"
)

// A userView is what the roster says of one user.
type userView struct {
	user      User
	known     bool
	devices   []Device // without Node, which can change while the user's objects do not
	conflicts []identity.Certificate
}

// userViews caches the view of each user, because a message to a room looks up every member several
// times, and each lookup checks whole chains. Its lock is taken after the register's.
type userViews struct {
	mu       sync.Mutex
	revision uint64 // of the changeLog
	byID     map[identity.UserID]*userView
}

// view returns a value that must not be changed. The caller holds the lock.
func (r *register) view(id identity.UserID) *userView {
	if len(r.state.users[id]) == 0 {
		return &userView{}
	}
	c := &r.views
	c.mu.Lock()
	defer c.mu.Unlock()
	changed, revision, all := r.state.changes.since(c.revision, r.clock)
	c.revision = revision
	if all {
		c.byID = map[identity.UserID]*userView{}
	}
	for _, u := range changed {
		delete(c.byID, u)
	}
	if c.byID[id] == nil {
		c.byID[id] = r.readView(id)
	}
	return c.byID[id]
}

// readView is view without the cache.
func (r *register) readView(id identity.UserID) *userView {
	p := &userView{}
	p.user, p.known = r.user(id)
	certs := r.current(id)
	for device := range r.state.ofUser[id] {
		d, ok := r.device(device)
		if ok && d.User == id && slices.ContainsFunc(certs, func(o *object) bool { return o.cert.Key.ID() == d.Chain.Leaf().Issuer }) {
			p.devices = append(p.devices, d)
		}
	}
	slices.SortFunc(p.devices, func(a, b Device) int { return a.ID.Compare(b.ID) })
	if len(certs) > 1 {
		for _, o := range certs {
			p.conflicts = append(p.conflicts, o.cert)
		}
	}
	return p
}
