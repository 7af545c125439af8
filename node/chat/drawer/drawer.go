// Package drawer implements a conversation's saved files, called its drawer: files and texts in
// folders. They are stored as saved items (see package items), which converge to the same
// version on every device. Start with [Drawers].
//
// An entry's content and its path are two items. So a move sends no file again, and never
// undoes a removal. A folder is only a path that entries name. So concurrent changes during a
// network partition cannot create a cycle of folders, or leave an entry without a folder.
//
// mesh/envelope/SAVED.md has the format and the rules.
package drawer

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
	"outrider/node/chat/rooms"
	"outrider/node/chat/search"
)

// The item spaces (namespaces) of a drawer. Each comment says what the space's keys are.
const (
	entries = content.SavedSpace + "/entry"  // ids
	places  = content.SavedSpace + "/place"  // the ids of entries that were moved
	folders = content.SavedSpace + "/folder" // paths
	rules   = content.SavedSpace + "/rule"   // ruleKeep

	ruleKeep = "keep"
)

const day = int64(24 * time.Hour / time.Second)

// An itemBody is the JSON body of an item in any of the spaces.
type itemBody struct {
	Folder string          `json:"folder,omitempty"`
	Name   string          `json:"name,omitempty"`
	Text   string          `json:"text,omitempty"`
	By     identity.UserID `json:"by,omitzero"`    // who saved the entry
	Days   int             `json:"days,omitempty"` // for ruleKeep: how long entries are kept
}

// parseBody decodes and sanitises a body. It returns false for a deletion or an invalid body.
func parseBody(raw []byte) (b itemBody, ok bool) {
	if json.Unmarshal(raw, &b) != nil || b.Days < 0 || b.Days > chat.MaxKeepDays {
		return itemBody{}, false
	}
	b.Folder, b.Name = safeFolder(b.Folder), content.SafeName(b.Name)
	return b, true
}

// Rows holds callbacks into package delivery, which imports this package.
type Rows struct {
	Hidden func(identity.Conversation) bool
	File   func(*history.Record) chat.File
	// May returns an error if the user cannot send a saved item to a conversation.
	May  func(identity.Conversation) error
	Send func(context.Context, identity.Conversation, items.Plan, *history.FileRecord) error
	// Recall deletes a message of this device for everyone.
	Recall func(context.Context, *history.Record) error
	// Stop ends the transfer of a received attachment's file on all nodes.
	Stop func(context.Context, *history.Record) error
}

// Drawers manages the saved files of all of one user's conversations. The session's lock guards it.
type Drawers struct {
	history.Owner
	hist   *history.History
	people *epochs.People
	epochs *epochs.Epochs
	rooms  *rooms.Rooms
	shelf  *items.Shelf
	rows   Rows

	indexes map[identity.Conversation]*index

	due       int64 // when Tend next examines all items, in seconds of Clock.Elapsed
	lacksFile bool  // see FileArrived
}

// New returns the drawers of a user.
func New(own history.Owner, below epochs.Parts, rs *rooms.Rooms, shelf *items.Shelf, rows Rows) *Drawers {
	d := &Drawers{Owner: own, hist: below.Hist, people: below.People, epochs: below.Epochs, rooms: rs, shelf: shelf, rows: rows}
	d.indexes = map[identity.Conversation]*index{}
	d.hist.OnSaved = d.changed
	d.hist.OnShut(func() { clear(d.indexes) })
	return d
}

// drawerRows holds the stored messages ("rows") with the current version of each item of a
// drawer, by space and key.
type drawerRows map[string]map[string]*history.Record

// load reads the drawer of one conversation, or all drawers if the conversation is zero.
func (d *Drawers) load(in identity.Conversation) (map[identity.Conversation]drawerRows, error) {
	rows, err := d.shelf.Saved(in)
	all := map[identity.Conversation]drawerRows{}
	for _, r := range rows {
		if all[r.To()] == nil {
			all[r.To()] = drawerRows{}
		}
		all[r.To()].add(r)
	}
	return all, err
}

// loadItem adds to h the rows needed to show one item. These are the item's own row and the
// drawer's retention rule. For an entry they include both its content and its path.
func (d *Drawers) loadItem(h drawerRows, at items.Ref) error {
	want := map[string]string{rules: ruleKeep, at.Space: at.Key}
	if at.Space == entries || at.Space == places {
		want[entries], want[places] = at.Key, at.Key
	}
	for space, key := range want {
		rows, err := d.shelf.SavedAt(items.Ref{In: at.In, Space: space, Key: key})
		if err != nil {
			return err
		}
		for _, r := range rows {
			h.add(r)
		}
	}
	return nil
}

func (h drawerRows) add(r *history.Record) {
	if h[r.Item.Space] == nil {
		h[r.Item.Space] = map[string]*history.Record{}
	}
	h[r.Item.Space][r.Item.Key] = r
}

// shown returns an entry's body with its current path. It returns false if the entry is deleted
// or expired. The last two arguments are the results of retentionDays.
func (d *Drawers) shown(h drawerRows, id string, own, policy int) (itemBody, bool) {
	b, ok := h.body(entries, id)
	if !ok || !isID(id) {
		return b, false
	}
	if moved, ok := h.body(places, id); ok {
		b.Folder, b.Name = moved.Folder, moved.Name
	}
	left, ends := d.secondsLeft(h[entries][id], own, policy)
	return b, !ends || left > 0
}

// createdExplicitly reports whether a folder has its own item, and so exists even when empty.
func (h drawerRows) createdExplicitly(folder string) bool {
	_, ok := h.body(folders, folder)
	return ok && folder == safeFolder(folder)
}

func (h drawerRows) body(space, key string) (itemBody, bool) {
	if r := h[space][key]; r != nil {
		return parseBody(r.Item.Body)
	}
	return itemBody{}, false
}

// retentionDays returns how long entries are kept by the drawer's own rule and by policy. Zero
// means no limit.
func (d *Drawers) retentionDays(h drawerRows) (own, policy int) {
	rule, _ := h.body(rules, ruleKeep)
	return rule.Days, d.Cfg.Policies.Policy(d.User).KeepDays
}

// secondsLeft returns an entry's remaining time under the shorter rule. It returns false if
// neither sets a limit.
func (d *Drawers) secondsLeft(r *history.Record, own, policy int) (int64, bool) {
	days := min(cmp.Or(own, policy), cmp.Or(policy, own))
	return int64(days)*day - r.Age(d.Elapsed()), days > 0
}

// A state is a drawer as clients see it, with the rows that it was built from.
type state struct {
	chat.Drawer
	drawerRows
}

func (d *Drawers) state(in identity.Conversation) (state, error) {
	if in.IsZero() || d.rows.Hidden(in) {
		return state{}, chat.ErrNotFound
	}
	all, err := d.load(in)
	return state{d.view(in, all[in]), all[in]}, err
}

// List implements chat.Drawers.List. It returns a conversation's entries and folders.
func (d *Drawers) List(in identity.Conversation) (chat.Drawer, error) {
	s, err := d.state(in)
	s.MayChange = err == nil && d.May(in) == nil
	return s.Drawer, err
}

func (d *Drawers) view(in identity.Conversation, h drawerRows) chat.Drawer {
	v := chat.Drawer{In: in}
	now := d.Cfg.Clock.Now()
	with := d.people.Partner(in)
	v.KeepDays, v.PolicyDays = d.retentionDays(h)
	paths := map[string]bool{}
	add := func(p string) {
		for ; p != "" && p != "."; p = path.Dir(p) {
			paths[p] = true
		}
	}
	for p := range h[folders] {
		if h.createdExplicitly(p) {
			add(p)
		}
	}
	// Sort oldest first, in an order that all devices share. Of two entries with one name, the
	// older keeps it.
	for _, r := range slices.SortedFunc(maps.Values(h[entries]), func(a, b *history.Record) int {
		return cmp.Or(cmp.Compare(a.Version(), b.Version()), cmp.Compare(a.Item.Key, b.Item.Key))
	}) {
		b, ok := d.shown(h, r.Item.Key, v.KeepDays, v.PolicyDays)
		if !ok {
			continue
		}
		if r.Item.Lasting.Repeats == 0 || r.Item.Copy {
			b.By = d.author(r)
		}
		e := chat.Entry{
			ID: r.Item.Key, In: in, With: with, Folder: b.Folder, Name: b.Name, Text: b.Text, By: d.people.Person(b.By),
			Saved: now.Add(-time.Duration(r.Age(d.Elapsed())) * time.Second),
		}
		if left, ends := d.secondsLeft(r, v.KeepDays, v.PolicyDays); ends {
			e.Ends = now.Add(time.Duration(left) * time.Second)
		}
		if r.File != nil {
			e.File = new(d.rows.File(r))
		}
		add(e.Folder)
		v.Entries = append(v.Entries, e)
	}
	v.Folders = slices.Sorted(maps.Keys(paths))
	numberDuplicates(v.Entries, paths)
	slices.SortFunc(v.Entries, byPath)
	return v
}

func (d *Drawers) author(r *history.Record) identity.UserID {
	if r.Out {
		return d.User
	}
	return r.By()
}

func byPath(a, b chat.Entry) int {
	return cmp.Or(a.In.Compare(b.In), cmp.Compare(a.Folder, b.Folder), cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)), cmp.Compare(a.Name, b.Name))
}

// numberDuplicates adds a number to the name of each entry whose path is taken by a folder or
// an earlier entry.
func numberDuplicates(list []chat.Entry, taken map[string]bool) {
	var later []*chat.Entry
	for i, e := range list {
		if p := path.Join(e.Folder, e.Name); taken[p] {
			later = append(later, &list[i])
		} else {
			taken[p] = true
		}
	}
	last := map[string]int{}
	for _, e := range later {
		was, name := path.Join(e.Folder, e.Name), e.Name
		for taken[path.Join(e.Folder, e.Name)] {
			last[was]++
			e.Name = numbered(name, last[was]+1)
		}
		taken[path.Join(e.Folder, e.Name)] = true
	}
}

func numbered(name string, n int) string {
	ext := path.Ext(name)
	return fmt.Sprintf("%s (%d)%s", strings.TrimSuffix(name, ext), n, ext)
}

// Search implements chat.Drawers.Search. It returns the entries of all drawers whose paths
// contain the words.
func (d *Drawers) Search(words string) (found []chat.Entry, err error) {
	q, err := search.Parse(words)
	if err != nil {
		return nil, err
	}
	all, err := d.load(identity.Conversation{})
	for in, h := range all {
		if !d.rows.Hidden(in) {
			found = append(found, slices.DeleteFunc(d.view(in, h).Entries, func(e chat.Entry) bool { return !q.Matches(path.Join(e.Folder, e.Name)) })...)
		}
	}
	slices.SortFunc(found, byPath)
	return found, err
}

var errNoEntry = &chat.Plain{Text: "no such entry in the saved files", Is: chat.ErrNotFound}

// entry reads one entry, without the others. With errNoEntry its rows are returned too.
func (d *Drawers) entry(in identity.Conversation, id string) (e chat.Entry, h drawerRows, err error) {
	ix, err := d.index(in)
	if err != nil || !isID(id) {
		return e, nil, cmp.Or[error](err, errNoEntry)
	}
	h = drawerRows{}
	if err := d.loadItem(h, items.Ref{In: in, Space: entries, Key: id}); err != nil {
		return e, nil, err
	}
	found := d.view(in, h).Entries
	if len(found) == 0 {
		return e, h, errNoEntry
	}
	e = found[0]
	e.Name = ix.nameOf(e)
	return e, h, nil
}

// Entry returns an entry with the id of its row.
func (d *Drawers) Entry(in identity.Conversation, id string) (e chat.Entry, row chat.MessageID, err error) {
	e, h, err := d.entry(in, id)
	if err != nil {
		return e, row, err
	}
	return e, h[entries][id].Msg, nil
}
