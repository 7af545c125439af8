package delivery

import (
	"context"
	"errors"
	"maps"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/standing"
)

// holdsBack tells whether a message has to wait because its sender's key has ended. It
// waits and is not dropped: a certificate can be renewed, and a revocation undone.
func (ib *inbox) holdsBack(o *Opening, m *envelope.Opened) bool {
	st, _ := ib.epochs.Standing.Of(m.Device)
	t := m.Inner.Type
	if st > standing.InTime && (isVisible(t) || t == content.TypeRoom || t == content.TypeStart) {
		o.lateOf = m.User
	}
	if st == standing.Stale && !o.lateOf.IsZero() {
		o.keyless = m.Device
	}
	if archive := st != standing.None && ib.epochs.IsArchive(m.Epoch); archive || st != standing.Replaced {
		return !st.Opens(archive)
	}
	// The old key may be stolen. It adds only what is shown with a warning, and changes nothing that is here.
	switch t {
	case content.TypeStart:
		return false
	case content.TypeText, content.TypeFile, content.TypeLocation:
		var r history.Record
		return m.User == ib.User || r.FillContent(m.Inner) == nil && r.Live()
	}
	return true
}

// oldKey tells whether the key of a message's sender has ended.
func (ib *inbox) oldKey(m *envelope.Opened) bool {
	st, _ := ib.epochs.Standing.Of(m.Device)
	return st != standing.None
}

// noteUnknown looks whether a bundle waits for want of its sender's key, and whether that has ended.
func (ib *inbox) noteUnknown(o *Opening, err error) {
	if unknown, ok := errors.AsType[*envelope.UnknownDevice](err); ok {
		o.keyless = unknown.Device
		if st, chain := ib.epochs.Standing.Of(unknown.Device); st != standing.None {
			o.lateOf = chain.Leaf().UserID()
		}
	}
}

// noteHeld keeps count of what is held back, after each attempt to open a bundle.
func (ib *inbox) noteHeld(o *Opening, ev chat.Arrived, waits bool) {
	from := o.lateOf
	o.lateOf = identity.UserID{}
	_, was := ib.heldBack[ev.ID]
	is := waits && !from.IsZero() && ib.rules.apart(from) == "" && (was || len(ib.heldBack) < chat.MaxPending)
	if is == was {
		return
	}
	if !o.heldChanged {
		o.heldChanged = true
		o.T.Finally(func(context.Context) { ib.screens.Tell(chat.Update{Kind: chat.UpdateArchive}) })
	}
	if !is {
		delete(ib.heldBack, ev.ID)
		return
	}
	ib.heldBack[ev.ID] = from
	if in := identity.With(from); from != ib.User && !ib.arch.Archives() && ib.hist.Convs[ib.hist.ConvOf(in)] == nil {
		_, c := ib.hist.Conv(o.T, in) // where the web app shows the notice
		c.AtMS, c.At = ib.NowMS(), ib.Cfg.Clock.Elapsed().Milliseconds()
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
func (ib *inbox) noteUnopened(o *Opening, ev chat.Arrived, waits bool) {
	device := o.keyless
	if o.keyless = (identity.DeviceID{}); !ib.arch.Archives() {
		return
	}
	switch name := recUnopened + ev.ID.String(); {
	case ib.recs.Has(name) && !waits:
		ib.recs.Set(o.T, name, nil)
	case !ib.recs.Has(name) && waits && device != identity.DeviceID{}:
		if o.unopened == 0 { // counted once for the batch
			for range ib.recs.Records(recUnopened) {
				o.unopened++
			}
		}
		if o.unopened < maxUnopened {
			o.unopened++
			ib.recs.Set(o.T, name, unopened{device, ib.Elapsed()})
		}
	}
}

// Unopened lists them by device.
func (ib *inbox) Unopened() (out []chat.ArchiveGap) {
	counts := map[identity.DeviceID]int{}
	for name := range ib.recs.Records(recUnopened) {
		var u unopened
		if ib.recs.Read(name, &u) && ib.Elapsed()-u.Since >= unopenedAfter {
			counts[u.Device]++
		}
	}
	for _, d := range slices.SortedFunc(maps.Keys(counts), identity.DeviceID.Compare) {
		out = append(out, chat.ArchiveGap{ArchiveEntry: chat.ArchiveEntry{Ref: chat.Ref{Device: d}}, Missing: counts[d], Unopened: true})
	}
	return out
}

// HeldBack lists by sender what waits because their key has ended.
func (ib *inbox) HeldBack() (out []chat.Refused) {
	counts := map[identity.UserID]int{}
	for _, u := range ib.heldBack {
		counts[u]++
	}
	for _, u := range slices.SortedFunc(maps.Keys(counts), identity.UserID.Compare) {
		out = append(out, chat.Refused{Code: chat.RefusedOldKey, Count: counts[u], From: []chat.Person{ib.rules.people.Person(u)}})
	}
	return out
}
