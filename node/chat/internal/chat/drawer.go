package chat

import (
	"context"
	"io"
	"time"

	"outrider/mesh/identity"
)

// TypeSaved is the type of a version of a saved file, text or folder.
const TypeSaved Type = "saved"

// Limits of a drawer, which is a conversation's saved files.
const (
	MaxInDrawer   = 6000 // entries and folders
	MaxDrawerPath = 500  // bytes of a folder's path
	MaxKeepDays   = 3650
)

// A Keeper is an implementation of the Talk interface that also offers saved files.
type Keeper interface{ Drawers() Drawers }

// Drawers manages a user's saved files. Each conversation has a drawer of files and texts in
// folders. An entry outlives the message that it came from, and reaches members who join later.
// Folder paths are slash-separated, and the top folder is "". A change is durable when its
// method returns.
type Drawers interface {
	List(ctx context.Context, in identity.Conversation) (Drawer, error)
	// Search finds the entries of all drawers whose path has all the words.
	Search(ctx context.Context, words string) ([]Entry, error)
	// Save keeps the text or file of a message in its conversation's drawer. If name is empty,
	// the entry is named after the file or the text's first words. Each message is saved at
	// most once.
	Save(ctx context.Context, id MessageID, folder, name string) (Entry, error)
	// Put adds a file directly, without a message.
	Put(ctx context.Context, d FileDraft, folder string, r io.Reader) (Entry, error)
	Open(ctx context.Context, in identity.Conversation, id string) (Entry, io.ReadCloser, error)
	// Move gives an entry another folder and name.
	Move(ctx context.Context, in identity.Conversation, id, folder, name string) (Entry, error)
	// Remove erases an entry for all members.
	Remove(ctx context.Context, in identity.Conversation, id string) error
	// MoveFolder moves a folder with its contents. An empty source path creates the destination
	// folder. An empty destination path removes the source folder, which must be empty.
	MoveFolder(ctx context.Context, in identity.Conversation, from, to string) error
	// Keep sets the number of days for which an entry is kept after it was saved. Zero keeps
	// entries until they are removed.
	Keep(ctx context.Context, in identity.Conversation, days int) error
}

// A Drawer is the current listing of one conversation's saved files.
type Drawer struct {
	In         identity.Conversation
	Folders    []string // in order
	Entries    []Entry  // by folder and name
	KeepDays   int      // the drawer's own rule; 0: none
	PolicyDays int      // the limit in the user's policy; 0: none. The shorter limit applies.
	MayChange  bool
}

// An Entry is a saved file or text.
type Entry struct {
	ID     string
	In     identity.Conversation
	With   Person // the other user; for a group, only the name is set
	Folder string
	Name   string // unique in its folder: the second map.pdf is "map (2).pdf"
	File   *File
	Text   string
	By     Person // who saved the entry, according to the member who last sent it
	Saved  time.Time
	Ends   time.Time // when the entry expires; zero if it never does
}
