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

// Saved returns the winning versions of a conversation's saved items, including deletions. A
// zero conversation means all.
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

// maxWritten limits the list that Written returns. Further changes are reported by Stirred.
const maxWritten = 4096

// Changed reports whether Written or Stirred has something to report.
func (sh *Shelf) Changed() bool { return len(sh.written) > 0 || !sh.noRescanNeeded }

// Written returns the saved items that have a new version since the last call.
func (sh *Shelf) Written() (list []Ref) {
	list, sh.written = sh.written, nil
	return list
}

func (sh *Shelf) noteWritten(at Ref) {
	if len(sh.written) < maxWritten {
		sh.written = append(sh.written, at)
	} else {
		sh.noRescanNeeded = false
	}
}

// Stirred reports whether, since the last call, something may have changed that Written does
// not list, such as a room's members. The caller must then examine all saved items.
func (sh *Shelf) Stirred() (stirred bool) {
	stirred, sh.noRescanNeeded = !sh.noRescanNeeded, true
	return stirred
}

// Shred erases rows on this device without sending a deletion.
func (sh *Shelf) Shred(ctx context.Context, rows []*history.Record) error {
	for _, r := range rows {
		sh.addUsage(r, -1)
	}
	return sh.rows.Drop(ctx, rows)
}

// Repeat plans the resending of a saved version. The copy replaces that version but no later
// one, so it does not undo a change made on the other side of a network partition.
func (sh *Shelf) Repeat(version *history.Record) Plan {
	p := Plan{TTL: sh.Cfg.MaxTTL, item: history.ItemRecord{Item: version.Item.Item, Place: version.Item.Place}}
	p.item.Lead, p.item.Lasting = 0, content.Lasting{Repeats: version.Version(), Age: uint32(min(version.Age(sh.Elapsed())+1, 1<<32-1))}
	return p
}

// noteSavedVersion lists a new saved version for Written. It also records the conversation's
// current members in r.Item.Met, so that members who join later can be sent the version.
func (sh *Shelf) noteSavedVersion(r *history.Record) {
	sh.noteWritten(Ref{r.To(), r.Item.Space, r.Item.Key})
	for _, u := range sh.people.Others(r.To()) {
		if r.Kind == chat.KindRoom {
			r.Item.Met = append(r.Item.Met, history.Short(u))
		}
		if key, is := sh.NewKey(u); is && !(r.OldKey && u == r.By()) {
			r.Item.Met = append(r.Item.Met, key)
		}
	}
}

// inheritVerifiedFile marks r's file as verified if another version has the same file. If r
// brings it in another cipher, the existing copy stays the readable one.
func (sh *Shelf) inheritVerifiedFile(r *history.Record) {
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
			r.File.Done = true
			r.File.Whole = o.File.Readable()
			r.File.WholeRoot = root
		}
	}
}
