package items

import (
	"bytes"
	"cmp"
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
	return sh.SavedAt(Ref{In: in, Space: content.SavedSpace})
}

// A Ref names a saved item.
type Ref struct {
	In         identity.Conversation
	Space, Key string
}

// SavedAt is Saved for one item.
func (sh *Shelf) SavedAt(at Ref) ([]*history.Record, error) {
	rows, err := sh.current(sh.hist.ItemPrefix(at.Space, at.Key))
	return slices.DeleteFunc(rows, func(r *history.Record) bool { return !r.Saved() || !at.In.IsZero() && r.To() != at.In }), err
}

// maxWritten bounds the list of Written. Beyond it the shelf is Stirred.
const maxWritten = 4096

// Written returns the saved items that have got a version since it was last asked.
func (sh *Shelf) Written() (list []Ref) {
	list, sh.written = sh.written, nil
	return list
}

// Stirred tells whether more than Written tells may have changed since it was last asked,
// such as who is to have the saved items.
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
	if len(sh.written) < maxWritten {
		sh.written = append(sh.written, Ref{r.To(), r.Item.Space, r.Item.Key})
	} else {
		sh.calm = false
	}
	for _, u := range sh.people.Others(r.To()) {
		if r.Kind == chat.KindRoom {
			r.Item.Met = append(r.Item.Met, history.Short(u))
		}
		if key, is := sh.NewKey(u); is && !(r.OldKey && u == r.By()) {
			r.Item.Met = append(r.Item.Met, key)
		}
	}
}

// inherit spares a repetition the check of a file that was checked. If it brings the file in
// another cipher, the copy that is here stays readable.
func (sh *Shelf) inherit(r *history.Record) {
	for o, err := range sh.hist.Items(r.Item.Place) {
		if err != nil || o.File == nil || !o.File.Done || !o.File.SameAs(r.File) {
			continue
		}
		root := cmp.Or(o.File.WholeRoot, o.File.Root)
		switch have, total, err := sh.Cfg.Blobs.Progress(root); {
		case err != nil || have < total:
		case bytes.Equal(o.File.Readable(), r.File.Body):
			r.File.Done = true
		case root != r.File.Root && o.Version() == r.Version():
			r.File.Done, r.File.Whole, r.File.WholeRoot = true, o.File.Readable(), root
		}
	}
}
