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

// oldKeys decides about bundles whose sender's key has ended or is unknown, and tracks those that wait.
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

	heldBack  map[bundle.ID]heldBack // waiting because of their sender's key
	strangers map[bundle.ID]int64    // from an unknown sender: since when, in s of Clock.Elapsed
	releasing identity.UserID        // whose held-back messages the user has asked for
}

// holdsBack tells whether a message has to wait because its sender's key has ended. It
// waits and is not dropped: a certificate can be renewed, and a revocation undone.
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
	// The old key may be stolen. By itself it adds only what is shown with a warning, and removals.
	replaced, asked := st == standing.Replaced, ks.releasing == m.User
	switch {
	case t == content.TypeStart:
		return false
	case t == content.TypeRoom:
		p := rooms.PreviewOf(ks.rooms, m)
		o.preview = p
		if !p.More && len(p.Removes) == 0 {
			o.endedKeySender = identity.UserID{} // nobody misses it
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

// onlyAdds tells whether a message changes nothing that is here, and can bear a warning.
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

// whileReleasing runs open with the user's consent to see a sender's held-back messages.
func (ks *oldKeys) whileReleasing(from identity.UserID, open func()) {
	ks.releasing = from
	open()
	ks.releasing = identity.UserID{}
}

// forgetStranger is called for a bundle that was purged or has expired.
func (ks *oldKeys) forgetStranger(id bundle.ID) { delete(ks.strangers, id) }

// heldBack describes a bundle that waits because its sender's key has ended.
type heldBack struct {
	from identity.UserID
	rooms.Preview
}

// oldKey tells whether the key of a message's sender has ended.
func (ks *oldKeys) oldKey(m *envelope.Opened) bool {
	st, _ := ks.epochs.Standing.Of(m.Device)
	return st != standing.None
}

// noteUnknown looks whether a bundle waits for want of its sender's key, and whether that has ended.
func (ks *oldKeys) noteUnknown(o *Opening, err error) {
	if unknown, ok := errors.AsType[*envelope.UnknownDevice](err); ok {
		o.keyless = unknown.Device
		if st, chain := ks.epochs.Standing.Of(unknown.Device); st != standing.None {
			o.endedKeySender = chain.Leaf().UserID()
		}
	}
}

// noteHeld keeps count of what is held back, after each attempt to open a bundle.
func (ks *oldKeys) noteHeld(o *Opening, ev chat.Arrived, waits bool) {
	from, preview := o.endedKeySender, o.preview
	o.endedKeySender, o.preview = identity.UserID{}, rooms.Preview{}
	old, was := ks.heldBack[ev.ID]
	is := waits && !from.IsZero() && ks.rules.separatingGroup(from) == "" && (was || len(ks.heldBack) < chat.MaxPending)
	if is == was && (!is || slices.Equal(old.Removes, preview.Removes)) {
		return
	}
	if !o.heldChanged {
		o.heldChanged = true
		o.T.Finally(func(context.Context) { ks.screens.Tell(chat.Update{Kind: chat.UpdateArchive}) })
	}
	if !is {
		delete(ks.heldBack, ev.ID)
		return
	}
	ks.heldBack[ev.ID] = heldBack{from, preview}
	if in := identity.With(from); from != ks.User && !ks.arch.Archives() && ks.hist.Convs[ks.hist.ConvOf(in)] == nil {
		_, c := ks.hist.Conv(o.T, in) // where the web app shows the notice
		c.AtMS, c.At = ks.NowMS(), ks.Cfg.Clock.Elapsed().Milliseconds()
	}
}

// strangerAfter is for how many seconds a certificate may trail the mail before the user is told.
const strangerAfter = 600

// noteStranger notes since when a bundle waits for a device that this node has never known as
// valid. It may have been revoked before its certificate came.
func (ks *oldKeys) noteStranger(o *Opening, ev chat.Arrived) {
	if _, known := ks.strangers[ev.ID]; !known && o.keyless != (identity.DeviceID{}) && o.endedKeySender.IsZero() && len(ks.strangers) < chat.MaxPending {
		ks.strangers[ev.ID] = ks.Elapsed()
	} else if o.keyless == (identity.DeviceID{}) {
		delete(ks.strangers, ev.ID)
	}
}

// recUnopened + bundle is an unopened. It outlasts the bundle, which may expire.
const recUnopened = "unopened/"

// An unopened is a copy for the archive that is not opened for want of a valid key of its sender.
type unopened struct {
	Device identity.DeviceID `cbor:"1,keyasint"`
	Since  int64             `cbor:"2,keyasint"` // s of Clock.Elapsed
}

const (
	maxUnopened = 1024
	// unopenedAfter is for how many seconds a certificate may trail the mail without a gap being reported.
	unopenedAfter = 60
)

// noteUnopened keeps an archive user's list up to date, after an attempt to open a bundle.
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
		if o.unopened == 0 { // counted once for the batch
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

// Unopened lists them by device.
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

// HeldBack lists by sender what waits because their key has ended, and by room the removals among it.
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
