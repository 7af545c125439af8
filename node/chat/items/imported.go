package items

import (
	"slices"
	"strconv"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/mesh/bundle"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// An emergency that a gateway has imported from a TAK server does not expire at its recipients,
// because the gateway's silence does not end it. Without a renewal it becomes unconfirmed, and then
// any member can close it. The rule is applied here, so that all views of the items agree.

// closingSpace holds personal items that close an emergency. The key is the emergency's, and the
// body is its version in decimal. Earlier releases store such items and show nothing.
const closingSpace = "sos/closed"

// recheckInterval is the time between two sweeps of an emergency that is kept without a renewal.
const recheckInterval = 10 * time.Minute

// Closing returns the draft that closes one version of an emergency wherever that is unconfirmed.
func Closing(emergency chat.Item) chat.ItemDraft {
	return chat.ItemDraft{
		To: emergency.In, Space: closingSpace, Key: emergency.Key, Personal: true,
		Body: strconv.AppendUint(nil, emergency.Version, 10), Precedence: bundle.Priority,
	}
}

// importedEvent returns the event of an imported emergency that another user has sent, or nil.
func importedEvent(r *history.Record) *cot.Event {
	if r.Out || !r.Emergency() || r.Item.Space != object.Space {
		return nil
	}
	e, err := object.Unpack(r.Item.Key, r.Item.Body)
	if err != nil || !object.IsAlert(e.Type) || !object.IsImported(&e) {
		return nil
	}
	return &e
}

// awaitRenewal makes a received version end when its renewal is overdue, so that the sweep announces the mark.
func (sh *Shelf) awaitRenewal(r *history.Record) {
	if importedEvent(r) == nil || r.Item.Lapsed {
		return
	}
	deadline := r.Ends - r.TTL + int64(object.RenewDeadline/time.Second)
	if deadline > sh.Elapsed() {
		r.Ends = min(r.Ends, deadline)
	} else {
		r.Item.Lapsed = true
	}
}

func (sh *Shelf) renewalIsOverdue(r *history.Record) bool {
	return r.Item.Lapsed || sh.Elapsed() >= r.Ends
}

// isClosed reports whether an imported emergency is unconfirmed, and a member has closed this version.
func (sh *Shelf) isClosed(r *history.Record, e *cot.Event) bool {
	if !sh.renewalIsOverdue(r) && !object.IsUnconfirmed(e) {
		return false
	}
	closings, _ := sh.current(sh.hist.ItemPrefix(closingSpace, r.Item.Key)) // after an error it stays open
	version := strconv.FormatUint(r.Version(), 10)
	return slices.ContainsFunc(closings, func(c *history.Record) bool {
		return c.To() == r.To() && string(c.Item.Body) == version
	})
}

// showClosed notifies clients of the emergencies that a new closing item has ended.
func (sh *Shelf) showClosed(closing *history.Record) {
	rows, _ := sh.current(sh.hist.ItemPrefix(object.Space, closing.Item.Key)) // clients catch up when they reload
	for _, r := range rows {
		if e := importedEvent(r); e != nil && sh.isClosed(r, e) {
			sh.Show(chat.UpdateItem, r)
		}
	}
}

// viewImported adapts the view of an imported emergency that is not closed.
func (sh *Shelf) viewImported(v *chat.Item, r *history.Record, e cot.Event) {
	v.Expires = sh.Cfg.Clock.Now().Add(object.AlertLife)
	if !sh.renewalIsOverdue(r) {
		return
	}
	marked, err := object.Pack(object.WithMark(e, e.Find(object.SourceElement).Attr("id"), true))
	if err == nil {
		v.Body = marked
	}
}

// Prolong keeps a row that the sweep is about to end, if it is an imported emergency that nobody has
// closed, and reports whether it has done so. For a user who cannot close it, such as one who has
// left its room, it lasts no longer than its sender has stated.
func (sh *Shelf) Prolong(t *history.Tx, r *history.Record, mayShare bool) bool {
	if importedEvent(r) == nil || sh.expired(r) {
		return false
	}
	age := sh.Cfg.Clock.Now().Sub(sh.stamps.Wrote(r))
	mayClose := mayShare && sh.rooms.MayWrite(r.To()) == nil
	if !mayClose && age >= time.Duration(r.TTL)*time.Second {
		return false
	}
	if !r.Item.Lapsed {
		t.Then(func() { sh.Show(chat.UpdateItem, r) })
	}
	t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: sh.hist.ExpiryKey(r)})
	r.Item.Lapsed = true
	r.Ends, r.Run = sh.Elapsed()+int64(recheckInterval/time.Second), sh.hist.Naps.Began()
	sh.hist.Change(t, r)
	t.Add(sh.hist.ExpiryOp(r))
	return true
}
