package mission

import (
	"context"
	"errors"
	"time"

	"outrider/atak/internal/marti"
)

// A File describes a file in a [Drawer], a shared list of files. The file's content travels
// separately in the same room, as a saved file and as a message, and is matched by name and size.
// Any file that was sent in a conversation can therefore be added to that conversation's
// drawer.
type File struct {
	Hash    string `json:"-"` // SHA-256, hexadecimal
	Name    string `json:"name"`
	Type    string `json:"type,omitempty"` // media type
	Size    int64  `json:"size"`
	Creator string `json:"creator,omitempty"` // uid of a device

	Meta  marti.Meta `json:"meta,omitzero"`
	Space string     `json:"-"` // namespace of the entry; set for Files.Share, which attaches the content to it
}

// An Entry is a File as a drawer lists it.
type Entry struct {
	File
	In     string // id of the room that holds the file
	Author Person // the user who added the file
	Added  time.Time
}

// A Drawer is a list of saved files that the members of a room share. Each room has one, and so
// does each mission.
type Drawer struct {
	store     Store
	in, space string // the room's id, and the namespace of the items that hold the entries
}

// drawers is the prefix of every drawer's namespace. roomsDrawer is the namespace of a room's
// own drawer.
const drawers, roomsDrawer = "drawer/", drawers + "room"

// DrawerOf returns a room's own drawer. TAK clients see it as the server's list of packages.
func DrawerOf(s Store, in string) Drawer { return Drawer{s, in, roomsDrawer} }

func entryOf(r record[File]) Entry {
	r.decoded.Hash = r.Key
	return Entry{r.decoded, r.In, r.Author, r.Changed}
}

// List returns the entries, the oldest first.
func (d Drawer) List(ctx context.Context) (out []Entry, err error) {
	list, err := liveRecords[File](ctx, d.store, d.in, d.space)
	for _, r := range list {
		out = append(out, entryOf(r))
	}
	return out, err
}

// Add adds a file. It writes the entry before it sends the content, so that a node that
// receives the content already knows that the file belongs to a drawer. If sending fails, Add
// removes the entry.
func (d Drawer) Add(ctx context.Context, files Files, f File) error {
	if err := write(ctx, d.store, d.in, d.space, f.Hash, f); err != nil {
		return err
	}
	f.Space = d.space
	err := files.Share(ctx, d.in, f)
	if err != nil {
		err = errors.Join(err, d.Remove(context.WithoutCancel(ctx), f.Hash))
	}
	return err
}

// Remove removes an entry. The content that was attached to it ends with it.
func (d Drawer) Remove(ctx context.Context, hash string) error {
	return erase(ctx, d.store, d.in, d.space, hash)
}

// Public returns the entries in the drawers of all the user's rooms, without those of missions.
func (s Service) Public(ctx context.Context) (out []Entry, err error) {
	items, err := s.Items(ctx, roomsDrawer)
	for _, it := range items {
		if r, ok := read[File](it); ok && !it.gone() {
			out = append(out, entryOf(r))
		}
	}
	return out, err
}

// Find returns the unexpired entries for a file to which the user has access.
func (s Service) Find(ctx context.Context, hash string) (out []Entry, err error) {
	listings, err := s.Listings(ctx)
	for _, l := range listings {
		if l.Hash == hash && !l.Meta.Expired(s.Now()) {
			out = append(out, l.Entry)
		}
	}
	return out, err
}
