package delivery

import (
	"cmp"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/prekey"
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
	claimDenied               // a device of the person must not get it
)

func (c claim) barred() bool { return c == claimConsent || c == claimDenied }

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

// A reach is how far a message has come with one recipient, by the receipts of their devices.
type reach struct {
	encrypted bool // for some device
	stored    bool // on some device, now or before it lost data
	had       bool // by the person
	served    bool // to a client that has not confirmed it
	burned    bool
	marked    bool               // the sender has been asked
	verified  bool               // the sender had verified the key for which it was encrypted, and that was replaced
	agreed    identity.PublicKey // the key to which the sender has agreed, until it is encrypted for that

	oldDevice bool // a device for which it was encrypted is still valid
	lacking   bool // such a device does not have it
	newDevice bool // the person has a device for which it was not encrypted
	sameKey   bool // it was encrypted for a device under the person's present key
}

func (ob *outbox) reachOf(r *history.Record, u identity.UserID, entries []history.DeviceRecord) (re reach) {
	user, _ := ob.Cfg.Roster.User(u)
	devices := ob.Cfg.Roster.Devices(u)
	valid := 0
	for _, d := range entries {
		re.encrypted = re.encrypted || !d.ID.IsZero()
		re.stored = re.stored || d.Got || d.Lost
		re.had = re.had || r.ReachedPerson(d)
		re.served = re.served || d.Served
		re.burned = re.burned || r.BurnedOn(d.ID)
		re.agreed = cmp.Or(re.agreed, d.AgreedKey)
		re.verified = re.verified || d.WasVerified
		re.marked = re.marked || d.AwaitsConsent
		re.sameKey = re.sameKey || ob.epochs.Standing.WasUnder(d.ID, user.Key)
		if slices.ContainsFunc(devices, func(of chat.Device) bool { return of.ID == d.ID }) {
			valid++
			re.lacking = re.lacking || !r.CompleteOn(d)
		}
	}
	re.oldDevice = valid > 0
	re.sameKey = re.sameKey || re.oldDevice
	// A device counts even without a prekey, because another member's epoch may include it.
	re.newDevice = valid < len(devices)
	return re
}

// claimOf judges one recipient, whose entries of r.Devices are given.
func (ob *outbox) claimOf(r *history.Record, u identity.UserID, entries []history.DeviceRecord) claim {
	if u == ob.User {
		return claimServed // a note
	}
	re := ob.reachOf(r, u, entries)
	switch {
	case re.burned, ob.mayHaveForgottenDeletion(entries):
		return claimDenied
	case !re.newDevice, re.had && re.lacking, re.had && ob.mayRepeatState(r, u, re), r.Live() && re.oldDevice:
		return claimServed
	case re.had:
		return claimDenied
	case re.agreed != identity.PublicKey{}:
		return ob.claimAfterConsent(u, re)
	case r.Type == chat.TypeEdit:
		return ob.claimOfEdit(r, u, re)
	case re.encrypted && !r.Live() && !r.Remark():
		return ob.claimOfMessage(r, u, re)
	}
	return ob.claimWithoutAsking(r, u, re)
}

// mayHaveForgottenDeletion reports whether a device that has deleted a message was ever restored.
// Any other drops a further copy by itself.
func (ob *outbox) mayHaveForgottenDeletion(entries []history.DeviceRecord) bool {
	return slices.ContainsFunc(entries, func(d history.DeviceRecord) bool {
		if !d.Deleted {
			return false
		}
		device, _ := ob.Cfg.Roster.Device(d.ID)
		return prekey.RestoredAt(newestNumber(device)) > 0
	})
}

// erasedByReader reports whether a message, or the one that it edits, was deleted or has burned at a reader.
func (ob *outbox) erasedByReader(r *history.Record, reader chat.Device) bool {
	if r.Type == chat.TypeEdit {
		edited, _ := ob.hist.Named(nil, *r.Talk.About)
		r = cmp.Or(edited, r)
	}
	deleted := slices.ContainsFunc(r.Devices, func(d history.DeviceRecord) bool { return d.ID == reader.ID && d.Deleted })
	return deleted || burnedAt(r, reader.User)
}

// claimAfterConsent asks the sender again if the person's key has changed once more.
func (ob *outbox) claimAfterConsent(u identity.UserID, re reach) claim {
	if user, _ := ob.Cfg.Roster.User(u); user.Key != re.agreed {
		return claimConsent
	}
	return claimOwed
}

// mayRepeatState reports whether a person's new device may read an item or a live position that
// they have had, when it is encrypted for somebody else.
func (ob *outbox) mayRepeatState(r *history.Record, u identity.UserID, re reach) bool {
	if r.Item == nil && !r.Live() {
		return false
	}
	getsItAnyway := r.Saved() && !ob.people.Outgrown(u) // from package drawer
	return re.sameKey || getsItAnyway
}

// claimWithoutAsking judges a new device where the sender is not asked: the content has no entry
// in a chat, or was never encrypted for the person. Where a message would wait for consent, such
// content is withheld. Verifying the new key releases the items that no device of the person has confirmed.
func (ob *outbox) claimWithoutAsking(r *history.Record, u identity.UserID, re reach) claim {
	withheld := re.encrypted && !re.sameKey && ob.claimOfMessage(r, u, re).barred()
	if withheld && r.Item != nil && !re.stored {
		// Only a verified key outweighs a call for help that is still on its way.
		emergency := r.Item.Personal && r.Prec == bundle.Flash && !re.verified
		withheld = !emergency && !r.Saved() && !ob.people.WithKey(chat.Person{ID: u}).Verified
	}
	switch {
	case withheld:
		return claimDenied
	case !ob.people.Outgrown(u):
		return claimOwed
	case re.sameKey, !re.encrypted:
		return claimServed
	}
	return claimDenied
}

// claimOfMessage judges a person who has a new device, and is not known to have had the message.
func (ob *outbox) claimOfMessage(r *history.Record, u identity.UserID, re reach) claim {
	unreported := re.stored && !r.FetchesTold
	mayHaveBurned := re.stored && r.Burn > 0 // the receipt may have been lost with the node
	mayHaveRead := re.stored && ob.Cfg.Policies.Policy(u).NoReadReceipts != ""
	switch {
	case re.lacking: // the old device, under the same key, needs it anyway
		return claimOwed
	case re.marked, mayHaveBurned:
		return claimConsent
	case unreported && re.oldDevice:
		return claimDenied // otherwise linking a node would bring up the whole history
	case unreported:
		return claimConsent
	case re.sameKey:
		return claimOwed
	case mayHaveRead, re.served, re.verified, ob.people.Outgrown(u), ob.Cfg.Policies.Policy(ob.User).Hardened:
		return claimConsent
	}
	return claimNewKey
}

// claimOfEdit lets the latest edit follow a person where its message does. An edit has the whole text.
func (ob *outbox) claimOfEdit(edit *history.Record, u identity.UserID, re reach) claim {
	if re.lacking || !re.encrypted {
		return claimOwed
	}
	r, _ := ob.hist.Named(nil, *edit.Talk.About)
	switch {
	case r == nil, r.Talk.EditRow != edit.Msg:
		return claimDenied
	case r.Synced && !re.sameKey: // only the device that sent it knows who had it
		return claimDenied
	case ob.claimOf(r, u, entriesByRecipient(r)[u]).barred():
		return claimDenied
	}
	return claimOwed
}

// burnedAt reports whether a message was read, and so has burned, on any device of a user.
func burnedAt(r *history.Record, u identity.UserID) bool {
	return r.Burn > 0 && slices.ContainsFunc(r.Devices, func(d history.DeviceRecord) bool {
		return d.Read && !d.Own && recipientOf(r, d) == u
	})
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
	slices.SortFunc(addressees, identity.UserID.Compare)
	allowed := func(u identity.UserID) bool { return !ob.claimOf(r, u, entries[u]).barred() }
	return func(d history.DeviceRecord) bool {
		if d.Own {
			return slices.ContainsFunc(addressees, allowed)
		}
		u := recipientOf(r, d)
		_, addressed := slices.BinarySearchFunc(addressees, u, identity.UserID.Compare)
		return addressed && allowed(u)
	}
}
