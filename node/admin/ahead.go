package admin

import (
	"fmt"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

// How long an admin's certificate lasts, and when the next one begins. Whatever
// an admin issues lasts shorter than the two overlap, so that it always stands
// on a certificate that lasts longer than itself.
const (
	Lease = 5 * 365 * 24 * time.Hour
	step  = Lease / 2
	// ahead is for how long the root key signs at once.
	ahead = 50 * 365 * 24 * time.Hour
	// Backdate is for clocks that run behind the issuer's.
	Backdate = time.Hour
)

// Ahead is what the root key has signed before its time: the certificates of
// the admin's key, and those of the key that renews, which is the node's own.
// Nothing in it is secret. Each is published when its time comes.
type Ahead struct {
	Admin   []identity.Certificate
	Renewer []identity.Certificate
}

// SignAhead makes certificates that follow each other from now on, each with
// the usual lease.
func SignAhead(network identity.NetworkID, root identity.RootKey, admin, renewer identity.PublicKey, now time.Time) (a Ahead, err error) {
	return signRows(network, root,
		identity.Certificate{Key: admin, Roles: identity.RoleAdmin, Generation: roster.SignedAhead},
		identity.Certificate{Key: renewer, Roles: identity.RoleIssue, Generation: roster.SignedAhead}, now, now)
}

// Appoint does the same for a further admin and their board, of which it takes key, roles
// and generation. The first certificates begin with the network, so that the admin can
// sign anew what another has decided before.
func Appoint(network *identity.RootRecord, root identity.RootKey, admin, board identity.Certificate, now time.Time) (Ahead, error) {
	return signRows(network.ID(), root, admin, board, network.Created(), now)
}

func signRows(network identity.NetworkID, root identity.RootKey, admin, board identity.Certificate, first, now time.Time) (a Ahead, err error) {
	from := first.Add(-Backdate)
	for begin := now.Add(-Backdate); begin.Before(now.Add(ahead)); begin, from = begin.Add(step), begin.Add(step) {
		for to, c := range map[*[]identity.Certificate]identity.Certificate{&a.Admin: admin, &a.Renewer: board} {
			c.NotBefore, c.NotAfter = from, begin.Add(Lease)
			if c, err = root.IssueAdmin(network, c); err != nil {
				return Ahead{}, fmt.Errorf("admin: sign ahead: %w", err)
			}
			*to = append(*to, c)
		}
	}
	return a, nil
}

// Lasts reports whether a is for these keys and goes on for half of its time.
func (a Ahead) Lasts(admin, renewer identity.PublicKey, now time.Time) bool {
	if len(a.Admin) == 0 || len(a.Renewer) == 0 || a.Admin[0].Key != admin || a.Renewer[0].Key != renewer {
		return false
	}
	return a.Renewer[len(a.Renewer)-1].NotAfter.After(now.Add(ahead / 2))
}

// current returns the certificate of a list that began last.
func current(list []identity.Certificate, now time.Time) (best identity.Certificate) {
	for _, c := range list {
		if !c.NotBefore.After(now) && now.Before(c.NotAfter) {
			best = c
		}
	}
	return best
}

// AdminNow returns the admin's certificate of a time; its class is 0 if there
// is none.
func (a Ahead) AdminNow(now time.Time) identity.Certificate { return current(a.Admin, now) }

// aheadWire is how Ahead is written to a file.
type aheadWire struct {
	Admin   [][]byte `cbor:"1,keyasint"`
	Renewer [][]byte `cbor:"2,keyasint"`
}

// Encode returns the form for a file.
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

// ParseAhead reads what Encode wrote.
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
