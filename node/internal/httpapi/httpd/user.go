package httpd

import (
	"context"
	"io"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

// Chat is what the API needs of the users hosted here. api.ChatService adapts
// *users.Service.
type Chat interface {
	// Login unlocks a hosted user by name or id.
	Login(ctx context.Context, name string, password []byte) (User, error)
	// Lock drops a user's keys.
	Lock(user identity.UserID)
	Banner() chat.Banner
	Hosted() []chat.Hosted
}

// User is one unlocked user, with what each feature needs: *users.Session.
type User interface {
	People
	Mail
	FileStore
	Places
	Rooms
	Archiver
}

// People is whom a user knows.
type People interface {
	Self() chat.Person
	People(ctx context.Context) ([]chat.Person, error)
	// Resolve finds a person by id or unique name.
	Resolve(ctx context.Context, nameOrID string) (identity.UserID, error)
	Trust(ctx context.Context, user identity.UserID, fingerprint string, verified bool) (chat.Person, error)
}

// Mail is what a user does with messages.
type Mail interface {
	Conversations(ctx context.Context) ([]chat.Conversation, error)
	Messages(ctx context.Context, conv chat.ConversationID, before chat.MessageID, limit int) ([]chat.Message, error)
	Message(ctx context.Context, id chat.MessageID) (chat.Message, error)
	Why(ctx context.Context, id chat.MessageID) (chat.Why, error)
	Send(ctx context.Context, d chat.Draft) (chat.Message, error)
	Retry(ctx context.Context, id chat.MessageID) (chat.Message, error)
	Recall(ctx context.Context, id chat.MessageID) (chat.Message, error)
	Read(ctx context.Context, id chat.MessageID) (chat.Message, error)
	Failures(ctx context.Context) ([]chat.Message, error)
	Dismiss(ctx context.Context, id chat.MessageID) (chat.Message, error)
	Talk() chat.Talk
}

// FileStore has the files that a user sends and gets.
type FileStore interface {
	SendFile(ctx context.Context, d chat.FileDraft, r io.Reader) (chat.Message, error)
	OpenFile(ctx context.Context, id chat.MessageID) (chat.File, io.ReadCloser, error)
	FollowFile(ctx context.Context, id chat.MessageID) (chat.File, io.ReadCloser, error)
	Files(ctx context.Context, before chat.MessageID, limit int) ([]chat.Message, error)
}

// Places are positions that a user sends and gets.
type Places interface {
	SendLocation(ctx context.Context, d chat.LocationDraft) (chat.Message, error)
	// Places returns positions of others that a map shows.
	Places(ctx context.Context) ([]chat.Message, error)
}

// Rooms is what a user does with groups and rooms.
type Rooms interface {
	Rooms(ctx context.Context) ([]chat.Room, error)
	Room(ctx context.Context, c identity.Conversation) (chat.Room, error)
	CreateRoom(ctx context.Context, d chat.RoomDraft) (chat.Room, error)
	ChangeRoom(ctx context.Context, c identity.Conversation, change room.Change) (chat.Room, error)
	RoomDesk() chat.RoomAccess
}

// An Archiver knows who archives what the user says, and, of a compliance reader,
// what waits to be archived.
type Archiver interface {
	Archived(ctx context.Context) ([]chat.Archived, error)
	Refused(ctx context.Context) ([]chat.Refused, error)
	ArchiveNext(ctx context.Context, n int) ([]chat.ArchiveEntry, error)
	ArchiveDone(ctx context.Context, ids []chat.MessageID, head chat.ArchiveHead) error
	ArchiveState(ctx context.Context) (chat.ArchiveState, error)
	// Archiving notes where a program writes the user's archive.
	Archiving(folder string)
}
