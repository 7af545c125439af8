package atak

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"
)

// everybodyIn is the room of all in the mesh of tests.
const everybodyIn ConversationID = "room:all"

// readers are the others in a conversation; the caller holds mu.
func (u *fakeUser) readers(in ConversationID) ([]PersonID, error) {
	ids := []PersonID{PersonID(in)}
	if in == everybodyIn {
		ids = slices.Sorted(maps.Keys(u.mesh.users))
	} else if strings.HasPrefix(string(in), "room:") {
		g, err := u.group(in)
		if err != nil {
			return nil, err
		}
		ids = slices.Clone(g.members)
	} else if u.mesh.users[ids[0]] == nil {
		return nil, ErrNotFound
	}
	return slices.DeleteFunc(ids, func(id PersonID) bool { return id == u.self.ID || u.mesh.users[id].self.Archive }), u.fail
}

// keep takes a version unless a later one is here; the caller holds mu.
func (u *fakeUser) keep(it Item) {
	i := slices.IndexFunc(u.items, func(o Item) bool {
		return o.In == it.In && o.Space == it.Space && o.Key == it.Key && o.Personal == it.Personal && (!it.Personal || o.Author.ID == it.Author.ID)
	})
	switch {
	case i < 0:
		u.items = append(u.items, it)
	case u.items[i].Version <= it.Version:
		u.items[i] = it
	default:
		return
	}
	u.node.ItemChanged(u.self.ID, it)
}

func (u *fakeUser) PutItem(_ context.Context, d ItemDraft) (Item, error) {
	w := u.mesh
	w.mu.Lock()
	defer w.mu.Unlock()
	if d.To == "" {
		d.To = everybodyIn
	}
	readers, err := u.readers(d.To)
	if err != nil {
		return Item{}, err
	}
	if d.TTL == 0 {
		d.TTL = 30 * 24 * time.Hour
	}
	w.next++
	u.drafts = append(u.drafts, d)
	theirs := Item{
		In: d.To, Everybody: d.To == everybodyIn, Space: d.Space, Key: d.Key, Body: d.Body, Deleted: len(d.Body) == 0, Personal: d.Personal,
		Version: uint64(w.next), Author: u.self, Changed: time.Now(), Expires: time.Now().Add(d.TTL),
	}
	mine := theirs
	mine.Mine, mine.Readers = true, len(readers)
	if !strings.HasPrefix(string(d.To), "room:") {
		theirs.In = u.self.In
	}
	u.keep(mine)
	sent := mine
	for _, id := range readers {
		w.later(func() {
			w.users[id].keep(theirs)
			if mine.Reached = append(slices.Clone(mine.Reached), w.users[id].self); d.Personal {
				u.keep(mine)
			}
		})
	}
	return sent, nil
}

func (u *fakeUser) DeleteItem(ctx context.Context, d ItemDraft) (Item, error) {
	d.Body = nil
	return u.PutItem(ctx, d)
}

func (u *fakeUser) Items(_ context.Context, space, key string) (out []Item, err error) {
	u.mesh.mu.Lock()
	defer u.mesh.mu.Unlock()
	for _, it := range u.items {
		if key == "" && strings.HasPrefix(it.Space+"/", space+"/") || it.Space == space && it.Key == key {
			out = append(out, it)
		}
	}
	slices.SortFunc(out, func(a, b Item) int { return int(a.Version) - int(b.Version) })
	return out, nil
}

func (u *fakeUser) Everybody(context.Context) (ConversationID, error) { return everybodyIn, nil }
