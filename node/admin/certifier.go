// Package admin implements what an admin's node does automatically: it confirms users
// who have used a join link, and renews certificates before or after they expire.
//
// The password unlocks the admin key, which has full authority. While it is typed, the
// root key certifies the node's own key to renew, and signs the certificates of the years
// to come (SignAhead). From then on the node renews without a password.
// mesh/identity/IDENTITY.md, section 10, says what an attacker gains by capturing that
// key.
//
// Invariants:
//
//   - A revocation is one write of the state file, with the next network secret. The node
//     acts on it before it answers. Anyone else who depends on the same join link gets a
//     final certificate first.
//   - An enrolment's request is its provisional certificates. In a conflict a person
//     compares what `outrider admit list` marks on the real node.
//   - Only the root key adds or removes an admin. It is on the recovery sheet, and is
//     held for the time of one call (Council).
//   - Names are unique, checked against the roster and what this node has issued. Two
//     partitioned nodes can still issue the same name; the password then tells who logs in.
package admin

import (
	"fmt"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/home"
	"outrider/offline/roster"
)

const (
	// RenewAhead is how long before its end a certificate is renewed. A node
	// that is away for two months still has a good one when it comes back.
	RenewAhead = 60 * 24 * time.Hour
	// considered is how long who used a link waits for a person's decision
	// before the node confirms them by itself.
	considered = time.Hour
	// batch is how many are certified at once: they wait in the state file until
	// the mesh has them.
	batch = 256
)

// A clock that nobody vouches for may stand in another year. What it would
// issue could not be used, and would outrank what is right. So by itself the
// node renews if somebody signed something lately, or if the date has been
// going on without a jump for a while.
const (
	lately  = 60 * 24 * time.Hour
	jump    = 24 * time.Hour
	settled = 72 * time.Hour
)

// CertifierDeps is what a Certifier needs.
type CertifierDeps struct {
	Roster  *roster.Roster
	Network identity.NetworkID
	Now     func() time.Time
	Elapsed func() time.Duration     // of this run, whatever the clock shows
	Certain func() bool              // something vouches for the clock
	Here    func() []identity.UserID // users of this node: they date by the same clock; nil: none
	Publish func([]roster.Object) error
}

// Done counts who was certified.
type Done struct{ Users, Nodes int }

// A Certifier confirms and renews certificates. It is safe for concurrent use.
type Certifier struct {
	deps CertifierDeps

	mu     sync.Mutex
	issued map[string]bool          // replaced in this run; the roster hears of it a moment later
	seen   map[string]time.Duration // since when somebody waits for a decision

	lastDate    time.Time
	lastElapsed time.Duration
	steady      time.Duration // Elapsed when the date jumped last
}

// NewCertifier returns a Certifier.
func NewCertifier(d CertifierDeps) *Certifier {
	return &Certifier{deps: d, issued: map[string]bool{}, seen: map[string]time.Duration{}}
}

// Serve does with an admin's open key all that is due: it confirms every link
// that was used once, and renews what ends soon or has ended. A full admin also
// certifies inherited keys, so that every node accepts them.
func (d *Certifier) Serve(s home.Signer) (Done, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	full := May(s, identity.RoleAdmin) == nil
	return d.serve(s, func(p roster.Place, now time.Time) bool {
		return p.Provisional || p.Inherited && full || p.Ends.Before(now.Add(RenewAhead))
	})
}

// Renew does the same without a password, with the node's own key. It leaves
// time for a decision by a person, and waits while the date may be wrong.
func (d *Certifier) Renew(node identity.PrivateKey, a Ahead) (Done, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.deps.Now()
	if !d.plausible(now, node.Public().ID()) {
		return Done{}, nil
	}
	s := home.Signer{Key: node, Cert: current(a.Renewer, now)}
	if s.Cert.Key != node.Public() || d.deps.Roster.KeyRevoked(s.Cert.Key) || d.deps.Roster.Removed(s.Cert) {
		return Done{}, nil
	}
	if err := d.publishAhead(s.Cert, current(a.Admin, now)); err != nil || !s.Cert.Renews() {
		return Done{}, err
	}
	return d.serve(s, d.dueByItself)
}

// publishAhead tells the network of certificates whose time has come.
func (d *Certifier) publishAhead(list ...identity.Certificate) error {
	var objects []roster.Object
	for _, c := range list {
		known, _ := d.deps.Roster.Admin(c.Key)
		if c.Class != identity.ClassAdmin || d.issued[string(c.Raw())] || !known.NotAfter.Before(c.NotAfter) {
			continue
		}
		objects = append(objects, roster.Certificate(identity.Chain{c}))
		d.issued[string(c.Raw())] = true
	}
	if len(objects) == 0 {
		return nil
	}
	return d.deps.Publish(objects)
}

func (d *Certifier) dueByItself(p roster.Place, now time.Time) bool {
	if !p.Provisional {
		return p.Ends.Before(now.Add(RenewAhead))
	}
	since, known := d.seen[string(p.Cert.Raw())]
	if !known {
		since = d.deps.Elapsed()
		d.seen[string(p.Cert.Raw())] = since
	}
	linkEnded := !now.Before(p.Ticket.NotAfter.Add(-identity.ProvisionalGrace))
	return linkEnded || d.deps.Elapsed()-since >= considered
}

// plausible reports whether the date can be issued by. What was dated by this very
// clock says nothing for it.
func (d *Certifier) plausible(now time.Time, self identity.KeyID) bool {
	up := d.deps.Elapsed()
	if gone := now.Sub(d.lastDate) - (up - d.lastElapsed); gone.Abs() > jump {
		d.steady = up
	}
	d.lastDate, d.lastElapsed = now, up
	if d.deps.Certain() || up-d.steady >= settled {
		return true
	}
	var here []identity.UserID
	if d.deps.Here != nil {
		here = d.deps.Here()
	}
	return now.Sub(d.deps.Roster.Latest(self, here)) < lately
}

// serve certifies whose turn it is. Conflicts are for a person, and guests end
// on the day that was set.
func (d *Certifier) serve(s home.Signer, due func(roster.Place, time.Time) bool) (done Done, err error) {
	now := d.deps.Now()
	var objects []roster.Object
	var replaced []string
	for _, p := range d.deps.Roster.Places() {
		if p.Cert.Class == identity.ClassCompliance && s.Cert.Roles == identity.RoleIssue && !s.Cert.Renews() {
			continue // no matter for who only invites
		}
		if p.Conflict || p.Guest || d.issued[string(p.Cert.Raw())] || !due(p, now) || !d.deps.Roster.MayCertify(s.Cert, p.Cert) {
			continue
		}
		o, err := d.Certify(s, p, now)
		if err != nil {
			return Done{}, err
		}
		objects, replaced = append(objects, o), append(replaced, string(p.Cert.Raw()))
		if p.Cert.Class == identity.ClassNode {
			done.Nodes++
		} else {
			done.Users++
		}
		if len(objects) == batch {
			break // the rest follows when these are known
		}
	}
	if len(objects) == 0 {
		return done, nil
	}
	if err := d.deps.Publish(objects); err != nil {
		return Done{}, err
	}
	for _, raw := range replaced {
		d.issued[raw] = true
		delete(d.seen, raw)
	}
	return done, nil
}

// Certify issues the next certificate of a place. It grants what the last one
// did.
func (d *Certifier) Certify(s home.Signer, p roster.Place, now time.Time) (roster.Object, error) {
	old := p.Cert
	begin := now.Add(-Backdate)
	if s.Cert.Renews() && !d.deps.Certain() {
		// By a clock that is ahead it would begin days from now, and has replaced by
		// then what was good: its holder would be turned away until it begins.
		begin = begin.Add(-lately)
	}
	// Of two certificates the one that begins later counts, in whole minutes.
	if next := old.NotBefore.Add(time.Minute); begin.Before(next) {
		begin = next
	}
	end := begin.Add(roster.Lease(old.Class))
	if p.Guest {
		end = old.NotAfter
	}
	c, err := identity.Issue(d.deps.Network, s.Key, identity.Certificate{
		Class: old.Class, Subject: old.Subject, Key: old.Key, Roles: old.Roles, Generation: old.Generation, NotBefore: begin, NotAfter: end,
	})
	if err != nil {
		return roster.Object{}, fmt.Errorf("admin: certify: %w", err)
	}
	return roster.Renewal(c, s.Cert, p.Origin), nil
}
