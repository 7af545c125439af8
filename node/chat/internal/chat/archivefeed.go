package chat

import (
	"context"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// An ArchiveKeeper takes responsibility for the archive's copies of this node's messages. They
// must reach the archive also after the recipients have purged the bundles.
type ArchiveKeeper interface {
	// KeepForArchive is called before a message goes to the agent. The copy is durable when it returns nil.
	KeepForArchive(ctx context.Context, archives []identity.DeviceID, message bundle.Bundle, file *KeptFile) error
}

// A KeptFile is the file of a message that is kept for the archive.
type KeptFile struct {
	Bundle bundle.ID // the blob bundle that announces it to the recipients
	Blob   blob.Descriptor
}

// A CopyID names a message in a list for the archive. It is the start of its bundle's id.
type CopyID [6]byte

// A CopyState tells how far a message has come at an archive user's device.
type CopyState uint8

// The states. They are stored.
const (
	CopyAbsent     CopyState = iota // it has not arrived, or cannot be opened yet
	CopyTaken                       // it is in the archive's queue, or has passed through it, or needs no record
	CopyAwaitsFile                  // it is in the queue, and its file is incomplete
	CopyUnreadable                  // it has arrived, and can never be opened
)

// An ArchiveInbox is the receiving side of an archive user's session. All methods return
// ErrLocked once the user is locked.
type ArchiveInbox interface {
	// Device returns the public key of the archive user's device, and SharedSecret its
	// Diffie-Hellman secret with a node.
	Device() identity.PublicKey
	SharedSecret(node identity.NodeID) ([32]byte, error)
	// Open takes messages that arrived inside the bundle carrier. Opening one twice is harmless.
	Open(ctx context.Context, carrier bundle.ID, messages []bundle.Bundle) error
	// States looks up messages, however they have arrived.
	States(ids []CopyID) ([]CopyState, error)
	// OldestUnwritten returns when the oldest entry arrived that waits for the archiver, zero if none does.
	// Entries that wait for their file do not count.
	OldestUnwritten() (time.Time, error)
}
