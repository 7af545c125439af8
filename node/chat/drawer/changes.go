package drawer

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
)

// May returns an error if the user may not change a conversation's drawer (its saved files).
func (d *Drawers) May(in identity.Conversation) error {
	if err := d.rows.May(in); err != nil {
		return err
	}
	if !rooms.Keeps(d.rooms, in, d.User) {
		return &chat.Plain{Text: "only moderators can change the saved files of this room", Is: chat.ErrRole}
	}
	return nil
}

func (d *Drawers) toChange(in identity.Conversation) (state, error) {
	if err := d.May(in); err != nil {
		return state{}, err
	}
	return d.state(in)
}

// write sends a new version of an item, which is a value that is replicated to the
// conversation's members. A nil body deletes the item.
func (d *Drawers) write(ctx context.Context, in identity.Conversation, space, key string, b *itemBody, file *history.FileRecord) error {
	var raw bytes.Buffer
	if b != nil {
		enc := json.NewEncoder(&raw)
		enc.SetEscapeHTML(false)
		if err := enc.Encode(b); err != nil {
			return err
		}
	}
	if raw.Len() > chat.MaxItemBody {
		return &chat.Plain{Text: "that text is too long to save: add it as a file", Is: chat.ErrInvalid}
	}
	p, err := d.shelf.Plan(chat.ItemDraft{To: in, Space: space, Key: key, Body: raw.Bytes()})
	if err != nil {
		return err
	}
	return d.rows.Send(ctx, in, p, file)
}

func (d *Drawers) entryToChange(in identity.Conversation, id string) (chat.Entry, drawerRows, error) {
	if err := d.May(in); err != nil {
		return chat.Entry{}, nil, err
	}
	return d.entry(in, id)
}

// MayAdd checks whether an entry can be added, so that a file can be refused before it is read.
func (d *Drawers) MayAdd(in identity.Conversation, folder string) error {
	if err := d.May(in); err != nil {
		return err
	}
	_, err := checkFolder(folder)
	return cmp.Or(err, d.hasRoom(in))
}

func (d *Drawers) add(ctx context.Context, in identity.Conversation, id string, b itemBody, file *history.FileRecord) (chat.Entry, error) {
	e, h, err := d.entryToChange(in, id)
	if !errors.Is(err, errNoEntry) {
		return e, err
	}
	b.Folder, err = checkFolder(b.Folder)
	if err = cmp.Or(err, d.hasRoom(in)); err != nil {
		return e, err
	}
	if _, moved := h.body(places, id); moved { // left over from an earlier entry with this ID
		err = d.write(ctx, in, places, id, nil, nil)
	}
	b.By, b.Name = d.User, content.SafeName(b.Name)
	if err == nil {
		err = d.write(ctx, in, entries, id, &b, file)
	}
	if err == nil {
		e, _, err = d.Entry(in, id)
	}
	return e, err
}

// Save adds a readable message to its conversation's drawer. A file keeps its blob (its
// encrypted bytes), so members who have the file do not receive it again.
func (d *Drawers) Save(ctx context.Context, msg *history.Record, folder, name string) (chat.Entry, error) {
	b := itemBody{Folder: folder, Name: cmp.Or(name, nameOfText(msg.Words())), Text: msg.Words()}
	var file *history.FileRecord
	switch {
	case msg.File != nil:
		f, err := content.ParseFile(msg.File.Readable())
		if err != nil || f.Changes != nil || !d.rows.File(msg).Complete {
			return chat.Entry{}, &chat.Plain{Text: "the file is not all here yet: save it when it is", Is: chat.ErrState}
		}
		b.Name, file = cmp.Or(name, f.Name), &history.FileRecord{Body: msg.File.Readable(), Root: f.Seal.Blob.Root}
	case msg.Type != chat.TypeText:
		return chat.Entry{}, &chat.Plain{Text: "only texts and files are saved", Is: chat.ErrState}
	}
	return d.add(ctx, msg.To(), idOf(new(msg.Name()).Bytes()), b, file)
}

// Put adds a file that is already encrypted and stored. A repeat with the same idempotency key
// creates no second entry.
func (d *Drawers) Put(ctx context.Context, f chat.FileDraft, folder string, file *history.FileRecord) (chat.Entry, error) {
	idSource := file.Root[:]
	if f.Once != "" {
		once := d.hist.Name('d', []byte(f.Once), []byte(folder+"/"+f.Name))
		idSource = once[:]
	}
	return d.add(ctx, f.To, idOf(idSource), itemBody{Folder: folder, Name: f.Name}, file)
}

// Move implements chat.Drawers.Move. It changes an entry's folder and, unless the new name is
// empty, its name.
func (d *Drawers) Move(ctx context.Context, in identity.Conversation, id, folder, name string) (e chat.Entry, err error) {
	e, _, err = d.entryToChange(in, id)
	if err == nil {
		folder, err = checkFolder(folder)
	}
	if err == nil {
		err = d.write(ctx, in, places, id, &itemBody{Folder: folder, Name: content.SafeName(cmp.Or(name, e.Name))}, nil)
	}
	if err == nil {
		e, _, err = d.Entry(in, id)
	}
	return e, err
}

// Remove implements chat.Drawers.Remove. It deletes an entry for all members.
func (d *Drawers) Remove(ctx context.Context, in identity.Conversation, id string) error {
	_, h, err := d.entryToChange(in, id)
	if err == nil {
		err = d.write(ctx, in, entries, id, nil, nil)
	}
	if _, moved := h.body(places, id); moved && err == nil {
		err = d.write(ctx, in, places, id, nil, nil)
	}
	return err
}

// MoveFolder implements chat.Drawers.MoveFolder. After a crash part-way both folders exist, and
// repeating the call completes the move.
func (d *Drawers) MoveFolder(ctx context.Context, in identity.Conversation, from, to string) error {
	s, err := d.toChange(in)
	if err == nil {
		from, err = checkFolder(from)
	}
	if err == nil {
		to, err = checkFolder(to)
	}
	moved := slices.DeleteFunc(slices.Clone(s.Entries), func(e chat.Entry) bool { return !within(e.Folder, from) })
	switch {
	case err != nil:
		return err
	case from == "" && to == "":
		return &chat.Plain{Text: "a folder needs a name", Is: chat.ErrInvalid}
	case from == "":
		if err := d.hasRoom(in); err != nil {
			return err
		}
		return d.write(ctx, in, folders, to, &itemBody{}, nil)
	case !slices.Contains(s.Folders, from):
		return &chat.Plain{Text: "no such folder in the saved files", Is: chat.ErrNotFound}
	case within(to, from):
		return &chat.Plain{Text: "a folder cannot be moved into itself", Is: chat.ErrInvalid}
	case to == "" && len(moved) > 0:
		return &chat.Plain{Text: "the folder is not empty: move or remove what is in it first", Is: chat.ErrState}
	}
	return d.moveAll(ctx, s, moved, from, to)
}

func (d *Drawers) moveAll(ctx context.Context, s state, moved []chat.Entry, from, to string) error {
	below := slices.DeleteFunc(s.Folders, func(p string) bool { return !within(p, from) })
	for _, p := range below {
		if _, err := checkFolder(to + p[len(from):]); err != nil {
			return err
		}
	}
	for _, e := range moved {
		if err := d.write(ctx, s.In, places, e.ID, &itemBody{Folder: to + e.Folder[len(from):], Name: e.Name}, nil); err != nil {
			return err
		}
	}
	for _, p := range below {
		if _, made := s.body(folders, p); !made {
			continue
		}
		if to != "" {
			if err := d.write(ctx, s.In, folders, to+p[len(from):], &itemBody{}, nil); err != nil {
				return err
			}
		}
		if err := d.write(ctx, s.In, folders, p, nil, nil); err != nil {
			return err
		}
	}
	return nil
}

// Keep implements chat.Drawers.Keep. It sets for how many days entries are kept; 0 means until
// they are removed.
func (d *Drawers) Keep(ctx context.Context, in identity.Conversation, days int) error {
	if days < 0 || days > chat.MaxKeepDays {
		return &chat.Plain{Text: fmt.Sprintf("saved files are kept for 1 to %d days, or with 0 until they are removed", chat.MaxKeepDays), Is: chat.ErrInvalid}
	}
	if err := d.May(in); err != nil {
		return err
	}
	return d.write(ctx, in, rules, ruleKeep, &itemBody{Days: days}, nil)
}
