package home

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/roster"
)

// DeviceLease is how long the certificate of a device (a user's key on one node) is valid,
// unless it is renewed with the user's password or API token. This expiry cuts off a lost
// device even where no revocation arrives.
const DeviceLease = 90 * 24 * time.Hour

// DeviceEnd returns the expiry of a device certificate issued at now. It is never later than
// that of the user's certificate.
func DeviceEnd(now time.Time, user identity.Certificate) time.Time {
	if end := now.Add(DeviceLease); end.Before(user.NotAfter) {
		return end
	}
	return user.NotAfter
}

// A NewUser describes a user whose keys are to be stored on this node.
type NewUser struct {
	ID       identity.UserID
	Key      identity.PrivateKey
	Chain    identity.Chain // the user's certificate, followed by its issuers'
	Name     string
	Password []byte
	Roster   *roster.Roster       // the network's members, for checking that the name is free; nil skips the check
	NamedBy  *identity.PrivateKey // signs the name; if nil, the user's new device does
	Now      time.Time            // when the device's lease begins; if zero, with the user's certificate
	Visit    *Visit               // the device, in place of one that Key certifies; see HostVisit
}

// Host adds a certified user to this node: it creates a device key, stores the keystore (the
// user's password-encrypted keys), and queues the certificates and the name for publication.
// The caller holds the lock that Act takes.
func (h *Home) Host(ctx context.Context, u NewUser) error {
	if h.Hosts(u.ID) {
		return fmt.Errorf("home: host user: %w", ErrExists)
	}
	if err := h.FreeName(u.Name, u.Roster); err != nil {
		return err
	}
	dev, err := h.Accounts.newDevice(ctx, h.Network().ID, u)
	if err != nil {
		return err
	}
	by := dev.key
	if u.NamedBy != nil {
		by = *u.NamedBy
	}
	err = h.change(func() error { return errors.Join(h.addHosted(dev), h.publishName(by, u.ID, u.Name)) })
	if err == nil {
		h.reserveName(u.ID, u.Name)
	}
	return err
}

// Invited queues for publication the certificate chain and name of a user whose join link was
// created here. The caller holds the lock that Act takes.
func (h *Home) Invited(by identity.PrivateKey, user identity.UserID, name string, chain identity.Chain) error {
	return h.InvitedMany(by, []Invitee{{user, name, chain}})
}

// A device is a user's newly created key on this node, with its certificates.
type device struct {
	user  identity.UserID
	key   identity.PrivateKey
	chain identity.Chain // the certificates of the device, the user, and the user's issuers
}

// newDevice creates a device for the user and saves the keystore. Hashing the password takes
// seconds on a small machine.
func (a *Accounts) newDevice(ctx context.Context, network identity.NetworkID, u NewUser) (device, error) {
	if err := u.checkPassword(a); err != nil {
		return device{}, fmt.Errorf("home: seal keys: %w", err)
	}
	leaf := u.Chain.Leaf()
	begin := leaf.NotBefore
	if u.Now.After(begin) {
		begin = u.Now
	}
	d, sealed, err := certifyDevice(ctx, network, u, DeviceEnd(begin, leaf))
	if err != nil {
		return device{}, err
	}
	return d, a.SaveKeystore(u.ID, sealed)
}

// certifyDevice creates a device whose certificate has the given expiry, and returns it with
// the encrypted keystore.
func certifyDevice(ctx context.Context, network identity.NetworkID, u NewUser, expiry time.Time) (d device, sealed []byte, err error) {
	key, cert, err := u.device(network, expiry)
	if err != nil {
		return d, nil, err
	}
	d = device{u.ID, key, append(identity.Chain{cert}, u.Chain...)}
	sealed, err = chat.SealKeys(ctx, u.ID, u.Password, chat.Keys{User: u.Key, Device: key, Chain: d.chain}, KeyCost())
	return d, sealed, err
}

// checkPassword applies the rules for a new password. A visitor's is not new.
func (u NewUser) checkPassword(a *Accounts) error {
	if u.Visit != nil {
		return nil
	}
	return a.checkPassword(u.ID, u.Name, u.Password)
}

func (u NewUser) device(network identity.NetworkID, expiry time.Time) (key identity.PrivateKey, cert identity.Certificate, err error) {
	if u.Visit != nil {
		return u.Visit.Device, u.Visit.Certificate, nil
	}
	key, err = identity.NewPrivateKey()
	if err != nil {
		return key, cert, err
	}
	leaf := u.Chain.Leaf()
	cert, err = identity.IssueDevice(network, u.Key, key, identity.Certificate{
		Subject: u.ID[:], Generation: leaf.Generation, NotBefore: leaf.NotBefore, NotAfter: expiry,
	})
	return key, cert, err
}

// addHosted records that this node hosts the device's user, and queues the certificates for
// publication. The caller holds mu.
func (h *Home) addHosted(d device) error {
	h.state.Users = append(h.state.Users, hosted{ID: d.user, Key: d.chain[1].Key})
	return h.publish(roster.Certificate(d.chain[1:]), roster.Certificate(d.chain))
}

// ReplaceKeys gives a hosted user new keys of a later generation. The old keystore and its
// vault of message secrets are set aside, that is, moved to a numbered subdirectory. The caller
// holds the lock that Act takes.
func (h *Home) ReplaceKeys(ctx context.Context, u NewUser) error {
	if err := u.checkPassword(h.Accounts); err != nil {
		return fmt.Errorf("home: replace keys: %w", err)
	}
	if !h.Hosts(u.ID) {
		return fmt.Errorf("home: replace keys: %w", chat.ErrNotFound)
	}
	dev, sealed, err := certifyDevice(ctx, h.Network().ID, u, u.Chain.Leaf().NotAfter)
	if err != nil {
		return err
	}
	replacement := h.Accounts.replacementCount(u.ID) + 1
	if err := h.Accounts.writeNextKeystore(u.ID, replacement, sealed); err != nil {
		return err
	}
	err = h.change(func() error {
		at := h.hostedIndex(u.ID)
		h.state.Users[at].Key, h.state.Users[at].Aside = u.Chain.Leaf().Key, replacement
		return errors.Join(h.publish(roster.Certificate(u.Chain[1:]), roster.Certificate(u.Chain), roster.Certificate(dev.chain)), h.publishName(dev.key, u.ID, u.Name))
	})
	if err != nil {
		return err
	}
	h.Accounts.retired.Delete(u.ID)
	return h.Accounts.finishReplacement(u.ID)
}

// countReplacement increments the number of times that a user's keys were replaced, and returns
// the new count. Before it saves the count, it calls the function prepare with that count, to
// write the new keystore.
func (h *Home) countReplacement(user identity.UserID, prepare func(replacement uint32) error) (replacement uint32, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	at := h.hostedIndex(user)
	if at < 0 {
		return 0, chat.ErrNotFound
	}
	replacement = h.state.Users[at].Aside + 1
	if err := prepare(replacement); err != nil {
		return 0, err
	}
	return replacement, h.changeLocked(func() error {
		h.state.Users[at].Aside = replacement
		return nil
	})
}

// hostedIndex returns a user's index in h.state.Users, or -1. The caller holds mu.
func (h *Home) hostedIndex(user identity.UserID) int {
	return slices.IndexFunc(h.state.Users, func(u hosted) bool { return u.ID == user })
}

// hostedUsers returns a copy of the state file's list of hosted users.
func (h *Home) hostedUsers() []hosted {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.state.Users)
}

// Hosts reports whether a user's keys are stored on this node.
func (h *Home) Hosts(user identity.UserID) bool {
	return slices.ContainsFunc(h.hostedUsers(), func(u hosted) bool { return u.ID == user })
}

// HostedKeys returns the public keys of the users hosted on this node.
func (h *Home) HostedKeys() (keys []identity.PublicKey) {
	for _, u := range h.hostedUsers() {
		keys = append(keys, u.Key)
	}
	return keys
}
