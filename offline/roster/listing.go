package roster

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"outrider/mesh/identity"
)

// A listing caches the result of Users. Its lock is taken after the register's.
type listing struct {
	mu       sync.Mutex
	revision uint64 // of the changeLog
	users    []User // sorted by compareUsers
}

func compareUsers(a, b User) int {
	return cmp.Or(strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)), a.ID.Compare(b.ID))
}

// Users returns everybody whom an admin has admitted and nobody has revoked, by
// name and then by id.
func (r *register) Users() []User {
	r.mu.RLock()
	defer r.mu.RUnlock()
	l := &r.listing
	l.mu.Lock()
	defer l.mu.Unlock()
	changed, revision, all := r.state.changes.since(l.revision, r.clock)
	l.revision = revision
	if all {
		l.users = r.allUsers()
	}
	for _, id := range changed {
		l.remove(id)
		if u, ok := r.user(id); ok {
			at, _ := slices.BinarySearchFunc(l.users, u, compareUsers)
			l.users = slices.Insert(l.users, at, u)
		}
	}
	return slices.Clone(l.users)
}

func (l *listing) remove(id identity.UserID) {
	for i := range l.users {
		if l.users[i].ID == id {
			l.users = slices.Delete(l.users, i, i+1)
			return
		}
	}
}

// allUsers is Users without the cache. The caller holds the lock.
func (r *register) allUsers() (out []User) {
	for id := range r.state.users {
		if u, ok := r.user(id); ok {
			out = append(out, u)
		}
	}
	slices.SortFunc(out, compareUsers)
	return out
}
