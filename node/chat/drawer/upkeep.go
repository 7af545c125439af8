package drawer

import (
	"context"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
	"outrider/node/chat/rooms"
)

const (
	// removalStays is how long a removal is remembered, in seconds. A member who is offline for
	// longer may bring the entry back.
	removalStays = 365 * day
	maxRepeated  = 100  // items resent per call of Tend, which holds the session's lock
	lookEvery    = 3600 // seconds between examinations of all items
	retryAfter   = 60   // seconds
)

// Tend erases expired saved items (the replicated values that make up a conversation's saved
// files), and resends those that a member lacks. It returns at once if there is nothing to do.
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
		d.shelf.Written() // discard the changes made by the failed attempt itself
		d.due = d.Elapsed() + retryAfter
	} else if budget == 0 {
		d.due = 0
	}
}

// toTend reads the items that Tend must examine: those recently written, or all if a full pass
// is due or a change affects all of them.
func (d *Drawers) toTend() (map[identity.Conversation]drawerRows, error) {
	written := d.shelf.Written()
	if d.shelf.Stirred() || d.Elapsed() >= d.due || slices.ContainsFunc(written, func(at items.Ref) bool { return at.Space == rules }) {
		d.due, d.lacksFile = d.Elapsed()+lookEvery, false
		all, err := d.load(identity.Conversation{})
		for in := range d.indexes {
			d.reindex(in, all[in])
		}
		return all, err
	}
	some := map[identity.Conversation]drawerRows{}
	for _, at := range written {
		if some[at.In] == nil {
			some[at.In] = drawerRows{}
		}
		if err := d.loadItem(some[at.In], at); err != nil {
			return nil, err
		}
	}
	return some, nil
}

// canSend reports whether the encrypted blob in which r's file is sent is complete here. That
// blob may differ from the copy that this device reads.
func (d *Drawers) canSend(r *history.Record) bool {
	have, total, err := d.Cfg.Blobs.Progress(r.File.Root)
	return err == nil && have >= total && d.rows.File(r).Complete
}

// FileArrived schedules another Tend if the last call could not resend an entry because its
// file was incomplete.
func (d *Drawers) FileArrived() {
	if d.lacksFile {
		d.due = 0
	}
}

func (d *Drawers) tend(ctx context.Context, in identity.Conversation, h drawerRows, budget *int) error {
	if err := d.tendAttachments(ctx, h, budget); err != nil {
		return err
	}
	var over, stay []*history.Record
	own, policy := d.retentionDays(h)
	outside := in.Kind == chat.KindRoom && !d.rooms.Inside(in)
	for _, space := range h {
		for _, r := range space {
			if d.isOver(h, r, own, policy) || outside && d.transitOver(r) {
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
	mayChange, keys := rooms.Keeps(d.rooms, in, d.User), d.newKeys(others)
	for _, r := range stay {
		plan, lacking := d.shelf.Repeat(r), d.owedToKeys(r, others, keys)
		owed := len(lacking) > 0 || d.isOwed(r, others, added)
		if _, attached := content.AttachedTo(r.Item.Space); !mayChange && !attached {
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

// transitOver reports whether the lifetime of the message that carried r is over.
func (d *Drawers) transitOver(r *history.Record) bool { return d.Elapsed() >= r.Ends }

// undeliverable reports whether members may refuse the message that carried r as expired. They can
// go by its date, while a node without a trusted clock does not count the time that it was off.
func (d *Drawers) undeliverable(r *history.Record) bool {
	return d.transitOver(r) || d.NowMS()-r.SentMS > d.Cfg.MaxTTL.Milliseconds()
}

// isOver reports whether r is due to be erased. For an entry that expires later, it makes sure
// that d.due is no later than that time.
func (d *Drawers) isOver(h drawerRows, r *history.Record, own, policy int) bool {
	switch {
	case len(r.Item.Body) == 0:
		return d.transitOver(r) && r.Age(d.Elapsed()) > removalStays
	case r.Item.Space == places:
		_, stands := h.body(entries, r.Item.Key)
		return !stands && d.transitOver(r) // until then its entry may still arrive
	case r.Item.Space == entries:
		left, ends := d.secondsLeft(r, own, policy)
		if ends && left > 0 {
			d.due = min(d.due, d.Elapsed()+left)
		}
		return ends && left <= 0
	}
	return false
}

// isOwed reports whether this device must resend a version. It resends its own versions to
// members who never got them or joined later, and any version to members whom this user added.
func (d *Drawers) isOwed(r *history.Record, others []identity.UserID, added map[identity.UserID]bool) bool {
	own := r.Out && !r.Synced
	if own && d.undeliverable(r) && !r.Alone && !r.AllGot() && len(others) > 0 {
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
