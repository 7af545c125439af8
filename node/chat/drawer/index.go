package drawer

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
)

// An index has the paths of one drawer in memory, so that an entry can be counted and named
// without reading the others. It is built on first use. The rows alone decide what exists.
type index struct {
	entries map[string]listed   // by id
	byPath  map[string][]listed // the oldest first
	made    map[string]bool     // see held.made
	folders map[string]int      // how many entries and made folders are at or below each
	stale   map[items.Ref]bool  // changed since they were read
}

type listed struct {
	id, path string
	version  uint64
}

func byAge(a, b listed) int {
	return cmp.Or(cmp.Compare(a.version, b.version), cmp.Compare(a.id, b.id))
}

// PolicyChanged drops what depends on the policy, which may withhold entries or end them.
func (d *Drawers) PolicyChanged() { clear(d.indexes) }

// changed notes that a row was written or erased.
func (d *Drawers) changed(r *history.Record) {
	switch ix := d.indexes[r.To()]; {
	case ix == nil:
	case !r.Saved() || r.Item.Space == rules || len(ix.stale) >= chat.MaxInDrawer:
		delete(d.indexes, r.To())
	default:
		ix.stale[items.Ref{In: r.To(), Space: r.Item.Space, Key: r.Item.Key}] = true
	}
}

// index returns the index of a drawer, brought up to date.
func (d *Drawers) index(in identity.Conversation) (*index, error) {
	if in.IsZero() || d.rows.Hidden(in) {
		return nil, chat.ErrNotFound
	}
	ix := d.indexes[in]
	if ix == nil {
		all, err := d.load(in)
		if err != nil {
			return nil, err
		}
		return d.reindex(in, all[in]), nil
	}
	for at := range ix.stale {
		h := drawerRows{}
		if err := d.loadItem(h, at); err != nil {
			return nil, err
		}
		ix.remove(at)
		d.enter(ix, h)
		delete(ix.stale, at)
	}
	return ix, nil
}

// reindex builds the index of a drawer from all its rows. That of an empty one is not kept.
func (d *Drawers) reindex(in identity.Conversation, h drawerRows) *index {
	ix := &index{map[string]listed{}, map[string][]listed{}, map[string]bool{}, map[string]int{}, map[items.Ref]bool{}}
	d.enter(ix, h)
	d.indexes[in] = ix
	if len(h) == 0 {
		delete(d.indexes, in)
	}
	return ix
}

func (d *Drawers) enter(ix *index, h drawerRows) {
	own, policy := d.retentionDays(h)
	for id, r := range h[entries] {
		if b, ok := d.shown(h, id, own, policy); ok {
			e := listed{id, path.Join(b.Folder, b.Name), r.Version()}
			at, _ := slices.BinarySearchFunc(ix.byPath[e.path], e, byAge)
			ix.entries[id], ix.byPath[e.path] = e, slices.Insert(ix.byPath[e.path], at, e)
			ix.count(b.Folder, 1)
		}
	}
	for p := range h[folders] {
		if h.createdExplicitly(p) {
			ix.made[p] = true
			ix.count(p, 1)
		}
	}
}

func (ix *index) remove(at items.Ref) {
	if at.Space == folders && ix.made[at.Key] {
		delete(ix.made, at.Key)
		ix.count(at.Key, -1)
	}
	if e, ok := ix.entries[at.Key]; ok && (at.Space == entries || at.Space == places) {
		delete(ix.entries, e.id)
		ix.byPath[e.path] = slices.DeleteFunc(ix.byPath[e.path], func(o listed) bool { return o == e })
		if len(ix.byPath[e.path]) == 0 {
			delete(ix.byPath, e.path)
		}
		ix.count(path.Dir(e.path), -1)
	}
}

func (ix *index) count(folder string, by int) {
	for p := folder; p != "" && p != "."; p = path.Dir(p) {
		ix.folders[p] += by
		if ix.folders[p] == 0 {
			delete(ix.folders, p)
		}
	}
}

// nameOf returns the name that numberDuplicates gives an entry in the whole list.
func (ix *index) nameOf(e chat.Entry) string {
	own := ix.entries[e.ID]
	before, _ := slices.BinarySearchFunc(ix.byPath[own.path], own, byAge)
	if ix.folders[own.path] > 0 {
		before++
	}
	name := e.Name
	for n := 2; before > 0; n++ {
		name = numbered(e.Name, n)
		if p := path.Join(e.Folder, name); ix.byPath[p] == nil && ix.folders[p] == 0 {
			before--
		}
	}
	return name
}

func (d *Drawers) hasRoom(in identity.Conversation) error {
	ix, err := d.index(in)
	if err == nil && len(ix.entries)+len(ix.folders) >= chat.MaxInDrawer {
		return &chat.Plain{Text: fmt.Sprintf("saved files are limited to %d entries and folders: remove some", chat.MaxInDrawer), Is: chat.ErrState}
	}
	return err
}
