package roster

import (
	"bytes"
	"slices"

	"outrider/mesh/identity"
)

// state is what the applied objects say. The roster's lock guards it.
type state struct {
	objects map[[16]byte]*object // of each kind and subject the highest number

	issuers    map[identity.KeyID]identity.Chain // admins and delegates, authenticated
	users      map[identity.UserID][]*object     // at most one final of each issuer that renews, some provisional
	userKeys   map[identity.PublicKey]identity.UserID
	devices    map[identity.DeviceID]*object
	ofUser     map[identity.UserID]map[identity.DeviceID]bool
	nodes      map[identity.NodeID][]*object
	closed     map[[identity.SubjectSize]byte]uint64 // node tickets by subject: generation of the final certificate + 1
	prekeys    map[identity.DeviceID]*object
	lastResort map[identity.DeviceID]*object
	profiles   map[identity.UserID][]*object
	statements map[identity.UserID][]*object
	keys       map[identity.KeyID][]identity.PublicKey // of users, devices and nodes

	revokers map[identity.PublicKey]*revoker
	revoked  map[identity.KeyID]bool // named by any of them: see keyRevoked
	barred   uint64                  // changes that may have put a node out

	dismissed map[identity.PublicKey]dismissal // removed admins
	kept      map[mark]bool                    // what they signed and stays good

	inherited inheritance

	lookup  lookup
	changes *changeLog
}

func newState() state {
	return state{
		objects: map[[16]byte]*object{}, issuers: map[identity.KeyID]identity.Chain{},
		users: map[identity.UserID][]*object{}, userKeys: map[identity.PublicKey]identity.UserID{},
		devices: map[identity.DeviceID]*object{}, keys: map[identity.KeyID][]identity.PublicKey{},
		ofUser: map[identity.UserID]map[identity.DeviceID]bool{}, nodes: map[identity.NodeID][]*object{},
		closed:  map[[identity.SubjectSize]byte]uint64{},
		prekeys: map[identity.DeviceID]*object{}, lastResort: map[identity.DeviceID]*object{},
		profiles: map[identity.UserID][]*object{}, statements: map[identity.UserID][]*object{},
		revokers: map[identity.PublicKey]*revoker{}, revoked: map[identity.KeyID]bool{},
		dismissed: map[identity.PublicKey]dismissal{}, kept: map[mark]bool{},
		changes: new(changeLog),
	}
}

// learn keeps the admin and the delegate of an authenticated chain, so that
// what they issued can be judged.
func (s *state) learn(c identity.Chain) (news bool) {
	for i, cert := range c {
		if cert.Class != identity.ClassAdmin && cert.Class != identity.ClassDelegate {
			continue
		}
		id := cert.Key.ID()
		old, ok := s.issuers[id]
		if ok && !newer(cert, old.Leaf()) {
			continue
		}
		s.lookup.setIssuer(old.Leaf(), false)
		s.lookup.setIssuer(cert, true)
		if ok || cert.Class == identity.ClassAdmin {
			s.changes.addEverybody()
		}
		s.issuers[id] = slices.Clone(c[i:])
		if cert.Class == identity.ClassAdmin {
			s.succeed(cert)
		}
		news = true
	}
	return news
}

// succeed puts an admin's newest certificate into the chains of what that admin
// has issued: it vouches for all of it.
func (s *state) succeed(admin identity.Certificate) {
	renew := func(c identity.Chain) identity.Chain {
		if last := len(c) - 1; last > 0 && c[last].Key == admin.Key && newer(admin, c[last]) {
			c = slices.Clone(c)
			c[last] = admin
		}
		return c
	}
	for _, o := range s.objects {
		o.chain = renew(o.chain)
	}
	for id, c := range s.issuers {
		s.issuers[id] = renew(c)
	}
}

// newer orders two certificates of one key.
func newer(a, b identity.Certificate) bool {
	na, nb := certNumber(a, identity.Certificate{}), certNumber(b, identity.Certificate{})
	if na != nb {
		return na > nb
	}
	return bytes.Compare(a.Raw(), b.Raw()) > 0
}

// wins reports whether o replaces old. Two objects of one number are an
// equivocation: everybody must still pick the same one.
func (o *object) wins(old *object) bool {
	if o.number != old.number {
		return o.number > old.number
	}
	return bytes.Compare(o.sum[:], old.sum[:]) > 0
}

// put enters an authenticated object and reports whether anything changed.
func (s *state) put(o *object) bool {
	news := s.learn(o.chain)
	if o.Kind == KindRevocation {
		s.changes.addEverybody()
		return s.putRevocation(o) || news
	}
	key := o.key()
	old := s.objects[key]
	if old != nil && old.sum == o.sum {
		old.plain, old.generation = o.plain, max(old.generation, o.generation)
		return news
	}
	if old != nil && !o.wins(old) || !s.roomFor(o) {
		return news
	}
	s.objects[key] = o
	s.drop(old)
	s.index(o)
	return true
}

// index enters o where the views look for it.
func (s *state) index(o *object) {
	s.lookup.setObject(o, true)
	s.changes.addObject(o)
	switch o.Kind {
	case KindUser:
		uid := o.cert.UserID()
		s.users[uid] = append(s.users[uid], o)
		s.userKeys[o.cert.Key] = uid
		s.know(o.cert.Key)
		if s.inherits(o) {
			s.inherited.keys[grantOf(o.cert)] = true
		}
		s.closeUser(uid)
	case KindDevice:
		id, uid := o.cert.DeviceID(), o.cert.UserID()
		if old := s.devices[id]; old != nil {
			s.changes.addObject(old) // it may have been another user's
		}
		s.devices[id] = o
		s.know(o.cert.Key)
		if s.ofUser[uid] == nil {
			s.ofUser[uid] = map[identity.DeviceID]bool{}
		}
		s.ofUser[uid][id] = true
	case KindNode:
		id := o.cert.NodeID()
		s.nodes[id] = append(s.nodes[id], o)
		s.know(o.cert.Key)
		if subject := o.cert.Subject; len(subject) > 0 && !o.chain.Provisional() {
			k := [identity.SubjectSize]byte(subject)
			if next := uint64(o.cert.Generation) + 1; next > s.closed[k] {
				s.closed[k] = next
				s.barred++
			}
		}
	case KindPrekey:
		s.prekeys[o.prekey.Device] = o
	case KindLastResort:
		s.lastResort[o.prekey.Device] = o
	case KindProfile:
		s.profiles[o.holder] = append(s.profiles[o.holder], o)
	case KindSuspension, KindSignOn, kindErase:
		user := identity.UserID(o.subject)
		s.statements[user] = append(s.statements[user], o)
	case KindRemoval:
		s.putRemoval(o.removal)
	}
}

// drop takes a replaced object out of the views' lists.
func (s *state) drop(old *object) {
	if old == nil {
		return
	}
	s.lookup.setObject(old, false)
	s.changes.addObject(old)
	is := func(o *object) bool { return o == old }
	switch old.Kind {
	case KindUser:
		s.users[old.cert.UserID()] = slices.DeleteFunc(s.users[old.cert.UserID()], is)
	case KindNode:
		s.nodes[old.cert.NodeID()] = slices.DeleteFunc(s.nodes[old.cert.NodeID()], is)
	case KindProfile:
		s.profiles[old.holder] = slices.DeleteFunc(s.profiles[old.holder], is)
	case KindSuspension, KindSignOn, kindErase:
		user := identity.UserID(old.subject)
		s.statements[user] = slices.DeleteFunc(s.statements[user], is)
	}
}

// closeUser drops the provisional certificates that a final one has closed.
func (s *state) closeUser(uid identity.UserID) {
	final, ok := s.finalGeneration(uid)
	if !ok {
		return
	}
	s.users[uid] = slices.DeleteFunc(s.users[uid], func(o *object) bool {
		closed := o.chain.Provisional() && o.cert.Generation <= final
		if closed {
			delete(s.objects, o.key())
		}
		return closed
	})
}

func (s *state) finalGeneration(uid identity.UserID) (generation uint32, ok bool) {
	for _, o := range s.users[uid] {
		if !o.chain.Provisional() && !s.void(o.chain) && !s.usurps(o) {
			generation, ok = max(generation, o.cert.Generation), true
		}
	}
	return generation, ok
}

// ticketClosed reports whether an admin's final certificate has closed the
// ticket that a provisional chain rests on: a user's for users and their
// devices, a node's for nodes.
func (s *state) ticketClosed(c identity.Chain) bool {
	for i, d := range c {
		if d.Class != identity.ClassDelegate || i == 0 {
			continue
		}
		if c[0].Class == identity.ClassNode {
			return uint64(d.Generation) < s.closed[[identity.SubjectSize]byte(d.Subject)]
		}
		final, ok := s.finalGeneration(identity.UserID(d.Subject))
		return ok && d.Generation <= final
	}
	return false
}

// roomFor applies the limits on what one ticket or one user may add.
func (s *state) roomFor(o *object) bool {
	switch o.Kind {
	case KindUser:
		if !o.chain.Provisional() {
			return true
		}
		n := 0
		for _, u := range s.users[o.cert.UserID()] {
			if u.chain.Provisional() && u.cert.Generation == o.cert.Generation && u.cert.Key != o.cert.Key {
				n++
			}
		}
		return n < maxProvisional && !s.ticketClosed(o.chain)
	case KindDevice:
		n := 0
		for id := range s.ofUser[o.cert.UserID()] {
			if d := s.devices[id]; d.cert.Issuer == o.cert.Issuer && d.cert.Key != o.cert.Key {
				n++
			}
		}
		return n < maxDevices
	case KindConfig:
		return s.roomForConfig(o)
	}
	return true
}
