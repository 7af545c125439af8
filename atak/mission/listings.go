package mission

import (
	"cmp"
	"context"

	"outrider/atak/internal/marti"
)

// A Listing is a file's entry in the list of a room, in a mission, or among the attachments of markers.
type Listing struct {
	Entry
	Mission  string // the name of the mission, if it is in one
	Attached bool   // it is an attachment of a marker on the map
	Mine     bool   // the user added it, and may change it

	drawer Drawer
}

// Listings returns all entries to which the user has access, including expired ones. Those in the
// lists of rooms come first.
func (s Service) Listings(ctx context.Context) (out []Listing, err error) {
	for _, space := range []string{roomsDrawer, marti.AttachmentSpace} {
		items, err := s.Items(ctx, space)
		if err != nil {
			return nil, err
		}
		for _, it := range items {
			if r, ok := read[File](it); ok && !it.gone() {
				out = append(out, Listing{Entry: entryOf(r), Attached: space != roomsDrawer, Mine: it.Author.UID == s.Self().UID, drawer: Drawer{s, it.In, space}})
			}
		}
	}
	err = s.eachAccessible(ctx, func(m mission, as role) error {
		entries, err := m.drawer().List(ctx)
		for _, e := range entries {
			out = append(out, Listing{Entry: e, Mission: cmp.Or(m.Name, m.guid()), Mine: as != reader && e.Author.UID == s.Self().UID, drawer: m.drawer()})
		}
		return err
	})
	return out, err
}

// eachAccessible visits the missions in which the user has a role, until visit fails.
func (s Service) eachAccessible(ctx context.Context, visit func(mission, role) error) error {
	all, err := s.missions(ctx)
	for _, m := range all {
		as, err := m.role(ctx, "")
		if err == nil && as != outsider {
			err = visit(m, as)
		}
		if err != nil {
			return err
		}
	}
	return err
}

// Save stores a changed description of the file. Its content is not sent again.
func (l Listing) Save(ctx context.Context) error {
	return write(ctx, l.drawer.store, l.In, l.drawer.space, l.Hash, l.File)
}

// Withdraw removes the entry.
func (l Listing) Withdraw(ctx context.Context) error { return l.drawer.Remove(ctx, l.Hash) }
