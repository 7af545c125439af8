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

// DeviceLease is how long a device lasts without its user's password or API token. It ends a
// lost one where no revocation gets through.
const DeviceLease = 90 * 24 * time.Hour

// DeviceEnd is when a device ends that is certified now: never after its user.
func DeviceEnd(now time.Time, user identity.Certificate) time.Time {
	if end := now.Add(DeviceLease); end.Before(user.NotAfter) {
		return end
	}
	return user.NotAfter
}

// A NewUser comes to live on this node.
type NewUser struct {
	ID       identity.UserID
	Key      identity.PrivateKey
	Chain    identity.Chain // the user's certificate, and whoever gave it
	Name     string
	Password []byte
	Roster   *roster.Roster       // tells which names are taken; nil: every name is free
	NamedBy  *identity.PrivateKey // signs the name; nil: the user's new device
}

// Host makes a user who was certified live on this node. The caller holds Act.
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
		h.nameGiven(u.ID, u.Name)
	}
	return err
}

// Invited notes what the network must know of a user whose link was made here. The
// caller holds Act.
func (h *Home) Invited(by identity.PrivateKey, user identity.UserID, name string, chain identity.Chain) error {
	return h.InvitedMany(by, []Invitee{{user, name, chain}})
}

// A device is a user's new device on this node, whose keys lie on the disk.
type device struct {
	user  identity.UserID
	key   identity.PrivateKey
	chain identity.Chain // device, user, and whoever certified the user
}

// newDevice makes a device of the user on this node and seals the keys under
// the password, which takes seconds on a small board.
func (a *Accounts) newDevice(ctx context.Context, network identity.NetworkID, u NewUser) (device, error) {
	if err := a.checkPassword(u.ID, u.Name, u.Password); err != nil {
		return device{}, fmt.Errorf("home: seal keys: %w", err)
	}
	leaf := u.Chain.Leaf()
	d, sealed, err := certifyDevice(ctx, network, u, DeviceEnd(leaf.NotBefore, leaf))
	if err != nil {
		return device{}, err
	}
	return d, a.SaveKeystore(u.ID, sealed)
}

// certifyDevice makes a device that lasts until end, and the keystore with its key.
func certifyDevice(ctx context.Context, network identity.NetworkID, u NewUser, end time.Time) (d device, sealed []byte, err error) {
	key, err := identity.NewPrivateKey()
	if err != nil {
		return d, nil, err
	}
	leaf := u.Chain.Leaf()
	cert, err := identity.IssueDevice(network, u.Key, key, identity.Certificate{
		Subject: u.ID[:], Generation: leaf.Generation, NotBefore: leaf.NotBefore, NotAfter: end,
	})
	if err != nil {
		return d, nil, err
	}
	d = device{u.ID, key, append(identity.Chain{cert}, u.Chain...)}
	sealed, err = chat.SealKeys(ctx, u.ID, u.Password, chat.Keys{User: u.Key, Device: key, Chain: d.chain}, KeyCost())
	return d, sealed, err
}

// addHosted makes this node a host of a user, and notes what has to be
// published. The caller holds mu.
func (h *Home) addHosted(d device) error {
	h.state.Users = append(h.state.Users, hosted{ID: d.user, Key: d.chain[1].Key})
	return h.publish(roster.Certificate(d.chain[1:]), roster.Certificate(d.chain))
}

// ReplaceKeys gives a user who lives here new keys of a later generation, and sets
// aside what the old ones sealed. The caller holds Act.
func (h *Home) ReplaceKeys(ctx context.Context, u NewUser) error {
	if err := h.Accounts.checkPassword(u.ID, u.Name, u.Password); err != nil {
		return fmt.Errorf("home: replace keys: %w", err)
	}
	if !h.Hosts(u.ID) {
		return fmt.Errorf("home: replace keys: %w", chat.ErrNotFound)
	}
	dev, sealed, err := certifyDevice(ctx, h.Network().ID, u, u.Chain.Leaf().NotAfter)
	if err != nil {
		return err
	}
	aside := h.Accounts.asideOf(u.ID) + 1
	if err := h.Accounts.prepare(u.ID, aside, sealed); err != nil {
		return err
	}
	err = h.change(func() error {
		at := h.hosted(u.ID)
		h.state.Users[at].Key, h.state.Users[at].Aside = u.Key.Public(), aside
		return errors.Join(h.publish(roster.Certificate(u.Chain[1:]), roster.Certificate(u.Chain), roster.Certificate(dev.chain)), h.publishName(dev.key, u.ID, u.Name))
	})
	if err != nil {
		return err
	}
	return h.Accounts.settle(u.ID)
}

// countAside implements hosts.
func (h *Home) countAside(user identity.UserID, prepare func(aside uint32) error) (aside uint32, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	at := h.hosted(user)
	if at < 0 {
		return 0, chat.ErrNotFound
	}
	aside = h.state.Users[at].Aside + 1
	if err := prepare(aside); err != nil {
		return 0, err
	}
	return aside, h.attempt(func() error { h.state.Users[at].Aside = aside; return nil })
}

// hosted is the place of a user in the state, or -1. The caller holds mu.
func (h *Home) hosted(user identity.UserID) int {
	return slices.IndexFunc(h.state.Users, func(u hosted) bool { return u.ID == user })
}

// hostedUsers implements hosts.
func (h *Home) hostedUsers() []hosted {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.state.Users)
}

// Hosts reports whether a user lives here.
func (h *Home) Hosts(user identity.UserID) bool {
	return slices.ContainsFunc(h.hostedUsers(), func(u hosted) bool { return u.ID == user })
}

// HostedKeys returns the public keys of the users whose keys lie here.
func (h *Home) HostedKeys() (keys []identity.PublicKey) {
	for _, u := range h.hostedUsers() {
		keys = append(keys, u.Key)
	}
	return keys
}
