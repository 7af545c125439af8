package atak

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"mime"
	"path"
	"slices"
	"strings"

	"outrider/atak/mission"
)

// A Filer is a User that also has the files of its conversations.
type Filer interface {
	// SendTyped is SendFile for what is no data package.
	SendTyped(ctx context.Context, to ConversationID, f File, once string, r io.Reader) (MessageID, error)
	// Files lists the messages with a file in a conversation, the user's own too.
	Files(ctx context.Context, in ConversationID) ([]Message, error)
}

// zipType is that of a package in a drawer. One of packageType was sent to be opened.
const zipType = "application/zip"

func typeOf(name string) string {
	if isZip(File{Name: name}) && !strings.EqualFold(path.Ext(name), ".kmz") {
		return packageType
	}
	kind, _, _ := strings.Cut(mime.TypeByExtension(path.Ext(name)), ";")
	return cmp.Or(kind, "application/octet-stream")
}

func fileOf(f entry) mission.File {
	return mission.File{Hash: f.Hash, Name: f.Name, Type: f.Type, Size: f.Size, Creator: f.Creator}
}

func entryOf(e mission.Entry) entry {
	return entry{Hash: e.Hash, Name: e.Name, Type: e.Type, Size: e.Size, Creator: e.Creator, Tool: "public", At: e.Added}
}

func (h depot) sendTyped(ctx context.Context, to ConversationID, f File, once string, r io.Reader) (MessageID, error) {
	if u, ok := h.d.user.(Filer); ok {
		return u.SendTyped(ctx, to, f, once, r)
	}
	return h.d.user.SendFile(ctx, to, f.Name, once, r)
}

// candidates are the whole files of a room that have the name and size of f.
func (h depot) candidates(ctx context.Context, in string, f mission.File) ([]Message, error) {
	u, ok := h.d.user.(Filer)
	if !ok {
		return nil, nil
	}
	list, err := u.Files(ctx, ConversationID(in))
	return slices.DeleteFunc(list, func(m Message) bool { return !m.File.Complete || m.File.Name != f.Name || m.File.Size != f.Size }), err
}

func (h depot) Here(ctx context.Context, in string, f mission.File) bool {
	list, _ := h.candidates(ctx, in, f) // what cannot be read is not here
	return len(list) > 0
}

// locate finds the message that has the bytes of an entry. Only their hash is believed.
func (h depot) locate(ctx context.Context, in string, f mission.File) (MessageID, error) {
	list, err := h.candidates(ctx, in, f)
	for _, m := range list {
		r, err := h.d.user.OpenFile(ctx, m.ID)
		if err != nil {
			continue // it has ended meanwhile
		}
		sum := sha256.New()
		_, err = io.Copy(sum, r)
		if errors.Join(err, r.Close()) == nil && hex.EncodeToString(sum.Sum(nil)) == f.Hash {
			return m.ID, nil
		}
	}
	return "", cmp.Or(err, mission.ErrOnItsWay)
}

func (h depot) Open(ctx context.Context, in string, f mission.File) (io.ReadCloser, error) {
	id, err := h.locate(ctx, in, f)
	if err != nil {
		return nil, err
	}
	return h.d.user.OpenFile(ctx, id)
}

func (h depot) Stat(ctx context.Context, hash string) (mission.File, error) {
	f, err := h.file(ctx, hash)
	return fileOf(f), err
}

func (h depot) Share(ctx context.Context, in string, f mission.File) error {
	if _, err := h.locate(ctx, in, f); !errors.Is(err, mission.ErrOnItsWay) {
		return err
	}
	r, err := h.d.spool.open(entry{Hash: f.Hash, Size: f.Size})
	if err != nil {
		return err
	}
	defer r.Close()
	if f.Type == packageType {
		f.Type = zipType
	}
	_, err = h.sendTyped(ctx, ConversationID(in), File{Name: f.Name, MediaType: f.Type}, "", io.NewSectionReader(r, 0, f.Size))
	return err
}

// describe finds what is noted of a file, in the spool or in a drawer, and who brought it.
func (h depot) describe(ctx context.Context, hash string) (entry, Person, error) {
	f, err := h.d.spool.find(hash)
	if !errors.Is(err, ErrNotFound) {
		return f, h.d.self, err
	}
	found, err := h.missions().Find(ctx, strings.ToLower(hash))
	if len(found) == 0 {
		return f, Person{}, cmp.Or(err, ErrNotFound)
	}
	return entryOf(found[0]), Person{Name: found[0].Author.Name}, nil
}

// file finds a file in the spool, or copies it there from a drawer.
func (h depot) file(ctx context.Context, hash string) (entry, error) {
	f, err := h.d.spool.find(hash)
	if !errors.Is(err, ErrNotFound) {
		return f, err
	}
	found, fault := h.missions().Find(ctx, strings.ToLower(hash))
	for _, e := range found {
		if f, err = h.copyOut(ctx, e); err == nil {
			break
		}
	}
	return f, cmp.Or(fault, err)
}

func (h depot) copyOut(ctx context.Context, e mission.Entry) (entry, error) {
	id, err := h.locate(ctx, e.In, e.File)
	if err != nil {
		return entry{}, err
	}
	r, err := h.d.user.OpenFile(ctx, id)
	if err != nil {
		return entry{}, err
	}
	defer r.Close()
	f := entryOf(e)
	f.Tool = "private" // it is listed for as long as it is in its drawer
	if f, err = h.d.spool.add(f, e.Hash, r); err != nil {
		return f, err
	}
	if _, err := h.d.checkPackage(f); !harmless(err, File{Name: f.Name, MediaType: f.Type}) {
		return f, errors.Join(err, h.d.spool.remove(f.Hash))
	}
	h.d.read(ctx, string(id))
	return f, nil
}

// publish puts an upload into the drawer of the room that it is for.
func (h depot) publish(ctx context.Context, f entry) error {
	rooms, err := h.Rooms(ctx)
	if i := slices.IndexFunc(rooms, func(r mission.Room) bool { return r.Name == cmp.Or(f.Room, publicChannel) }); i >= 0 {
		err = mission.DrawerOf(h, rooms[i].In).Add(ctx, h, fileOf(f))
	} else if err == nil {
		err = &Forbidden{string(errNoChannel)}
	}
	if rule, ok := errors.AsType[*Forbidden](err); ok {
		return h.d.refuseCall("“" + f.Name + "” is on the server for your own devices only: " + rule.Rule)
	}
	return err
}

// withdraw takes the user's entries of a file out of the drawers of rooms, and tells
// whether there are others.
func (h depot) withdraw(ctx context.Context, hash string) (others bool, err error) {
	list, err := h.missions().Public(ctx)
	for _, e := range list {
		if e.Hash == hash && e.Author != h.Self() {
			others = true
		} else if e.Hash == hash {
			err = errors.Join(err, mission.DrawerOf(h, e.In).Remove(ctx, hash))
		}
	}
	return others, err
}
