package delivery

import (
	"context"
	"errors"
	"maps"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/standing"
	"outrider/node/chat/rooms"
)

// oldKeys decides whether to open a bundle (an encrypted message) whose sender's key is unknown
// or has ended. A key ends when it expires, is revoked or is replaced. A bundle that is not
// opened for that reason is held back: it stays in the store and is tried again later. oldKeys
// also keeps track of these bundles, so that the user can be told about them.
type oldKeys struct {
	history.Owner
	hist    *history.History
	recs    *history.Records
	people  *epochs.People
	arch    *epochs.Archive
	epochs  *epochs.Epochs
	rooms   *rooms.Rooms
	rules   *Rules
	screens *screens
	holds   *heldReceipts

	heldBack  map[bundle.ID]heldBack // the bundles that wait because their sender's key has ended
	strangers map[bundle.ID]int64    // when each bundle from an unknown device began to wait, in seconds of Clock.Elapsed
	releasing identity.UserID        // the sender whose held-back messages the user has asked to see; zero outside whileReleasing
}

// holdsBack reports whether a message must wait because its sender's key has ended. The message
// is not dropped, because a certificate can be renewed and a revocation undone.
//
// The decision depends on the key's standing. InTime means that the bundle arrived while the
// key was valid. Replaced and Late mean that it arrived after the key was replaced, or after it
// was revoked or expired, but may have been in transit since before. Stale means that it
// arrived too late even for that.
func (ks *oldKeys) holdsBack(o *Opening, m *envelope.Opened) bool {
	st, _ := ks.epochs.Standing.Of(m.Device)
	t := m.Inner.Type
	if st > standing.InTime && (isVisible(t) || t == content.TypeRoom || t == content.TypeStart) {
		o.endedKeySender = m.User
	}
	if st == standing.Stale && !o.endedKeySender.IsZero() {
		o.keyless = m.Device
	}
	if archive := st != standing.None && ks.epochs.IsArchive(m.Epoch); archive || st != standing.Replaced && st != standing.Late {
		return !st.Opens(archive)
	}
	// The standing is Replaced or Late, so the key may have been stolen. Epoch starts, which
	// carry a conversation's key, are let through. Beyond those, a replaced key is accepted for
	// removals from a room, and for new content, which is shown with a warning. Anything else
	// that is opened needs the user's request, or another room member's confirmation of the
	// message.
	replaced, asked := st == standing.Replaced, ks.releasing == m.User
	switch {
	case t == content.TypeStart:
		return false
	case t == content.TypeRoom:
		p := rooms.PreviewOf(ks.rooms, m)
		o.preview = p
		if !p.More && len(p.Removes) == 0 {
			o.endedKeySender = identity.UserID{} // it changes nothing in the room, so the user is not told that it waits
		}
		ks.epochs.Standing.Believed = replaced && (asked || !p.More && len(p.Removes) > 0)
		return !ks.epochs.Standing.Believed
	case !isVisible(t) || m.User == ks.User:
		return true
	case replaced && (asked || onlyAdds(m)), rooms.Witnessed(ks.rooms, envelope.Ref{Epoch: m.Epoch, Slot: m.Slot, Index: m.Index}, m.User):
		return false
	}
	o.unverified = asked && onlyAdds(m) && ks.holds.heldCount() < MaxHeld
	return !o.unverified
}

// onlyAdds reports whether a message is a new text, file or fixed location. Such a message
// changes nothing that is already stored, and can be shown with a warning. A live position does
// not qualify, because it replaces the previous one.
func onlyAdds(m *envelope.Opened) bool {
	switch m.Inner.Type {
	case content.TypeText, content.TypeFile, content.TypeLocation:
		var r history.Record
		return r.FillContent(m.Inner) != nil || !r.Live()
	}
	return false
}

// heldFrom lists the bundles of a sender that are held back.
func (ks *oldKeys) heldFrom(from identity.UserID) (ids []bundle.ID) {
	for id, h := range ks.heldBack {
		if h.from == from {
			ids = append(ids, id)
		}
	}
	return ids
}

// whileReleasing calls the given function with the user's consent to see one sender's held-back
// messages in effect.
func (ks *oldKeys) whileReleasing(from identity.UserID, open func()) {
	ks.releasing = from
	open()
	ks.releasing = identity.UserID{}
}

// forgetStranger stops tracking a bundle from an unknown device, after the bundle was purged or
// has expired.
func (ks *oldKeys) forgetStranger(id bundle.ID) { delete(ks.strangers, id) }

// heldBack describes a bundle that waits because its sender's key has ended.
type heldBack struct {
	from identity.UserID
	rooms.Preview
}

// oldKey reports whether the key of a message's sender has ended.
func (ks *oldKeys) oldKey(m *envelope.Opened) bool {
	st, _ := ks.epochs.Standing.Of(m.Device)
	return st != standing.None
}

// noteUnknown examines the error from opening a bundle. If the sending device is unknown, it
// records that device in o. If the device was valid earlier, it also records the device's user.
func (ks *oldKeys) noteUnknown(o *Opening, err error) {
	if unknown, ok := errors.AsType[*envelope.UnknownDevice](err); ok {
		o.keyless = unknown.Device
		if st, chain := ks.epochs.Standing.Of(unknown.Device); st != standing.None {
			o.endedKeySender = chain.Leaf().UserID()
		}
	}
}

// noteHeld updates ks.heldBack after each attempt to open a bundle, and notifies the user's
// clients of a change. The last argument is true if the bundle still waits.
func (ks *oldKeys) noteHeld(o *Opening, ev chat.Arrived, waits bool) {
	from, preview := o.endedKeySender, o.preview
	o.endedKeySender, o.preview = identity.UserID{}, rooms.Preview{}
	old, wasHeld := ks.heldBack[ev.ID]
	isHeld := waits && !from.IsZero() && ks.rules.separatingGroup(from) == "" && (wasHeld || len(ks.heldBack) < chat.MaxPending)
	if isHeld == wasHeld && (!isHeld || slices.Equal(old.Removes, preview.Removes)) {
		return
	}
	if !o.heldChanged {
		o.heldChanged = true
		o.T.Finally(func(context.Context) { ks.screens.Tell(chat.Update{Kind: chat.UpdateArchive}) })
	}
	if !isHeld {
		delete(ks.heldBack, ev.ID)
		return
	}
	ks.heldBack[ev.ID] = heldBack{from, preview}
	if in := identity.With(from); from != ks.User && !ks.arch.Archives() && ks.hist.Convs[ks.hist.ConvOf(in)] == nil {
		_, c := ks.hist.Conv(o.T, in) // create the direct chat, in which the web app shows the notice
		c.AtMS, c.At = ks.NowMS(), ks.Cfg.Clock.Elapsed().Milliseconds()
	}
}

// strangerAfter is how many seconds a bundle may wait for its sender's certificate before the
// user is told.
const strangerAfter = 600

// noteStranger records when a bundle began to wait for the certificate of a device that this
// node has never known as valid. The certificate may be in transit, or the device may have been
// revoked before its certificate arrived.
func (ks *oldKeys) noteStranger(o *Opening, ev chat.Arrived) {
	if _, known := ks.strangers[ev.ID]; !known && o.keyless != (identity.DeviceID{}) && o.endedKeySender.IsZero() && len(ks.strangers) < chat.MaxPending {
		ks.strangers[ev.ID] = ks.Elapsed()
	} else if o.keyless == (identity.DeviceID{}) {
		delete(ks.strangers, ev.ID)
	}
}

// recUnopened + bundle ID is the name of the record that stores a value of type unopened. The
// record remains after the bundle has expired.
const recUnopened = "unopened/"

// The type unopened describes a bundle that the archive user, who gets a copy of every message,
// cannot open because the sender has no valid key here.
type unopened struct {
	Device identity.DeviceID `cbor:"1,keyasint"`
	Since  int64             `cbor:"2,keyasint"` // when the bundle began to wait, in seconds of Clock.Elapsed
}

const (
	maxUnopened = 1024
	// unopenedAfter is how many seconds a bundle may wait for its sender's certificate before
	// it is reported as a gap in the archive.
	unopenedAfter = 60
)

// noteUnopened adds or deletes a bundle's recUnopened record after an attempt to open the
// bundle. It stores records only for an archive user.
func (ks *oldKeys) noteUnopened(o *Opening, ev chat.Arrived, waits bool) {
	device := o.keyless
	o.keyless = (identity.DeviceID{})
	if !ks.arch.Archives() {
		return
	}
	switch name := recUnopened + ev.ID.String(); {
	case ks.recs.Has(name) && !waits:
		ks.recs.Set(o.T, name, nil)
	case !ks.recs.Has(name) && waits && device != identity.DeviceID{}:
		if o.unopened == 0 { // the stored records are counted only once for each batch of bundles
			for range ks.recs.Records(recUnopened) {
				o.unopened++
			}
		}
		if o.unopened < maxUnopened {
			o.unopened++
			ks.recs.Set(o.T, name, unopened{device, ks.Elapsed()})
		}
	}
}

// Unopened returns, for each sending device, how many bundles the archive user has been unable
// to open for at least unopenedAfter seconds.
func (ks *oldKeys) Unopened() (out []chat.ArchiveGap) {
	counts := map[identity.DeviceID]int{}
	for name := range ks.recs.Records(recUnopened) {
		var u unopened
		if ks.recs.Read(name, &u) && ks.Elapsed()-u.Since >= unopenedAfter {
			counts[u.Device]++
		}
	}
	for _, d := range slices.SortedFunc(maps.Keys(counts), identity.DeviceID.Compare) {
		out = append(out, chat.ArchiveGap{ArchiveEntry: chat.ArchiveEntry{Ref: chat.Ref{Device: d}}, Missing: counts[d], Unopened: true})
	}
	return out
}

// HeldBack summarises the waiting bundles for the user. It returns an entry for each sender
// whose key has ended, one entry for all unknown senders, and an entry for each room from which
// a held-back message would remove members.
func (ks *oldKeys) HeldBack() (out []chat.Refused) {
	counts := map[identity.UserID]int{}
	removed := map[identity.Conversation][]identity.UserID{}
	for _, h := range ks.heldBack {
		counts[h.from]++
		if len(h.Removes) > 0 {
			removed[h.In] = append(removed[h.In], h.Removes...)
		}
	}
	for _, u := range slices.SortedFunc(maps.Keys(counts), identity.UserID.Compare) {
		out = append(out, chat.Refused{Code: chat.RefusedOldKey, Count: counts[u], From: []chat.Person{ks.people.Person(u)}})
	}
	unknown := chat.Refused{Code: chat.RefusedUnknownKey}
	for _, since := range ks.strangers {
		if ks.Elapsed()-since >= strangerAfter {
			unknown.Count++
		}
	}
	if unknown.Count > 0 {
		out = append(out, unknown)
	}
	for _, in := range slices.SortedFunc(maps.Keys(removed), identity.Conversation.Compare) {
		r := chat.Refused{Code: chat.RefusedRemoval, In: in, Title: ks.rooms.Name(in)}
		for _, u := range slices.Compact(slices.SortedFunc(slices.Values(removed[in]), identity.UserID.Compare)) {
			r.Count = r.Count + 1
			r.From = append(r.From, ks.people.Person(u))
		}
		out = append(out, r)
	}
	return out
}
