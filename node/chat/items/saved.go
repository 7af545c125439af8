package items

import (
	"bytes"
	"context"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Saved returns the saved versions that count, deletions too: of one conversation, or with
// none of all.
func (sh *Shelf) Saved(in identity.Conversation) ([]*history.Record, error) {
	rows, err := sh.current(sh.hist.ItemPrefix(content.SavedSpace, ""))
	return slices.DeleteFunc(rows, func(r *history.Record) bool { return !r.Saved() || !in.IsZero() && r.To() != in }), err
}

// Stirred tells whether a saved item, or who is to have them, may have changed since it was last asked.
func (sh *Shelf) Stirred() (stirred bool) {
	stirred, sh.calm = !sh.calm, true
	return stirred
}

// Shred removes rows here, and tells nobody else.
func (sh *Shelf) Shred(ctx context.Context, rows []*history.Record) error {
	for _, r := range rows {
		sh.use(r, -1)
	}
	return sh.rows.Drop(ctx, rows)
}

// Repeat plans a message that says a saved version again. It replaces that one and no later
// one, so what was changed beyond a split stays changed.
func (sh *Shelf) Repeat(of *history.Record) Plan {
	p := Plan{TTL: sh.Cfg.MaxTTL, item: history.ItemRecord{Item: of.Item.Item, Place: of.Item.Place}}
	p.item.Lead, p.item.Lasting = 0, content.Lasting{Repeats: of.Version(), Age: uint32(min(of.Age(sh.Elapsed())+1, 1<<32-1))}
	return p
}

// meet notes who is in a conversation when a saved version comes.
func (sh *Shelf) meet(r *history.Record) {
	sh.calm = false
	for _, u := range sh.people.Others(r.To()) {
		if r.Kind == chat.KindRoom {
			r.Item.Met = append(r.Item.Met, history.Short(u))
		}
		if key, is := sh.NewKey(u); is && !(r.OldKey && u == r.By()) {
			r.Item.Met = append(r.Item.Met, key)
		}
	}
}

// inherit spares a repetition the check of a file that was checked.
func (sh *Shelf) inherit(r *history.Record) {
	for o, err := range sh.hist.Items(r.Item.Place) {
		if err == nil && o.File != nil && o.File.Done && bytes.Equal(o.File.Body, r.File.Body) {
			have, total, err := sh.Cfg.Blobs.Progress(r.File.Root)
			r.File.Done = err == nil && have == total
		}
	}
}
