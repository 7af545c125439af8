package items

import (
	"encoding/binary"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
)

// NewKey names the keys of a user in ItemRecord.Met, if the user has replaced them or restored
// a device from a backup, and something can be encrypted for them.
func (sh *Shelf) NewKey(u identity.UserID) (key [4]byte, is bool) {
	var sum uint32
	for _, d := range sh.Cfg.Roster.Devices(u) {
		if !freshSince(d).IsZero() && sh.epochs.PrekeyOf(d) != nil {
			sum, is = sum+binary.BigEndian.Uint32(d.ID[:])+restoredAt(d), true
		}
	}
	binary.BigEndian.PutUint32(key[:], sum)
	return key, is
}

func restoredAt(d chat.Device) (at uint32) {
	for _, p := range d.Prekeys {
		at = max(at, prekey.RestoredAt(p.Number))
	}
	return at
}

// freshSince is when a device was restored or made for a replaced key; zero if neither.
func freshSince(d chat.Device) time.Time {
	if at := restoredAt(d); at > 0 {
		return prekey.RestoreTime(at)
	}
	if d.Chain.Parents().Leaf().Generation > 1 {
		return d.Chain.Leaf().NotBefore
	}
	return time.Time{}
}

// For narrows a repetition in a room to some members.
func (p Plan) For(users []identity.UserID) Plan {
	p.only = users
	return p
}

// admitSaved tells whether a saved version counts. When a room's only moderator gets a new
// key, only plain members have the files. So for a while a new key takes copies from them.
func (sh *Shelf) admitSaved(r *history.Record) bool {
	if _, attached := content.AttachedTo(r.Item.Space); attached {
		return true // whoever may write an item may attach its file
	}
	if rooms.Kept(sh.rooms, r.To(), sh.author(r), envelope.Ref{Epoch: r.Sealed.Epoch, Slot: r.Sealed.Slot, Index: r.Sealed.Index}) {
		return true
	}
	d, _ := sh.Cfg.Roster.Device(sh.Device)
	isNew := chat.CredentialTime(sh.Cfg.Clock).Sub(freshSince(d)) < 2*sh.Cfg.MaxTTL
	r.Item.Copy = isNew && !r.Late && r.Item.Lasting.Repeats > 0 && Copied(r)
	return r.Item.Copy
}

// Copied tells whether a plain member may send a version to a new key: none that erases anything.
func Copied(r *history.Record) bool {
	return len(r.Item.Body) > 0 && r.Item.Space != content.SavedSpace+"/rule"
}
