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

// Closing returns the draft that closes an unconfirmed emergency, up to the given version.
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

// lifeStart returns when a row was written, in seconds of Clock.Elapsed, so that no wrong clock matters.
func lifeStart(r *history.Record) int64 { return r.Ends - r.TTL }

func renewalDeadline(r *history.Record) int64 {
	return lifeStart(r) + int64(object.RenewDeadline/time.Second)
}

// moveEnd changes when a row ends. It keeps the start of its lifetime, from which its age is counted.
func moveEnd(r *history.Record, ends int64) { r.Ends, r.TTL = ends, ends-lifeStart(r) }

// awaitRenewal makes a received version end when its renewal is overdue, so that the sweep announces the mark.
func (sh *Shelf) awaitRenewal(r *history.Record) {
	if importedEvent(r) == nil || r.Item.Lapsed {
		return
	}
	if deadline := renewalDeadline(r); deadline > sh.Elapsed() {
		moveEnd(r, deadline)
	} else {
		r.Item.Lapsed = true
	}
}

func (sh *Shelf) renewalIsOverdue(r *history.Record) bool {
	return r.Item.Lapsed || sh.Elapsed() >= r.Ends
}

// isClosed reports whether a member has closed an imported emergency while it was unconfirmed.
// The member may have had a renewal that this node has missed.
func (sh *Shelf) isClosed(r *history.Record, e *cot.Event) bool {
	if !sh.renewalIsOverdue(r) && !object.IsUnconfirmed(e) {
		return false
	}
	closings, _ := sh.current(sh.hist.ItemPrefix(closingSpace, r.Item.Key)) // after an error it stays open
	return slices.ContainsFunc(closings, func(c *history.Record) bool {
		version, err := strconv.ParseUint(string(c.Item.Body), 10, 64)
		if err != nil || c.To() != r.To() {
			return false
		}
		answersMark := object.IsUnconfirmed(e) && version == r.Version()
		followsDeadline := lifeStart(c) >= renewalDeadline(r) && version >= r.Version()
		return answersMark || followsDeadline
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
// closed, and reports whether it has done so. For a user who cannot see or close it, such as one
// who has left its room, it lasts as long as any other alert.
func (sh *Shelf) Prolong(t *history.Tx, r *history.Record, mayShare bool) bool {
	if importedEvent(r) == nil || sh.expired(r) {
		return false
	}
	age := time.Duration(sh.Elapsed()-lifeStart(r)) * time.Second
	isVisible := sh.rows.Withheld(r) == "" && !sh.rows.Hidden(r.To())
	mayClose := isVisible && mayShare && sh.rooms.MayWrite(r.To()) == nil
	if !mayClose && age >= object.AlertLife {
		return false
	}
	if !r.Item.Lapsed {
		t.Then(func() { sh.Show(chat.UpdateItem, r) })
	}
	t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: sh.hist.ExpiryKey(r)})
	r.Item.Lapsed = true
	r.Run = sh.hist.Naps.Began()
	moveEnd(r, sh.Elapsed()+int64(recheckInterval/time.Second))
	sh.hist.Change(t, r)
	t.Add(sh.hist.ExpiryOp(r))
	return true
}
