package drawer

import (
	"context"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
	"outrider/node/chat/rooms"
)

const (
	// A removal is remembered for so many seconds. Who was away for longer may bring an entry back.
	removalStays = 365 * day
	maxRepeated  = 100  // by one call, which has the session's lock
	lookEvery    = 3600 // s
	retryAfter   = 60   // s
)

// Tend shreds what has had its time, and sends again what somebody lacks. It returns at once
// if there is nothing to do.
func (d *Drawers) Tend(ctx context.Context) {
	all, err := d.toTend()
	budget := maxRepeated
	for in, h := range all {
		if err == nil {
			err = d.tend(ctx, in, h, &budget)
		}
	}
	if err != nil && !history.Quiet(err) {
		d.Cfg.Log.Warn("chat: maintenance of saved files is delayed", "err", err)
	}
	if err != nil {
		d.shelf.Written() // by the attempt itself
		d.due = d.Elapsed() + retryAfter
	} else if budget == 0 {
		d.due = 0
	}
}

// toTend reads the items that were written, or all when their time has come or something has
// changed for all of them.
func (d *Drawers) toTend() (map[identity.Conversation]held, error) {
	written := d.shelf.Written()
	if d.shelf.Stirred() || d.Elapsed() >= d.due || slices.ContainsFunc(written, func(at items.Ref) bool { return at.Space == rules }) {
		d.due, d.lacksFile = d.Elapsed()+lookEvery, false
		all, err := d.load(identity.Conversation{})
		for in := range d.indexes {
			d.reindex(in, all[in])
		}
		return all, err
	}
	some := map[identity.Conversation]held{}
	for _, at := range written {
		if some[at.In] == nil {
			some[at.In] = held{}
		}
		if err := d.loadItem(some[at.In], at); err != nil {
			return nil, err
		}
	}
	return some, nil
}

// canSend tells whether a row's file is here as it travels, which may differ from the readable copy.
func (d *Drawers) canSend(r *history.Record) bool {
	have, total, err := d.Cfg.Blobs.Progress(r.File.Root)
	return err == nil && have >= total && d.rows.File(r).Complete
}

// FileArrived has Tend look again if it could not send something for want of its content.
func (d *Drawers) FileArrived() {
	if d.lacksFile {
		d.due = 0
	}
}

func (d *Drawers) tend(ctx context.Context, in identity.Conversation, h held, budget *int) error {
	var over, stay []*history.Record
	own, policy := d.days(h)
	outside := in.Kind == chat.KindRoom && !d.rooms.Inside(in)
	for _, space := range h {
		for _, r := range space {
			if d.isOver(h, r, own, policy) || outside && d.rests(r) {
				over = append(over, r)
			} else {
				stay = append(stay, r)
			}
		}
	}
	if len(over) > 0 {
		if err := d.shelf.Shred(ctx, over); err != nil {
			return err
		}
	}
	if d.rows.May(in) != nil {
		return nil
	}
	others, added := d.people.Others(in), rooms.Added(d.rooms, in)
	others = slices.DeleteFunc(others, func(u identity.UserID) bool { return !d.epochs.Reachable(identity.With(u)) })
	keeps, keys := rooms.Keeps(d.rooms, in, d.User), d.newKeys(others)
	for _, r := range stay {
		plan, lacking := d.shelf.Repeat(r), d.owedToKeys(r, others, keys)
		owed := len(lacking) > 0 || d.isOwed(r, others, added)
		if !keeps {
			plan, owed = plan.For(lacking), len(lacking) > 0 && items.Copied(r)
		}
		if *budget == 0 || !owed || r.Item.Copy {
			continue
		}
		if r.File != nil && !d.canSend(r) {
			d.lacksFile = true
			continue
		}
		*budget--
		if err := d.rows.Send(ctx, in, plan, r.File); err != nil {
			return err
		}
	}
	return nil
}

// rests tells whether the message of a row travels no more.
func (d *Drawers) rests(r *history.Record) bool { return d.Elapsed() >= r.Ends }

func (d *Drawers) isOver(h held, r *history.Record, own, policy int) bool {
	switch {
	case len(r.Item.Body) == 0:
		return d.rests(r) && r.Age(d.Elapsed()) > removalStays
	case r.Item.Space == places:
		_, stands := h.body(entries, r.Item.Key)
		return !stands && d.rests(r) // until then its entry may be on its way
	case r.Item.Space == entries:
		left, ends := d.left(r, own, policy)
		if ends && left > 0 {
			d.due = min(d.due, d.Elapsed()+left)
		}
		return ends && left <= 0
	}
	return false
}

// isOwed tells whether it is for this device to send a version again: its own for who never
// got it or came later, and anybody's for who was added by this user.
func (d *Drawers) isOwed(r *history.Record, others []identity.UserID, added map[identity.UserID]bool) bool {
	own := r.Out && !r.Synced
	if own && d.rests(r) && !r.Alone && !r.AllGot() && len(others) > 0 {
		return true
	}
	if r.Kind != chat.KindRoom || !own && len(added) == 0 {
		return false
	}
	met := make(map[[4]byte]bool, len(r.Item.Met))
	for _, u := range r.Item.Met {
		met[u] = true
	}
	return slices.ContainsFunc(others, func(u identity.UserID) bool { return !met[history.Short(u)] && (own || added[u]) })
}
