package roster

import (
	"maps"
	"slices"

	"outrider/mesh/identity"
	"outrider/offline/typed"
)

// A lookup holds secondary indexes of the state, so that a question about one person does not
// read everybody. They give candidates, whose validity the caller checks.
type lookup struct {
	profilesByName multimap[string, *object]         // by typed.NameKey
	nodesByTicket  multimap[identity.KeyID, *object] // provisional node certificates, by their issuer
	byKind         multimap[Kind, *object]           // only policies and sign-outs
	tickets        multimap[identity.UserID, identity.KeyID]
}

// A multimap maps a key to a set of values. The zero value is empty.
type multimap[K, V comparable] map[K][]V

// set adds or removes one value.
func (m *multimap[K, V]) set(key K, value V, present bool) {
	if *m == nil {
		*m = multimap[K, V]{}
	}
	values := slices.DeleteFunc((*m)[key], func(v V) bool { return v == value })
	if present {
		values = append(values, value)
	}
	(*m)[key] = values
	if len(values) == 0 {
		delete(*m, key)
	}
}

func (l *lookup) setObject(o *object, present bool) {
	switch {
	case o.Kind == KindProfile:
		l.profilesByName.set(typed.NameKey(o.profile.name), o, present)
	case o.Kind == KindNode && o.chain.Provisional():
		l.nodesByTicket.set(o.cert.Issuer, o, present)
	case o.Kind == KindConfig, o.Kind == KindSignOut:
		l.byKind.set(o.Kind, o, present)
	}
}

func (l *lookup) setIssuer(c identity.Certificate, present bool) {
	if c.Class == identity.ClassDelegate {
		l.tickets.set(identity.UserID(c.Subject), c.Key.ID(), present)
	}
}

// mayBeNamed returns the sorted IDs of the users and invited people who may have the given name.
func (s *state) mayBeNamed(name string) (ids []identity.UserID) {
	key := typed.NameKey(name)
	for _, p := range s.lookup.profilesByName[key] {
		ids = append(ids, p.holder)
	}
	if key == "" { // the name of everybody whose profile has not arrived
		ids = slices.AppendSeq(ids, maps.Keys(s.users))
		ids = slices.AppendSeq(ids, maps.Keys(s.lookup.tickets))
	}
	slices.SortFunc(ids, identity.UserID.Compare)
	return slices.Compact(ids)
}

// usersNamed returns those of Users who have the given name. The caller holds the lock.
func (r *register) usersNamed(name string) (out []User) {
	for _, id := range r.state.mayBeNamed(name) {
		if u, ok := r.user(id); ok && typed.SameName(u.Name, name) {
			out = append(out, u)
		}
	}
	slices.SortFunc(out, compareUsers)
	return out
}
