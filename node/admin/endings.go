package admin

import (
	"slices"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

// Warned is the warning period: a certificate is reported when it has less than this time left.
// By then its renewal is a month overdue.
const Warned = 30 * 24 * time.Hour

// A Why is the reason that a certificate is not renewed automatically.
type Why string

// The values of Why.
const (
	WhyGuest     Why = "guest"      // a guest's end date is fixed
	WhyConflict  Why = "conflict"   // its join link was used more than once, so an admin must decide
	WhyNoRenewer Why = "no_renewer" // no node may renew certificates yet; entering the admin password allows the admin's node to
	WhyAway      Why = "away"       // the node that renews certificates has been out of contact, or does not trust its clock
	WhyLogin     Why = "login"      // the user has not logged in for two months
	whyReset     Why = "reset"      // a user's new keys have expired unconfirmed, so an admin must decide
)

// An Ending describes a certificate that expires soon or has expired.
type Ending struct {
	Kind string // user, node, compliance, device
	ID   string
	Name string
	Ends time.Time
	Why  Why
}

// Troubles returns the Endings that need an admin's attention. It leaves out guests, whose end
// date is fixed, and devices, which their users renew.
func Troubles(r *roster.Roster, now time.Time) []Ending {
	return slices.DeleteFunc(Endings(r, now), func(e Ending) bool { return e.Why == WhyGuest || e.Why == WhyLogin })
}

// Endings lists the certificates that have expired or expire within the period [Warned],
// earliest first. Each entry has the reason that the certificate was not renewed.
func Endings(r *roster.Roster, now time.Time) (out []Ending) {
	soon, renewers := now.Add(Warned), r.Renewers()
	for _, p := range r.Places() {
		e := Ending{Kind: p.Cert.Class.String(), Name: p.Name, Ends: p.Ends, Why: WhyAway}
		if p.Cert.Class == identity.ClassNode {
			e.ID = p.Cert.NodeID().String()
		} else {
			e.ID = p.Cert.UserID().String()
		}
		switch {
		case p.Guest:
			e.Why = WhyGuest
		case p.Conflict:
			e.Why = WhyConflict
		case len(renewers) == 0:
			e.Why = WhyNoRenewer
		}
		if p.Ends.Before(soon) && !(p.Guest && p.Ends.Before(now)) { // an expired guest is not worth reporting
			out = append(out, e)
		}
	}
	for _, u := range r.Users() {
		if e, found := r.ExpiredReset(u.ID); found {
			out = append(out, Ending{Kind: identity.ClassUser.String(), ID: u.ID.String(), Name: u.Name, Ends: e.Delegate.NotAfter, Why: whyReset})
			continue // the devices are those of the replaced key
		}
		var last time.Time
		for _, d := range r.Devices(u.ID) {
			if end := d.Chain.Leaf().NotAfter; end.After(last) {
				last = end
			}
		}
		if !u.Ended && !last.IsZero() && last.Before(soon) {
			out = append(out, Ending{Kind: identity.ClassDevice.String(), ID: u.ID.String(), Name: u.Name, Ends: last, Why: WhyLogin})
		}
	}
	slices.SortStableFunc(out, func(a, b Ending) int {
		if c := a.Ends.Compare(b.Ends); c != 0 {
			return c
		}
		return strings.Compare(a.Kind+a.ID, b.Kind+b.ID)
	})
	return out
}
