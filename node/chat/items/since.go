package items

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// since returns the first version of a personal item after its last deletion. It returns 0 for a
// deleted item, and for one that is not personal.
func (sh *Shelf) since(r *history.Record) uint64 {
	if !r.Item.Personal || !sh.live(r) {
		return 0
	}
	return firstVersion(r)
}

// firstVersion returns the version with which a personal item began, also if r ends it. If its
// author's release does not state that, it is the first version that this device has seen.
func firstVersion(r *history.Record) uint64 {
	if span := r.Item.Span; span > 0 && span <= r.Version() {
		return r.Version() - span + 1
	}
	return cmp.Or(r.Item.Since, r.Version())
}

// A Personal is the last version of a personal item, which may be deleted or expired.
type Personal struct {
	chat.Item
	First  uint64 // like Since, but also set once the item has ended
	Stated bool   // First comes from the author. Otherwise it may belong to an earlier item under the same key
	Lapsed bool   // an emergency that expired, at Expires, before its author ended it
}

// Personals returns each author's item with a key. Of the expired ones it returns only emergencies.
func (sh *Shelf) Personals(space, key string) (out []Personal, err error) {
	rows, err := sh.current(sh.hist.ItemPrefix(space, key))
	for _, r := range rows {
		lapsed := sh.expired(r) && (r.Item.Lapsed || r.Emergency())
		if !r.Item.Personal || sh.expired(r) && !lapsed || sh.rows.Hidden(r.To()) {
			continue
		}
		p := Personal{Item: sh.View(r), First: firstVersion(r), Stated: r.Item.Span > 0, Lapsed: lapsed}
		if lapsed {
			p.Expires = p.Changed.Add(time.Duration(r.TTL) * time.Second)
		}
		out = append(out, p)
	}
	return out, err
}

// inheritSince copies that number to a new version from the one that it replaces. That may be
// among the uncommitted rows, if a deletion and the next version arrive together.
func (sh *Shelf) inheritSince(item *history.ItemRecord, uncommitted map[chat.MessageID]*history.Record) {
	if !item.Personal {
		return
	}
	rows, _ := sh.current(item.Place) // after an unreadable version, the item counts as new
	for _, r := range uncommitted {
		if r != nil && r.Item != nil && r.Item != item && bytes.Equal(r.Item.Place, item.Place) {
			rows = append(rows, r)
		}
	}
	if len(rows) > 0 {
		item.Since = sh.since(slices.MaxFunc(rows, compare))
	}
}
