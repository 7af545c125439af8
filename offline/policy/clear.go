package policy

import (
	"fmt"
	"slices"
)

// checkClear validates c.Clear, the titles of the rooms whose messages may be forwarded
// unencrypted. Only the default rooms that this policy version defines are allowed, because
// nobody can give their titles to another room.
func (c Config) checkClear() error {
	if !slices.Equal(c.Clear, titles(c.Clear)) {
		return fmt.Errorf("rooms in the clear out of order: %w", ErrMalformed)
	}
	if slices.ContainsFunc(c.Clear, func(title string) bool { return !c.Names(title) }) {
		return fmt.Errorf("only a default room of the same policy may be forwarded unencrypted: %w", ErrMalformed)
	}
	return nil
}

// Names reports whether title is one of the version's default rooms.
func (c Config) Names(title string) bool {
	return slices.Contains(c.Rooms, title) || slices.Contains(c.NetworkRooms, title)
}

// clearOfBoth returns the titles that both versions allow to be forwarded unencrypted, provided
// that the title means the same rooms in both.
func clearOfBoth(a, b Config) []string {
	return slices.DeleteFunc(slices.Clone(a.Clear), func(title string) bool {
		same := func(x, y []string) bool { return slices.Contains(x, title) == slices.Contains(y, title) }
		return !slices.Contains(b.Clear, title) || !same(a.Rooms, b.Rooms) || !same(a.NetworkRooms, b.NetworkRooms)
	})
}
