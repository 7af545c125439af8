package chat

import (
	"context"
	"io"
	"time"

	"outrider/mesh/identity"
)

// TypeSaved is a version of something in a drawer.
const TypeSaved Type = "saved"

// Limits of a drawer.
const (
	MaxInDrawer   = 6000 // entries and folders
	MaxDrawerPath = 500  // bytes of a folder's path
	MaxKeepDays   = 3650
)

// A Keeper is a Talk that has drawers.
type Keeper interface{ Drawers() Drawers }

// Drawers are what the people of each conversation have saved: files and texts in folders.
// An entry outlives the message that it came in, and reaches who joins later. A folder's
// path has slashes between its names; the top has none. A change is durable when it returns.
type Drawers interface {
	List(ctx context.Context, in identity.Conversation) (Drawer, error)
	// Search finds the entries of all drawers whose path has all the words.
	Search(ctx context.Context, words string) ([]Entry, error)
	// Save keeps the text or file of a message in its conversation's drawer. Without a
	// name the entry has that of the file, or the text's first words. A message is saved once.
	Save(ctx context.Context, id MessageID, folder, name string) (Entry, error)
	// Put keeps a file that was no message.
	Put(ctx context.Context, d FileDraft, folder string, r io.Reader) (Entry, error)
	Open(ctx context.Context, in identity.Conversation, id string) (Entry, io.ReadCloser, error)
	// Move gives an entry another folder and name.
	Move(ctx context.Context, in identity.Conversation, id, folder, name string) (Entry, error)
	// Remove shreds an entry for everybody.
	Remove(ctx context.Context, in identity.Conversation, id string) error
	// MoveFolder moves a folder with all in it. From "" it makes one, and to "" it removes an empty one.
	MoveFolder(ctx context.Context, in identity.Conversation, from, to string) error
	// Keep says for how many days after saving entries stay; 0: until they are removed.
	Keep(ctx context.Context, in identity.Conversation, days int) error
}

// A Drawer is that of one conversation, as it is here now.
type Drawer struct {
	In         identity.Conversation
	Folders    []string // in order
	Entries    []Entry  // by folder and name
	KeepDays   int      // the drawer's own rule; 0: none
	PolicyDays int      // of the user's policy; 0: none. The shorter holds.
	MayChange  bool
}

// An Entry is a file or a text in a drawer.
type Entry struct {
	ID     string
	In     identity.Conversation
	With   Person // of a group only the name
	Folder string
	Name   string // unique in its folder: the second map.pdf is "map (2).pdf"
	File   *File
	Text   string
	By     Person // who saved it, as the member says who sent it last
	Saved  time.Time
	Ends   time.Time // zero: never
}
