package depot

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

	"outrider/atak/datapkg"
	"outrider/atak/mission"
)

// zipType is the media type of a package in a drawer, the list of saved files that a room's
// members share. Clients are asked to import a package of PackageType, but not one of zipType.
const zipType = "application/zip"

func typeOf(name string) string {
	if isZip(Held{Name: name}) && !strings.EqualFold(path.Ext(name), ".kmz") {
		return PackageType
	}
	kind, _, _ := strings.Cut(mime.TypeByExtension(path.Ext(name)), ";")
	return cmp.Or(kind, "application/octet-stream")
}

func fileOf(f Entry) mission.File {
	return mission.File{Hash: f.Hash, Name: f.Name, Type: f.Type, Size: f.Size, Creator: f.Creator, Meta: f.Meta}
}

func entryOf(e mission.Entry) Entry {
	return Entry{Hash: e.Hash, Name: e.Name, Type: e.Type, Size: e.Size, Creator: e.Creator, Sender: e.Author.Name, Tool: "public", At: e.Added, Meta: e.Meta}
}

// candidates returns a room's completely received files that have the name and size of f.
func (h Depot) candidates(ctx context.Context, in string, f mission.File) ([]Held, error) {
	list, err := h.Files(ctx, in)
	return slices.DeleteFunc(list, func(m Held) bool { return m.Name != f.Name || m.Size != f.Size }), err
}

// Here implements mission.Files. It reports whether a room has a completely received file with
// the name and size of f.
func (h Depot) Here(ctx context.Context, in string, f mission.File) bool {
	list, _ := h.candidates(ctx, in, f) // an unreadable file counts as absent
	return len(list) > 0
}

// locate returns the id of the message that holds a file's content. Candidates are verified by
// their hash.
func (h Depot) locate(ctx context.Context, in string, f mission.File) (string, error) {
	list, err := h.candidates(ctx, in, f)
	for _, m := range list {
		r, err := h.OpenFile(ctx, m.ID)
		if err != nil {
			continue // the message was erased meanwhile
		}
		sum := sha256.New()
		_, err = io.Copy(sum, r)
		if errors.Join(err, r.Close()) == nil && hex.EncodeToString(sum.Sum(nil)) == f.Hash {
			return m.ID, nil
		}
	}
	return "", cmp.Or(err, mission.ErrOnItsWay)
}

// Open implements mission.Files. It opens the content of a room's file.
func (h Depot) Open(ctx context.Context, in string, f mission.File) (io.ReadCloser, error) {
	id, err := h.locate(ctx, in, f)
	if err != nil {
		return nil, err
	}
	return h.OpenFile(ctx, id)
}

// Stat implements mission.Files. It describes a file by its hash, after copying it to the spool
// (the user's encrypted file store) if necessary.
func (h Depot) Stat(ctx context.Context, hash string) (mission.File, error) {
	f, err := h.file(ctx, hash)
	return fileOf(f), err
}

// An attacher is a Host that can store a file as a saved file that belongs to a drawer's entry.
type attacher interface {
	// Attach takes the id of a message that has the file already, or "". It returns
	// errors.ErrUnsupported, without reading r, if the user has no saved files.
	Attach(ctx context.Context, in string, f mission.File, source string, r io.Reader) error
}

// Share implements mission.Files. It attaches a file from the spool to its entry in a room. The
// content travels only if the room lacks it. The upload stays, so that a client can move a file from
// one mission to another.
func (h Depot) Share(ctx context.Context, in string, f mission.File) error {
	id, err := h.locate(ctx, in, f)
	if err != nil && !errors.Is(err, mission.ErrOnItsWay) {
		return err
	}
	stored, err := h.file(ctx, f.Hash)
	if err != nil {
		return err
	}
	r, err := h.Spool.open(stored)
	if err != nil {
		return err
	}
	defer r.Close()
	if f.Type == PackageType {
		f.Type = zipType
	}
	body := io.NewSectionReader(r, 0, stored.Size)
	if host, ok := h.Host.(attacher); ok && f.Space != "" {
		if err := host.Attach(ctx, in, f, id, body); !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}
	if id == "" {
		id, err = h.SendFile(ctx, in, Held{Name: f.Name, Type: f.Type, ContentID: f.Hash}, "", body)
	}
	if err != nil {
		return err
	}
	return h.Spool.sent(f.Hash, id)
}

// describe returns a file's metadata, from the spool or a drawer, and the person who added it.
func (h Depot) describe(ctx context.Context, hash string) (Entry, mission.Person, error) {
	f, err := h.Spool.Find(hash)
	if !errors.Is(err, ErrNotFound) {
		return f, h.Self(), err
	}
	found, err := h.Missions().Find(ctx, strings.ToLower(hash))
	if len(found) == 0 {
		return f, mission.Person{}, cmp.Or(err, ErrNotFound)
	}
	return entryOf(found[0]), found[0].Author, nil
}

// file finds a file in the spool, or copies it there from a drawer.
func (h Depot) file(ctx context.Context, hash string) (Entry, error) {
	f, err := h.Spool.Find(hash)
	if !errors.Is(err, ErrNotFound) {
		return f, err
	}
	found, fault := h.Missions().Find(ctx, strings.ToLower(hash))
	for _, e := range found {
		if f, err = h.copyOut(ctx, e); err == nil {
			break
		}
	}
	return f, cmp.Or(fault, err)
}

// copyOut copies a drawer's file to the spool, checks that it is safe for a device, and marks
// its message as read.
func (h Depot) copyOut(ctx context.Context, e mission.Entry) (Entry, error) {
	id, err := h.locate(ctx, e.In, e.File)
	if err != nil {
		return Entry{}, err
	}
	r, err := h.OpenFile(ctx, id)
	if err != nil {
		return Entry{}, err
	}
	defer r.Close()
	f := entryOf(e)
	f.Tool = "private" // so that a search for public files finds it only while its drawer lists it
	if f, err = h.Spool.addCopy(id, f, e.Hash, r); err != nil {
		return f, err
	}
	if _, err := h.checkPackage(f); !safeForDevice(err, Held{Name: f.Name, Type: f.Type}) {
		h.explain("“"+datapkg.FileName(f.Name)+"” was not given to your device", err)
		return f, errors.Join(err, h.Spool.remove(f.Hash))
	}
	h.Spool.link(f.Hash, id)
	same, _ := h.candidates(ctx, e.In, e.File) // after an error they stay unread
	for _, m := range same {
		if m.ID == id || m.Filed {
			h.Read(ctx, m.ID)
		}
	}
	return f, nil
}

// publish adds an upload to the drawer of the room that it was uploaded for.
func (h Depot) publish(ctx context.Context, f Entry) error {
	rooms, err := h.Rooms(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(rooms, func(r mission.Room) bool { return f.Room == "" || r.Name == f.Room })
	if i < 0 {
		return h.refuse("“" + f.Name + "” is on the server for your own devices only: you are in no group of that name.")
	}
	if err = mission.DrawerOf(h, rooms[i].In).Add(ctx, h, fileOf(f)); err != nil {
		h.Tell("“" + f.Name + "” is on the server for your own devices only: " + err.Error())
	}
	return err
}

// withdraw removes the user's entries for a file from the rooms' drawers, and reports whether other
// users have entries for it.
func (h Depot) withdraw(ctx context.Context, hash string) (others bool, err error) {
	list, err := h.Missions().Public(ctx)
	for _, e := range list {
		if e.Hash == hash && e.Author != h.Self() {
			others = true
		} else if e.Hash == hash {
			err = errors.Join(err, mission.DrawerOf(h, e.In).Remove(ctx, hash))
		}
	}
	return others, err
}
