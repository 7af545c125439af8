package chat

import (
	"context"

	"outrider/mesh/envelope"
)

// Further types of archive entries that are not messages.
const (
	TypeCompared Type = "compared" // the entry's sender (From) verified the key of its To; Text is that key in hex
	TypeRead     Type = "read"     // the entry's sender (From) has read the message that About refers to
)

// A Logbook gives an archive user the records other than messages: read receipts, and gaps in
// the archive.
type Logbook interface {
	// Reads returns the oldest queued read receipts, one entry per message read. Entries from
	// one receipt can share an ID.
	Reads(ctx context.Context) ([]ArchiveEntry, error)
	// Done removes read receipts from the queue once the archive has them on disk.
	Done(ctx context.Context, ids []MessageID) error
	// Gaps returns the gaps in all epochs (periods of one encryption key) that the keyring
	// still holds. It also returns the IDs of those epochs.
	Gaps() ([]ArchiveGap, []envelope.EpochID, error)
	// Reader reports whether the user is an archive user now, and whether they ever were.
	Reader(ctx context.Context) (now, ever bool, err error)
}

// An ArchiveGap counts the messages of one device in one epoch that have not reached the archive.
type ArchiveGap struct {
	ArchiveEntry // the conversation, the author, and in Ref the epoch and device
	Missing      int
	// Unopened means that the messages have arrived but cannot be decrypted, because the device
	// in Ref has no valid key. Nothing else is known of them.
	Unopened bool
}
