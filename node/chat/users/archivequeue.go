package users

import (
	"context"
	"io"

	"outrider/node/chat/delivery"
	"outrider/node/chat/internal/chat"
)

// An archiveQueue hands an archive user's entries to the archiver.
type archiveQueue struct {
	base
	queue     *delivery.Queue
	archivers *archivers
	messages  *messages
}

// Archiving notes that a program drains this user's queue into a folder, for
// whoever asks the node how the archive stands.
func (aq *archiveQueue) Archiving(folder string) {
	aq.archivers.set(aq.User, archiver{folder, aq.Cfg.Clock.Now()})
}

// ArchiveNext returns what waits to be archived and is ready, oldest first: at
// most n entries. A file that is still on its way keeps nothing else up.
func (aq *archiveQueue) ArchiveNext(_ context.Context, n int) ([]chat.ArchiveEntry, error) {
	if err := aq.lock(); err != nil {
		return nil, err
	}
	defer aq.mu.Unlock()
	return aq.queue.Next(n)
}

// ArchiveFile opens the file of an entry.
func (aq *archiveQueue) ArchiveFile(ctx context.Context, id chat.MessageID) (chat.File, io.ReadCloser, error) {
	return aq.messages.OpenFile(ctx, id)
}

// ArchiveDone says that entries are in the archive, on its disk, and where it
// ends now. Their content is shredded here. What is done already is passed
// over.
func (aq *archiveQueue) ArchiveDone(ctx context.Context, ids []chat.MessageID, head chat.ArchiveHead) (err error) {
	if err := aq.lock(); err != nil {
		return err
	}
	defer aq.mu.Finish(&err)
	return aq.queue.Done(ctx, ids, head)
}

// ArchiveState tells how the queue stands.
func (aq *archiveQueue) ArchiveState(context.Context) (chat.ArchiveState, error) {
	if err := aq.lock(); err != nil {
		return chat.ArchiveState{}, err
	}
	defer aq.mu.Unlock()
	return aq.queue.State()
}
