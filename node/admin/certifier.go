// Package admin manages the membership of a network: it invites, confirms, renews, suspends and
// revokes users and nodes, adds and removes admins, and serves the HTTP routes for these
// actions.
//
// Start with [Keys], the admin's keys in a data directory, which also work without a running
// node. [Office] uses them on a running node, and has a [Certifier] confirm and renew
// certificates in the background. [Council] adds and removes admins. [Accounts] handles users'
// setup codes, passwords and recovery phrases, and [Devices] renews their device certificates.
//
// The admin password decrypts the admin key, which has full authority. While the root key is
// available, it certifies the node's own key as a renewal key, and signs the certificates of
// the coming years ([SignAhead]). From then on the node renews members' certificates without a
// password. mesh/identity/IDENTITY.md, section 10, says what an attacker gains by capturing the
// node's key.
//
// A join link contains a ticket: a delegate certificate and its key, with which the new user
// and node issue provisional certificates to themselves. An admin confirms that enrolment by
// issuing final certificates.
//
// Invariants:
//
//   - A revocation and the next network secret are saved in one write of the state file. The
//     node enforces the revocation before it answers the admin. Any other user or node that
//     depends on the same join link gets a final certificate first.
//   - The provisional certificates are an enrolment's only request for admission. If a link was
//     used twice, the admin compares them with the keys that `outrider admit list` marks on the
//     genuine node.
//   - Only the root key adds or removes an admin. The key is printed on the recovery sheet, and
//     Council holds it for one call only.
//   - A new name is checked against the roster and the links that this node has issued. Two
//     partitioned nodes can still issue the same name; the password then decides which user
//     logs in.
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
	// RenewAhead is how long before its expiry a certificate is renewed. A node that is away
	// for two months still has a valid one when it returns.
	RenewAhead = 60 * 24 * time.Hour
	// autoConfirmDelay is how long an enrolment waits for an admin's decision before the node
	// confirms it automatically.
	autoConfirmDelay = time.Hour
	// publishBatchSize limits the objects that are published at once, because they wait in the
	// state file until the mesh has stored them.
	publishBatchSize = 256
)

// An untrusted clock may be wrong by years. Certificates dated by such a clock would be
// unusable, yet would outrank the correct ones. So the node then renews automatically in only
// two cases:
//   - The newest certificate or prekey signed by another key is younger than
//     recentSignatureAge.
//   - The clock has run for steadyClockPeriod without a jump of more than maxClockJump.
const (
	recentSignatureAge = 60 * 24 * time.Hour
	maxClockJump       = 24 * time.Hour
	steadyClockPeriod  = 72 * time.Hour
)

// CertifierDeps holds the dependencies of a Certifier.
type CertifierDeps struct {
	Roster  *roster.Roster
	Network identity.NetworkID
	Now     func() time.Time
	Elapsed func() time.Duration     // monotonic time since the node started
	Certain func() bool              // reports whether the clock is trusted
	Here    func() []identity.UserID // lists this node's users, who share its clock; may be nil
	Publish func([]roster.Object) error

	RenewalTime func() time.Time // replaces Now in Renew, whose certificates move no clock; may be nil
}

// Done counts the users and nodes that were certified.
type Done struct{ Users, Nodes int }

// A Certifier confirms and renews certificates. It is safe for concurrent use.
type Certifier struct {
	deps CertifierDeps

	mu        sync.Mutex
	issued    map[string]bool          // certificates published or replaced in this run, which the roster may not know yet
	firstSeen map[string]time.Duration // uptime when each provisional certificate was first seen

	lastDate    time.Time     // the result of deps.Now at the last clock check
	lastElapsed time.Duration // uptime at the last clock check
	lastJump    time.Duration // uptime at the clock's last jump
}

// NewCertifier returns a Certifier.
func NewCertifier(d CertifierDeps) *Certifier {
	if d.RenewalTime == nil {
		d.RenewalTime = d.Now
	}
	return &Certifier{deps: d, issued: map[string]bool{}, firstSeen: map[string]time.Duration{}}
}

// Serve signs all certificates that are due with the unlocked admin key. It confirms every join
// link that was used exactly once, and renews certificates that expire soon or have expired. A
// full admin also certifies the keys that other nodes may refuse until then (see
// [roster.Place.Inherited]).
func (d *Certifier) Serve(s home.Signer) (Done, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	full := May(s, identity.RoleAdmin) == nil
	return d.serve(s, d.deps.Now(), func(p roster.Place, now time.Time) bool {
		return p.Provisional || p.Inherited && full || p.Ends.Before(now.Add(RenewAhead))
	})
}

// Renew is like Serve, but signs with the node's own key and so needs no password. It confirms
// an enrolment only after an admin has had time to decide. It does nothing while the date may
// be wrong.
func (d *Certifier) Renew(node identity.PrivateKey, a Ahead) (Done, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.deps.RenewalTime()
	if !d.clockPlausible(now, node.Public().ID()) {
		return Done{}, nil
	}
	s := home.Signer{Key: node, Cert: currentCertificate(a.Renewer, now)}
	if s.Cert.Key != node.Public() || d.deps.Roster.KeyRevoked(s.Cert.Key) || d.deps.Roster.Removed(s.Cert) {
		return Done{}, nil
	}
	if err := d.publishAhead(s.Cert, currentCertificate(a.Admin, now)); err != nil || !s.Cert.Renews() {
		return Done{}, err
	}
	return d.serve(s, now, d.dueAutomatically)
}

// publishAhead publishes the given pre-signed certificates, unless the roster already has one
// for the same key that lasts as long.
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

// dueAutomatically reports whether Renew should certify a user or node. A provisional
// certificate is due after autoConfirmDelay, or when its join link has expired.
func (d *Certifier) dueAutomatically(p roster.Place, now time.Time) bool {
	if !p.Provisional {
		return p.Ends.Before(now.Add(RenewAhead))
	}
	since, known := d.firstSeen[string(p.Cert.Raw())]
	if !known {
		since = d.deps.Elapsed()
		d.firstSeen[string(p.Cert.Raw())] = since
	}
	linkEnded := !d.deps.Now().Before(p.Ticket.NotAfter.Add(-identity.ProvisionalGrace))
	return linkEnded || d.deps.Elapsed()-since >= autoConfirmDelay
}

// clockPlausible reports whether the clock's reading is credible enough to date certificates
// with. Certificates that were dated by this same clock do not count as evidence.
func (d *Certifier) clockPlausible(now time.Time, self identity.KeyID) bool {
	uptime := d.deps.Elapsed()
	if skew := now.Sub(d.lastDate) - (uptime - d.lastElapsed); skew.Abs() > maxClockJump {
		d.lastJump = uptime
	}
	d.lastDate, d.lastElapsed = now, uptime
	if d.deps.Certain() || uptime-d.lastJump >= steadyClockPeriod {
		return true
	}
	var here []identity.UserID
	if d.deps.Here != nil {
		here = d.deps.Here()
	}
	return now.Sub(d.deps.Roster.Latest(self, here)) < recentSignatureAge
}

// serve certifies the users and nodes that isDue selects. It skips conflicts, which an admin
// must resolve, and guests, whose end date is fixed.
func (d *Certifier) serve(s home.Signer, now time.Time, isDue func(roster.Place, time.Time) bool) (done Done, err error) {
	var objects []roster.Object
	var replaced []string
	for _, p := range d.deps.Roster.Places() {
		if p.Cert.Class == identity.ClassCompliance && s.Cert.Roles == identity.RoleIssue && !s.Cert.Renews() {
			continue // an admin who may only invite does not renew archive users
		}
		if p.Conflict || p.Guest || d.issued[string(p.Cert.Raw())] || !isDue(p, now) || !d.deps.Roster.MayCertify(s.Cert, p.Cert) {
			continue
		}
		o, err := d.Certify(s, p, now)
		if err != nil {
			return Done{}, err
		}
		objects = append(objects, o)
		replaced = append(replaced, string(p.Cert.Raw()))
		if p.Cert.Class == identity.ClassNode {
			done.Nodes++
		} else {
			done.Users++
		}
		if len(objects) == publishBatchSize {
			break // the rest follow once the roster has learnt these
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
		delete(d.firstSeen, raw)
	}
	return done, nil
}

// Certify issues the next certificate of a user or node, with the same key, subject, roles and
// generation as the last one.
func (d *Certifier) Certify(s home.Signer, p roster.Place, now time.Time) (roster.Object, error) {
	old := p.Cert
	begin := now.Add(-Backdate)
	if s.Cert.Renews() && !d.deps.Certain() {
		// If the clock is fast, the certificate would begin days from now and yet replace the
		// valid one, locking its holder out until then. So backdate it further.
		begin = begin.Add(-recentSignatureAge)
	}
	// Of two certificates, the one that begins later wins. Dates count in whole minutes.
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
