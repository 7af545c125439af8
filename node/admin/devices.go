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

// renewAhead is how long before its end a device is renewed.
const renewAhead = 30 * 24 * time.Hour

// Devices renews the devices of users with the user's own key, while a password has
// it open.
//
// Devices of users whose keys stay open are renewed too: for months, as those of an
// archive's reader, or whose own certificate is renewed only after they logged in.
// The user's key is there while the password is typed, so it signs ahead then. What
// it has signed is in memory alone, and goes with the keys.
type Devices struct {
	Deps
	mu   sync.Mutex
	next map[identity.UserID]signedAhead
}

type signedAhead struct {
	at    time.Time // when; the session opens a moment later
	certs []identity.Certificate
}

var _ chat.Renewer = (*Devices)(nil)

// RenewDevice renews a device that ends within 30 days, and one that still
// stands on a provisional certificate when the user has a final one. Where
// that gains nothing, as for a user whose own certificate ends, it does not.
func (d *Devices) RenewDevice(ctx context.Context, user identity.UserID, password []byte, keys chat.Keys) (chat.Keys, error) {
	if len(keys.Chain) == 0 || d.Clock.Suspect() {
		return keys, nil
	}
	leaf, now, begin := keys.Chain.Leaf(), d.Clock.Now(), d.deviceBegin(keys.Chain.Leaf())
	next := d.open(d.Roster.Root().ID(), user, keys, begin.Add(time.Minute), now) // after the one of now
	parents := d.Roster.UserChain(user, keys.User.Public())
	if parents == nil { // the device follows when the user is renewed: renewOpen
		if len(next) > 0 {
			keys.Chain = append(identity.Chain{next[0]}, keys.Chain.Parents()...)
		}
		return keys, d.reportUser(user, keys.Chain.Parents())
	}
	end := home.DeviceEnd(now, parents.Leaf())
	due := leaf.NotAfter.Before(now.Add(renewAhead)) || keys.Chain.Provisional() && !parents.Provisional()
	if !due || !end.After(leaf.NotAfter.Add(time.Hour)) {
		if _, known := d.Roster.DeviceCertificate(leaf.DeviceID()); !known { // a clock that was ahead has expired it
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
	if now, err := d.Home.Accounts.OpenKeys(ctx, user, password); err != nil || now.KEK != keys.KEK {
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

// deviceBegin is when a device's next certificate begins. Of two the one that
// begins later counts, in whole minutes; and one that begins in the future, since a
// clock was ahead, would shut the device out until then. So each begins a minute
// after the last one, whatever the clock shows.
func (d *Devices) deviceBegin(last identity.Certificate) time.Time {
	if c, known := d.Roster.DeviceCertificate(last.DeviceID()); known && c.NotBefore.After(last.NotBefore) {
		last = c
	}
	return last.NotBefore.Add(time.Minute)
}

// reportUser tells the network of a user whose certificate has ended and whom
// nobody remembers, as after years without this program: the keystore still has
// it. Whoever renews then hears of it.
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
	openingMost = 10 * time.Minute // what it takes a small board to open a session
	// The certificates that are signed ahead reach for a year.
	deviceStep  = home.DeviceLease - renewAhead
	deviceSteps = 7
)

func (d *Devices) open(network identity.NetworkID, user identity.UserID, keys chat.Keys, begin, now time.Time) []identity.Certificate {
	next := signedAhead{at: now}
	end := now.Add(home.DeviceLease)
	for range deviceSteps {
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

// now returns, for each user whose keys are open, the certificate whose time it
// is, and forgets the others. Opening tells that somebody is just logging in.
func (d *Devices) now(at time.Time) (out []identity.Certificate, opening bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for user, next := range d.next {
		if !d.Unlocked(user) {
			if at.Sub(next.at) > openingMost {
				delete(d.next, user)
			} else {
				opening = true
			}
			continue
		}
		for i, c := range next.certs {
			if c.NotAfter.After(at.Add(renewAhead)) || i == len(next.certs)-1 {
				out = append(out, c)
				break
			}
		}
	}
	return out, opening
}

// KeepRenewed renews a device for as long as its keys stay open, as after a login. It is
// for keys that were opened without the password, so it leaves the keystore as it is.
func (d *Devices) KeepRenewed(user identity.UserID, keys chat.Keys) {
	if len(keys.Chain) > 0 && !d.Clock.Suspect() {
		d.open(d.Roster.Root().ID(), user, keys, d.deviceBegin(keys.Chain.Leaf()), d.Clock.Now())
		d.renewOpen()
	}
}

// renewOpen renews the devices of users whose keys are open, if they end soon
// or have ended. It tells whether to look again soon: somebody is logging in.
func (d *Devices) renewOpen() (soon bool) {
	now := d.Clock.Now()
	certs, soon := d.now(now)
	for _, c := range certs {
		known, ok := d.Roster.Device(c.DeviceID())
		user, _ := d.Roster.User(c.UserID())
		parents := d.Roster.UserChain(c.UserID(), user.Key)
		lasts := ok && (known.Chain.Leaf().NotAfter.After(now.Add(renewAhead)) || !c.NotAfter.After(known.Chain.Leaf().NotAfter))
		if lasts || parents == nil || user.Key.ID() != c.Issuer {
			continue
		}
		if err := d.publish(roster.Certificate(append(identity.Chain{c}, parents...))); err != nil {
			d.Log.Warn("a device was not renewed", "err", err)
		}
	}
	return soon
}
