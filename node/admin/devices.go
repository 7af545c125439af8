package admin

import (
	"context"
	"fmt"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/offline/roster"
)

// deviceRenewAhead is how long before its expiry a device certificate is renewed.
const deviceRenewAhead = 30 * 24 * time.Hour

// Devices renews device certificates. These certificates are signed with the user's own key,
// which is available only while the user's password is being checked at login.
//
// A device can also need renewal later in a session: the keys may stay unlocked for months, as
// an archive user's do, or the user's own certificate may be renewed only after the login. So
// Devices signs future certificates at login. It keeps them in memory only, and drops them when
// the user's keys are locked.
type Devices struct {
	Deps
	mu   sync.Mutex
	next map[identity.UserID]signedAhead
}

// signedAhead holds the device certificates that were signed at a user's login.
type signedAhead struct {
	at    time.Time // monotonic time of signing; the session opens a moment later
	certs []identity.Certificate
}

var _ chat.Renewer = (*Devices)(nil)

func (d *Devices) now() time.Time {
	if d.DeviceTime == nil {
		return d.Clock.Now()
	}
	return d.DeviceTime()
}

// RenewDevice renews a device certificate in two cases: the certificate expires within 30 days,
// or it depends on a provisional user certificate although the user now has a final one.
// RenewDevice does nothing if the new certificate would not outlast the old one, as when the
// user's own certificate is about to expire.
func (d *Devices) RenewDevice(ctx context.Context, user identity.UserID, password []byte, keys chat.Keys) (chat.Keys, error) {
	if keys.Visiting() {
		return keys, d.Home.MendVisit(ctx, user, password)
	}
	if len(keys.Chain) == 0 {
		return keys, nil
	}
	leaf := keys.Chain.Leaf()
	now := d.now()
	begin := d.deviceBegin(keys.Chain.Leaf())
	next := d.signAhead(d.Roster.Root().ID(), user, keys, begin.Add(time.Minute), now) // these future certificates begin after the one issued below
	parents := d.Roster.UserChain(user, keys.User.Public())
	if parents == nil { // renewUnlocked renews the device once the user is renewed
		if len(next) > 0 {
			keys.Chain = append(identity.Chain{next[0]}, keys.Chain.Parents()...)
		}
		return keys, d.reportUser(user, keys.Chain.Parents())
	}
	end := home.DeviceEnd(now, parents.Leaf())
	due := leaf.NotAfter.Before(now.Add(deviceRenewAhead)) || keys.Chain.Provisional() && !parents.Provisional()
	if !due || !end.After(leaf.NotAfter.Add(time.Hour)) {
		if _, known := d.Roster.DeviceCertificate(leaf.DeviceID()); !known { // a fast clock has made the roster drop it as expired
			return keys, d.publish(roster.Certificate(append(identity.Chain{leaf}, parents...)))
		}
		return keys, nil
	}
	cert, err := identity.IssueDevice(d.Roster.Root().ID(), keys.User, keys.Device, identity.Certificate{
		Subject: user[:], Generation: parents.Leaf().Generation, NotBefore: begin, NotAfter: end,
	})
	if err != nil {
		return keys, fmt.Errorf("admin: renew device: %w", err)
	}
	defer d.Home.Act()()
	if stored, err := d.Home.Accounts.OpenKeys(ctx, user, password); err != nil || stored.KEK != keys.KEK {
		return keys, err // a new password was set meanwhile: the next login renews
	}
	fresh := keys
	fresh.Chain = append(identity.Chain{cert}, parents...)
	sealed, err := chat.SealKeys(ctx, user, password, fresh, home.KeyCost())
	if err != nil {
		return keys, fmt.Errorf("admin: renew device: %w", err)
	}
	if err := d.Home.Accounts.SaveKeystore(user, sealed); err != nil {
		return keys, fmt.Errorf("admin: renew device: %w", err)
	}
	if err := d.publish(roster.Certificate(fresh.Chain)); err != nil {
		return keys, fmt.Errorf("admin: renew device: %w", err)
	}
	d.Log.Info("a device was renewed")
	return fresh, nil
}

// deviceBegin returns the start time of a device's next certificate: one minute after the start
// of its last certificate. Of two certificates, the one that begins in a later minute wins. The
// clock is not used, because a fast clock would date the certificate in the future and lock the
// device out until then.
func (d *Devices) deviceBegin(last identity.Certificate) time.Time {
	if c, known := d.Roster.DeviceCertificate(last.DeviceID()); known && c.NotBefore.After(last.NotBefore) {
		last = c
	}
	return last.NotBefore.Add(time.Minute)
}

// reportUser publishes a user's expired certificate from the keystore if the roster no longer
// knows the user. That happens after the node has been off for years. An admin's node then
// learns of the user and can renew the certificate.
func (d *Devices) reportUser(user identity.UserID, chain identity.Chain) error {
	if _, known := d.Roster.User(user); known || d.Roster.Revoked(user) {
		return nil
	}
	if err := d.publish(roster.Certificate(chain)); err != nil {
		return fmt.Errorf("admin: report a user whose certificate has expired: %w", err)
	}
	return nil
}

const (
	maxLoginTime = 10 * time.Minute // upper bound for opening a session on a slow machine
	// The certificates that are signed in advance cover a year.
	deviceStep  = home.DeviceLease - deviceRenewAhead
	deviceSteps = 7
	// Under an untrusted clock they cover five years, because the node may be about to learn
	// that it was in storage.
	deviceStepsUntrusted = 31
)

// signAhead signs and remembers a user's future device certificates, and returns them.
func (d *Devices) signAhead(network identity.NetworkID, user identity.UserID, keys chat.Keys, begin, now time.Time) []identity.Certificate {
	next := signedAhead{at: time.Now()}
	end := now.Add(home.DeviceLease)
	steps := deviceSteps
	if !d.Clock.Trusted() {
		steps = deviceStepsUntrusted
	}
	for range steps {
		c, err := identity.IssueDevice(network, keys.User, keys.Device, identity.Certificate{
			Subject: user[:], Generation: keys.Chain.Leaf().Generation, NotBefore: begin, NotAfter: end,
		})
		if err == nil {
			next.certs = append(next.certs, c)
		}
		begin, end = begin.Add(time.Minute), end.Add(deviceStep)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.next == nil {
		d.next = map[identity.UserID]signedAhead{}
	}
	d.next[user] = next
	return next.certs
}

// dueCertificates returns, for each user whose keys are unlocked, the pre-signed certificate to
// use at the given time. It forgets the certificates of locked users, unless their login may
// still be in progress. In that case loginPending is true.
func (d *Devices) dueCertificates(at time.Time) (out []identity.Certificate, loginPending bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for user, next := range d.next {
		if !d.Unlocked(user) {
			if time.Since(next.at) > maxLoginTime {
				delete(d.next, user)
			} else {
				loginPending = true
			}
			continue
		}
		for i, c := range next.certs {
			if c.NotAfter.After(at.Add(deviceRenewAhead)) || i == len(next.certs)-1 {
				out = append(out, c)
				break
			}
		}
	}
	return out, loginPending
}

// KeepRenewed keeps a device's certificate renewed for as long as the user's keys stay
// unlocked, just as a login does. It is for keys that were unlocked without the password, so it
// does not update the keystore.
func (d *Devices) KeepRenewed(user identity.UserID, keys chat.Keys) {
	if len(keys.Chain) > 0 && !keys.Visiting() {
		d.signAhead(d.Roster.Root().ID(), user, keys, d.deviceBegin(keys.Chain.Leaf()), d.now())
		d.renewUnlocked()
	}
}

// renewUnlocked renews the device certificates of unlocked users that expire soon or have
// expired. It returns true if a login is in progress, in which case the caller should call
// again soon.
func (d *Devices) renewUnlocked() (soon bool) {
	now := d.now()
	certs, soon := d.dueCertificates(now)
	for _, c := range certs {
		known, ok := d.Roster.Device(c.DeviceID())
		user, _ := d.Roster.User(c.UserID())
		parents := d.Roster.UserChain(c.UserID(), user.Key)
		lasts := ok && (known.Chain.Leaf().NotAfter.After(now.Add(deviceRenewAhead)) || !c.NotAfter.After(known.Chain.Leaf().NotAfter))
		if lasts || parents == nil || user.Key.ID() != c.Issuer {
			continue
		}
		if err := d.publish(roster.Certificate(append(identity.Chain{c}, parents...))); err != nil {
			d.Log.Warn("a device was not renewed", "err", err)
		}
	}
	return soon
}
