package delivery

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Another encryption of a message is readable on all present devices of its recipients. This file
// decides whose devices those may be, whatever has caused the encryption.

// A claim says what a recipient's present devices may get of a message that was encrypted before.
type claim uint8

const (
	claimServed  claim = iota // no device needs another encryption, and each may read one
	claimOwed                 // the person has a new device, and never had the message
	claimNewKey               // the same, and the device is under a new key of the person
	claimConsent              // the same, but the sender has to agree first
	claimNone                 // the person has had the message, and a device of theirs must not get it
)

func (c claim) barred() bool { return c == claimConsent || c == claimNone }

// recipientOf returns the user whom an entry of r.Devices stands for, unless that is the sender.
func recipientOf(r *history.Record, d history.DeviceRecord) identity.UserID {
	if r.Kind == identity.Direct {
		return r.In
	}
	return d.User
}

// entriesByRecipient groups r.Devices, without the sender's own.
func entriesByRecipient(r *history.Record) map[identity.UserID][]history.DeviceRecord {
	by := map[identity.UserID][]history.DeviceRecord{}
	for _, d := range r.Devices {
		if u := recipientOf(r, d); !d.Own {
			by[u] = append(by[u], d)
		}
	}
	return by
}

// claimOf judges one recipient, whose entries of r.Devices are given.
func (ob *outbox) claimOf(r *history.Record, u identity.UserID, entries []history.DeviceRecord) claim {
	some := func(is func(history.DeviceRecord) bool) bool { return slices.ContainsFunc(entries, is) }
	if u == ob.User {
		return claimServed // a note
	}
	if r.Burn > 0 && some(func(d history.DeviceRecord) bool { return d.Read }) {
		return claimNone
	}
	devices := ob.Cfg.Roster.Devices(u)
	valid := func(d history.DeviceRecord) bool {
		return slices.ContainsFunc(devices, func(of chat.Device) bool { return of.ID == d.ID })
	}
	isNew := func(of chat.Device) bool {
		return !some(func(d history.DeviceRecord) bool { return d.ID == of.ID }) && ob.epochs.PrekeyOf(of) != nil
	}
	if !slices.ContainsFunc(devices, isNew) {
		return claimServed
	}
	had := some(r.ReachedPerson)
	neverEncrypted := !some(func(d history.DeviceRecord) bool { return !d.ID.IsZero() })
	// Every member gets a room's items, and a live share goes on with its next position.
	current := r.Live() || (r.Item != nil && r.Kind != identity.Direct)
	if current || neverEncrypted {
		if had || ob.people.Outgrown(u) || (r.Live() && some(valid)) {
			return claimServed
		}
		return claimOwed
	}
	if had && some(func(d history.DeviceRecord) bool { return valid(d) && !r.CompleteOn(d) }) {
		return claimServed // that device is under the same key, and still needs it
	}
	if had {
		return claimNone
	}
	user, _ := ob.Cfg.Roster.User(u)
	sameKey := some(func(d history.DeviceRecord) bool { return valid(d) || ob.epochs.Standing.WasUnder(d.ID, user.Key) })
	stored := some(func(d history.DeviceRecord) bool { return d.Got })
	unknown := stored && (!r.FetchesTold || ob.Cfg.Policies.Policy(u).NoReadReceipts != "")
	switch {
	case some(func(d history.DeviceRecord) bool { return d.AwaitsConsent }):
		return claimConsent
	case stored && r.Burn > 0: // it may have burned, and the receipt have been lost with the node
		return claimConsent
	case sameKey:
		return claimOwed
	case unknown, ob.people.Outgrown(u), ob.Cfg.Policies.Policy(ob.User).Hardened:
		return claimConsent
	}
	return claimNewKey
}

// recipients returns those of a message's addressees for whom it may be encrypted now, and whether
// that gives it to a new key.
func (ob *outbox) recipients(r *history.Record) (users []identity.UserID, newKey bool) {
	if r.Sealed == nil && len(r.Past) == 0 {
		return ob.addressees(r), false
	}
	entries := entriesByRecipient(r)
	for _, u := range ob.addressees(r) {
		if c := ob.claimOf(r, u, entries[u]); !c.barred() {
			users = append(users, u)
			newKey = newKey || c == claimNewKey
		}
	}
	return users, newKey
}

// entitled returns a function that reports whether another encryption of r may reach the device
// of an entry of r.Devices.
func (ob *outbox) entitled(r *history.Record) func(history.DeviceRecord) bool {
	addressees, entries := ob.addressees(r), entriesByRecipient(r)
	allowed := func(u identity.UserID) bool { return !ob.claimOf(r, u, entries[u]).barred() }
	return func(d history.DeviceRecord) bool {
		if d.Own {
			return slices.ContainsFunc(addressees, allowed)
		}
		u := recipientOf(r, d)
		return slices.Contains(addressees, u) && allowed(u)
	}
}
