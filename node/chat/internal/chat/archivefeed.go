package chat

import (
	"context"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// An ArchiveKeeper takes responsibility for the archive's copies of this node's messages. They
// must reach the archive also after the recipients have purged the bundles.
type ArchiveKeeper interface {
	// KeepForArchive is called before a message goes to the agent. The copy is durable when it returns nil.
	KeepForArchive(ctx context.Context, archives []identity.DeviceID, message bundle.Bundle, file *KeptFile) error
}

// A SpareKeeper is an ArchiveKeeper that also keeps each message's key, encrypted to the archive.
// With one, and with ArchiveKeys, messages are sent while the archive is absent.
type SpareKeeper interface {
	// KeepWithKey is called in place of KeepForArchive.
	KeepWithKey(context.Context, ArchiveCopy) error
}

// An ArchiveCopy is a message that this node owes to the archive.
type ArchiveCopy struct {
	Message bundle.Bundle
	File    *KeptFile
	Devices []identity.DeviceID // the archive users' devices in its epoch
	Absent  []identity.UserID   // the archive users who are absent, or were not sent the epoch's secret

	Key      *envelope.SpareKey     // nil if it is not known any more
	Describe func() ([]byte, error) // returns the epoch's description; nil for a tracker's report
}

// ArchiveKeys is what is known of archive users beyond the end of their certificates.
type ArchiveKeys interface {
	// ArchiveKey returns an archive user's pinned user key, unless it is revoked or replaced.
	ArchiveKey(identity.UserID) (identity.PublicKey, bool)
	// WasArchiveDevice reports whether that key has certified a device that is not revoked.
	WasArchiveDevice(identity.UserID, identity.DeviceID) bool
	// RefusesWithoutArchive reports whether the policy makes messages wait for an absent archive.
	RefusesWithoutArchive() bool
}

// An ArchiveAbsence describes an archive user whose keys at this node have expired, or soon will.
type ArchiveAbsence struct {
	Absent  bool      // no device has a usable prekey, but ArchiveKeys knows the user's key
	Refuses bool      // Absent, and the policy lets only emergencies go
	Stops   time.Time // when Refuses begins without new keys; zero unless that is within days
}

// A SpareInbox is an ArchiveInbox that opens messages with spare keys.
type SpareInbox interface {
	// OpenWithPrekey is envelope.Keyring.OpenWithPrekey.
	OpenWithPrekey(sealed []byte) ([]byte, error)
	// Describe takes descriptions of epochs, and reports whether it is done with all of them.
	// These and the keys below are encrypted to the device's key or the user's.
	Describe(descriptions [][]byte) (done bool, err error)
	// OpenWithKeys is Open with the spare keys of some of the messages.
	OpenWithKeys(ctx context.Context, carrier bundle.ID, messages []bundle.Bundle, keys map[bundle.ID][]byte) error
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
	CopyUnreadable                  // it has arrived, and only a spare key can open it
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
