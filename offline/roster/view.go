package roster

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/typed"
)

// A register is what the applied objects say, read by the node's clock.
type register struct {
	clock identity.Clock

	mu      sync.RWMutex
	state   state
	changed chan struct{}
	listing listing
	views   userViews
}

// Changed returns a channel that is closed at the next change of what the
// roster says. Ask for it before reading, or a change may slip through.
func (r *register) Changed() <-chan struct{} {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.changed
}

// announce wakes those who wait for a change. The lock is held.
func (r *register) announce() {
	close(r.changed)
	r.changed = make(chan struct{})
}

// A User is a person, as far as this node has heard.
type User struct {
	ID          identity.UserID
	Name        string             // display name; empty if none has arrived
	Key         identity.PublicKey // of the current certificate
	Generation  uint32
	Roles       identity.Role
	Provisional bool // an admin has not confirmed the enrolment yet
	// Frozen: one ticket was redeemed twice. Until an admin decides, nothing
	// must be encrypted for the user, and what it sends must not be accepted.
	Frozen bool
	Until  time.Time // when the certificate ends
	// Ended: its time is over and it waits for its renewal. The name stays
	// theirs, nothing is accepted from them.
	Ended bool
}

// A Device is one user on one node. Its chain and prekeys are shared, and must not be changed.
type Device struct {
	ID         identity.DeviceID
	User       identity.UserID
	Key        identity.PublicKey
	Chain      identity.Chain
	Prekey     *identity.PrekeyBundle // the newest known, possibly stale; nil if none has arrived
	LastResort *identity.PrekeyBundle // nil if none has arrived
	Kinds      identity.Kinds         // of content that it understands; see Understands
	Node       identity.NodeID        // that hosts it, by its own statement; zero if unknown
}

// User returns one user, if nobody has revoked every certificate of theirs.
func (r *register) User(id identity.UserID) (User, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	p := r.view(id)
	return p.user, p.known
}

// Heard returns what a user without a valid certificate is called, empty if
// nobody has said so, and whether anything here names them at all: a
// certificate that has ended, a profile, or a ticket.
func (r *register) Heard(id identity.UserID) (name string, known bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	name = r.name(id, r.current(id))
	known = len(r.state.users[id]) > 0 || len(r.state.profiles[id]) > 0
	for _, ticket := range r.state.lookup.tickets[id] {
		known = known || invites(r.state.issuers[ticket].Leaf(), id)
	}
	return name, known
}

// invites reports whether a certificate is the ticket of a user.
func invites(c identity.Certificate, id identity.UserID) bool {
	return c.Class == identity.ClassDelegate && c.Roles&identity.RoleUser != 0 && identity.UserID(c.Subject) == id
}

// Invited returns those whose join link is open and was not used yet, as far
// as is known here; they have no certificate.
func (r *register) Invited() (out []User) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	seen := map[identity.UserID]bool{}
	for _, chain := range r.state.issuers {
		c := chain.Leaf()
		if c.Class != identity.ClassDelegate || c.Roles&identity.RoleUser == 0 || !r.usable(chain) {
			continue
		}
		id := identity.UserID(c.Subject)
		if certs := r.current(id); len(certs) == 0 && !seen[id] {
			seen[id] = true
			out = append(out, User{ID: id, Name: r.name(id, nil)})
		}
	}
	slices.SortFunc(out, func(a, b User) int { return a.ID.Compare(b.ID) })
	return out
}

// ByKey finds the user whose current certificate is for key, and its chain. A
// user who is frozen is not found: an admin has to decide first.
func (r *register) ByKey(key identity.PublicKey) (identity.UserID, identity.Chain, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	id, ok := r.state.userKeys[key]
	if !ok {
		return id, nil, false
	}
	certs := r.standing(id)
	if len(certs) != 1 || certs[0].cert.Key != key {
		return id, nil, false
	}
	return id, slices.Clone(certs[0].chain), true
}

// ByName returns the users whom a typed name can mean (typed.Named). Names are
// not unique: two nodes that are cut off from each other can give one twice.
func (r *register) ByName(name string) []User {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return typed.Named(r.usersNamed(name), func(u User) string { return u.Name }, name)
}

// Holders returns whom a name belongs to, capitals and the form of Unicode aside:
// the users who bear it, and those whose link can still be redeemed.
func (r *register) Holders(name string) (out []identity.UserID) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, u := range r.usersNamed(name) {
		out = append(out, u.ID)
	}
	for _, id := range r.state.mayBeNamed(name) {
		for _, ticket := range r.state.lookup.tickets[id] {
			e, open := r.enrolment(r.state.issuers[ticket])
			if open && e.Delegate.Roles&identity.RoleUser != 0 && typed.SameName(e.Name, name) && !slices.Contains(out, id) {
				out = append(out, id)
			}
		}
	}
	return out
}

// Met reports whether a user's name and a certificate made for them have
// arrived, valid or not.
func (r *register) Met(id identity.UserID) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if len(r.state.profiles[id]) == 0 {
		return false
	}
	return len(r.state.users[id]) > 0 || len(r.state.lookup.tickets[id]) > 0
}

// NameIn returns the display name that a sealed object gives, if it is such an
// object and genuine as far as its seal tells.
func (r *Roster) NameIn(payload []byte) (id identity.UserID, name string, ok bool) {
	plain, _, err := r.open(payload)
	if err != nil {
		return id, "", false
	}
	o, err := parseObject(plain)
	if err != nil || o.Kind != KindProfile {
		return id, "", false
	}
	return o.profile.user, o.profile.name, true
}

// user makes the view of one user. The lock is held.
func (r *register) user(id identity.UserID) (User, bool) {
	certs := r.standing(id)
	if len(certs) == 0 {
		return User{}, false
	}
	c := certs[0]
	return User{
		ID: id, Name: r.name(id, certs), Key: c.cert.Key, Generation: c.cert.Generation, Roles: c.cert.Roles,
		Provisional: c.chain.Provisional(), Frozen: len(certs) > 1, Until: c.chain.Until(), Ended: !r.counts(c),
	}, true
}

// current returns the certificates that stand for a user now: normally one,
// of the highest generation; more if a ticket was redeemed more than once.
func (r *register) current(id identity.UserID) []*object { return r.state.newest(id, r.counts) }

// standing returns the current certificates, or if there are none those that
// counted last.
func (r *register) standing(id identity.UserID) []*object {
	if now := r.current(id); len(now) > 0 {
		return now
	}
	return r.state.newest(id, r.state.stands)
}

// newest returns the certificates of a user's highest generation among those
// that pass, the best of each key.
func (s *state) newest(id identity.UserID, pass func(*object) bool) (out []*object) {
	for _, o := range s.users[id] {
		if !pass(o) || s.outdated(o) {
			continue
		}
		switch {
		case len(out) > 0 && o.cert.Generation < out[0].cert.Generation:
			continue
		case len(out) > 0 && o.cert.Generation > out[0].cert.Generation:
			out = out[:0]
		}
		same := slices.IndexFunc(out, func(x *object) bool { return x.cert.Key == o.cert.Key })
		switch {
		case same < 0:
			out = append(out, o)
		case o.wins(out[same]):
			out[same] = o
		}
	}
	slices.SortFunc(out, func(a, b *object) int { return bytes.Compare(a.sum[:], b.sum[:]) })
	return out
}

// outdated reports whether an admin has given a user keys of a later generation. The
// words of two admins stand side by side, so the later has not replaced it.
func (s *state) outdated(o *object) bool {
	return !o.chain.Provisional() && slices.ContainsFunc(s.users[o.cert.UserID()], func(x *object) bool {
		return x.cert.Generation > o.cert.Generation && len(x.chain) == 2 && len(x.proof) == 0 && !s.void(x.chain) && !s.usurps(x)
	})
}

// counts reports whether an object stands and its time has not ended. The lock
// is held.
func (r *register) counts(o *object) bool {
	return r.usable(o.chain) && !r.state.proofRevoked(o) && !r.state.usurps(o)
}

// usable reports whether a chain counts now. The lock is held.
func (r *register) usable(c identity.Chain) bool {
	return c != nil && !r.state.chainRevoked(c) && r.inTime(c) == nil
}

// name returns what the user's devices, or failing them an admin, say the
// user is called: the highest number, a device's word before an admin's.
func (r *register) name(id identity.UserID, certs []*object) string {
	var best *object
	byDevice := false
	for _, p := range r.state.profiles[id] {
		chain := r.state.profileChain(p)
		if chain == nil || r.state.chainRevoked(chain) && !r.state.kept[mark(p.sum[:])] {
			continue // a name outlasts the certificate of whoever gave it
		}
		device := chain.Leaf().Class == identity.ClassDevice
		if device && !slices.ContainsFunc(certs, func(o *object) bool { return o.cert.Key.ID() == chain.Leaf().Issuer }) {
			continue // of a device whose user key has been replaced
		}
		if best == nil || device && !byDevice || device == byDevice && p.wins(best) {
			best, byDevice = p, device
		}
	}
	if best == nil {
		return ""
	}
	return best.profile.name
}

// profileChain returns what is known now of who gave a name.
func (s *state) profileChain(p *object) identity.Chain {
	if p.chain.Leaf().Class == identity.ClassAdmin {
		return s.issuers[p.signer]
	}
	return s.memberChain(p.chain.Leaf().Key)
}

// Devices returns the user's valid devices, by id.
func (r *register) Devices(user identity.UserID) []Device {
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := slices.Clone(r.view(user).devices)
	for i := range out {
		out[i].Node = r.state.hostOf(out[i].ID)
	}
	return out
}

// ExpiredDevices returns the chains of the devices against which only the date speaks.
func (r *register) ExpiredDevices() (out []identity.Chain) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for id, d := range r.state.devices {
		chain, certs := r.state.deviceChain(id), r.standing(d.cert.UserID())
		if len(certs) == 1 && certs[0].cert.Key.ID() == d.cert.Issuer && !r.state.chainRevoked(chain) && r.inTime(chain) != nil {
			out = append(out, chain)
		}
	}
	return out
}

// DeviceCertificate returns the newest certificate of a device that is known here,
// whether it counts or not.
func (r *register) DeviceCertificate(id identity.DeviceID) (c identity.Certificate, known bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if o := r.state.devices[id]; o != nil {
		return o.cert, true
	}
	return c, false
}

// Device returns one device, if it and its user have valid certificates. A
// message from it may still have to be refused: see User.Frozen.
func (r *register) Device(id identity.DeviceID) (Device, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	o := r.state.devices[id]
	if o == nil {
		return Device{}, false
	}
	for _, d := range r.view(o.cert.UserID()).devices {
		if d.ID == id {
			d.Node = r.state.hostOf(id)
			return d, true
		}
	}
	return Device{}, false
}

// device makes the view of one device, without its node. The lock is held.
func (r *register) device(id identity.DeviceID) (Device, bool) {
	chain := r.state.deviceChain(id)
	if !r.usable(chain) {
		return Device{}, false
	}
	leaf := chain.Leaf()
	d := Device{ID: id, User: leaf.UserID(), Key: leaf.Key, Chain: chain, Kinds: r.state.kindsOf(id)}
	if o := r.state.prekeys[id]; o != nil {
		p := o.prekey
		d.Prekey = &p
	}
	if o := r.state.lastResort[id]; o != nil {
		p := o.prekey
		d.LastResort = &p
	}
	return d, true
}

// Conflicts returns the certificates that stand against each other for a
// frozen user, for an admin to choose from; nil for any other.
func (r *register) Conflicts(user identity.UserID) []identity.Certificate {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Clone(r.view(user).conflicts)
}

// A Node is a box with a certificate published as a control object. Nodes
// are admitted by their hello; this list is for people.
type Node struct {
	ID          identity.NodeID
	Roles       identity.Role
	Provisional bool
	Subject     []byte // the ticket's subject, empty for nodes issued directly
	Until       time.Time
}

// Nodes returns the nodes whose valid certificates have arrived, by id.
func (r *register) Nodes() []Node {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var out []Node
	for id := range r.state.nodes {
		if n, ok := r.node(id); ok {
			out = append(out, n)
		}
	}
	slices.SortFunc(out, func(a, b Node) int { return a.ID.Compare(b.ID) })
	return out
}

// Node returns one of Nodes.
func (r *register) Node(id identity.NodeID) (Node, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.node(id)
}

// node makes the view of one node. The lock is held.
func (r *register) node(id identity.NodeID) (Node, bool) {
	best := r.state.pick(r.state.nodes[id], func(o *object) bool { return r.counts(o) && !r.state.ticketClosed(o.chain) })
	if best == nil {
		return Node{}, false
	}
	return Node{id, best.cert.Roles, best.chain.Provisional(), best.cert.Subject, best.chain.Until()}, true
}
