package chat

import (
	"context"

	"outrider/mesh/envelope"
)

// More entries of the archive that are no messages.
const (
	TypeCompared Type = "compared" // Text is the key of To, in hex
	TypeRead     Type = "read"     // About is what From has read
)

// A Logbook is what a reader's device knows beside the messages.
type Logbook interface {
	// Reads returns the oldest that wait, an entry for each message. Those that came together have one ID.
	Reads(ctx context.Context) ([]ArchiveEntry, error)
	// Done forgets reads that are in the archive, on its disk.
	Done(ctx context.Context, ids []MessageID) error
	// Gaps lists all in the epochs that are still known, and those.
	Gaps() ([]ArchiveGap, []envelope.EpochID, error)
	// Reader tells whether the user is named as one, and whether they were or are.
	Reader(ctx context.Context) (now, ever bool, err error)
}

// An ArchiveGap is numbers that one device has used in an epoch, and that have not come.
type ArchiveGap struct {
	ArchiveEntry // the conversation, who wrote, and in Ref the epoch and the device
	Missing      int
	// Unopened: Missing counts copies that have come and are not opened, for want of a valid key
	// of the device in Ref. Nothing else is known of them.
	Unopened bool
}
