package admin

import (
	"fmt"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

// The lifetime and schedule of an admin's certificates. Consecutive certificates overlap, and
// the overlap is longer than the lifetime of any certificate that an admin issues. So an issued
// certificate never outlasts the certificate of its issuer.
const (
	// Lease is how long one certificate of an admin is valid.
	Lease = 5 * 365 * 24 * time.Hour
	// leaseStep is the time from the start of one certificate to the start of the next.
	leaseStep = Lease / 2
	// signAheadSpan is how far into the future the root key signs.
	signAheadSpan = 50 * 365 * 24 * time.Hour
	// Backdate is how long before its issue a certificate begins, to allow for clocks that run
	// behind the issuer's.
	Backdate = time.Hour
)

// Ahead holds certificates that the root key signed in advance, so that the root key can be
// erased from the node and kept only on paper. The certificates are not secret. Each is
// published when its validity begins.
type Ahead struct {
	Admin   []identity.Certificate // for the admin key
	Renewer []identity.Certificate // for the key of the admin's node, which renews certificates
}

// SignAhead signs a series of overlapping certificates for the founder's admin key and node
// key. The series starts now, and each certificate lasts for Lease.
func SignAhead(network identity.NetworkID, root identity.RootKey, admin, renewer identity.PublicKey, now time.Time) (a Ahead, err error) {
	return signSeries(network, root,
		identity.Certificate{Key: admin, Roles: identity.RoleAdmin, Generation: roster.SignedAhead},
		identity.Certificate{Key: renewer, Roles: identity.RoleIssue, Generation: roster.SignedAhead}, now, now)
}

// Appoint is like SignAhead, but for an additional admin and that admin's node. The two
// certificate arguments are templates that give the key, roles and generation. The first
// certificates begin at the network's creation, so that the new admin can sign another admin's
// earlier decisions again.
func Appoint(network *identity.RootRecord, root identity.RootKey, admin, node identity.Certificate, now time.Time) (Ahead, error) {
	return signSeries(network.ID(), root, admin, node, network.Created(), now)
}

// signSeries signs the admin's and the node's series of certificates from their templates. The
// first certificate of each series begins at firstStart. All other dates count from the
// present.
func signSeries(network identity.NetworkID, root identity.RootKey, admin, node identity.Certificate, firstStart, now time.Time) (a Ahead, err error) {
	from := firstStart.Add(-Backdate)
	for begin := now.Add(-Backdate); begin.Before(now.Add(signAheadSpan)); begin, from = begin.Add(leaseStep), begin.Add(leaseStep) {
		for to, c := range map[*[]identity.Certificate]identity.Certificate{&a.Admin: admin, &a.Renewer: node} {
			c.NotBefore, c.NotAfter = from, begin.Add(Lease)
			if c, err = root.IssueAdmin(network, c); err != nil {
				return Ahead{}, fmt.Errorf("admin: sign ahead: %w", err)
			}
			*to = append(*to, c)
		}
	}
	return a, nil
}

// Lasts reports whether the certificates are for these two keys, and still cover at least half
// of signAheadSpan.
func (a Ahead) Lasts(admin, renewer identity.PublicKey, now time.Time) bool {
	if len(a.Admin) == 0 || len(a.Renewer) == 0 || a.Admin[0].Key != admin || a.Renewer[0].Key != renewer {
		return false
	}
	return a.Renewer[len(a.Renewer)-1].NotAfter.After(now.Add(signAheadSpan / 2))
}

// currentCertificate returns the last certificate in the list that is valid at the given time,
// or the zero certificate.
func currentCertificate(list []identity.Certificate, now time.Time) (best identity.Certificate) {
	for _, c := range list {
		if !c.NotBefore.After(now) && now.Before(c.NotAfter) {
			best = c
		}
	}
	return best
}

// AdminNow returns the admin's certificate that is valid at the given time, or the zero certificate.
func (a Ahead) AdminNow(now time.Time) identity.Certificate { return currentCertificate(a.Admin, now) }

// aheadWire is the stored form of Ahead.
type aheadWire struct {
	Admin   [][]byte `cbor:"1,keyasint"`
	Renewer [][]byte `cbor:"2,keyasint"`
}

// Encode returns the stored form of the certificates.
func (a Ahead) Encode() ([]byte, error) {
	w := aheadWire{Admin: [][]byte{}, Renewer: [][]byte{}}
	for _, c := range a.Admin {
		w.Admin = append(w.Admin, c.Raw())
	}
	for _, c := range a.Renewer {
		w.Renewer = append(w.Renewer, c.Raw())
	}
	return identity.Marshal(w)
}

// ParseAhead decodes the result of Encode.
func ParseAhead(raw []byte) (a Ahead, err error) {
	var w aheadWire
	if err := identity.Unmarshal(raw, &w); err != nil {
		return a, fmt.Errorf("admin: read certificates signed ahead: %w", err)
	}
	for _, l := range []struct {
		from [][]byte
		to   *[]identity.Certificate
	}{{w.Admin, &a.Admin}, {w.Renewer, &a.Renewer}} {
		for _, raw := range l.from {
			c, err := identity.ParseCertificate(raw)
			if err != nil {
				return Ahead{}, fmt.Errorf("admin: read certificates signed ahead: %w", err)
			}
			*l.to = append(*l.to, c)
		}
	}
	return a, nil
}
