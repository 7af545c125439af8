package mission

import (
	"context"
	"errors"
	"time"
)

// A File is an entry of a drawer. Its bytes are an ordinary file message of the room
// with that name and size, so any file of a conversation can be put into its drawer.
type File struct {
	Hash    string `json:"-"` // SHA-256, hexadecimal
	Name    string `json:"name"`
	Type    string `json:"type,omitempty"` // media type
	Size    int64  `json:"size"`
	Creator string `json:"creator,omitempty"` // uid of a device
}

// An Entry is a file where it lies.
type Entry struct {
	File
	In     string
	Author Person
	Added  time.Time
}

// A Drawer is a set of files that the people of a room keep together. Each room has one
// of its own, and so has each mission.
type Drawer struct {
	store     Store
	in, space string
}

const drawers, roomsDrawer = "drawer/", drawers + "room"

// DrawerOf returns a room's own drawer. TAK clients have it as the packages on the server.
func DrawerOf(s Store, in string) Drawer { return Drawer{s, in, roomsDrawer} }

func entryOf(r record[File]) Entry {
	r.is.Hash = r.Key
	return Entry{r.is, r.In, r.Author, r.Changed}
}

// List returns the entries, the oldest first.
func (d Drawer) List(ctx context.Context) (out []Entry, err error) {
	list, err := standing[File](ctx, d.store, d.in, d.space)
	for _, r := range list {
		out = append(out, entryOf(r))
	}
	return out, err
}

// Add puts a file in. The entry goes first, so that a node that gets the bytes knows
// what they are for.
func (d Drawer) Add(ctx context.Context, files Files, f File) error {
	if err := write(ctx, d.store, d.in, d.space, f.Hash, f); err != nil {
		return err
	}
	err := files.Share(ctx, d.in, f)
	if err != nil {
		err = errors.Join(err, d.Remove(context.WithoutCancel(ctx), f.Hash))
	}
	return err
}

// Remove takes an entry out. Its message stays in the conversation.
func (d Drawer) Remove(ctx context.Context, hash string) error {
	return erase(ctx, d.store, d.in, d.space, hash)
}

// Public returns the entries of the own drawers of all the user's rooms.
func (s Service) Public(ctx context.Context) (out []Entry, err error) {
	items, err := s.Items(ctx, roomsDrawer)
	for _, it := range items {
		if r, ok := read[File](it); ok && !it.gone() {
			out = append(out, entryOf(r))
		}
	}
	return out, err
}

// Find returns where a file lies: in drawers of rooms, and of missions that let the user in.
func (s Service) Find(ctx context.Context, hash string) (out []Entry, err error) {
	all, err := s.Public(ctx)
	if err != nil {
		return nil, err
	}
	missions, err := s.missions(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range missions {
		role, err := m.role(ctx, "")
		if err != nil {
			return nil, err
		}
		if role != outsider {
			more, err := m.drawer().List(ctx)
			if err != nil {
				return nil, err
			}
			all = append(all, more...)
		}
	}
	for _, e := range all {
		if e.Hash == hash {
			out = append(out, e)
		}
	}
	return out, nil
}
