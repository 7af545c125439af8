// Package compliance writes and reads the archive of a network's messages.
//
// An archive is a directory. Its journal is one JSON object per line (UTF-8, \n):
//
//	receivedMessages.log                    what is being written
//	receivedMessages_20260102T100301.log    full files, by the UTC second they were closed
//	receivedMessages.seals                  the archive user's signatures
//	attachments/attachment_20260102100712044_route.kmz
//	logbook/                                the audit log: see Book
//	index/                                  for searches; may be deleted
//
// The records are those of the compliance service that archives already read, with
// the keys in alphabetical order and missing where they do not apply. What
// Outrider adds stands below the one key x_outrider.
//
// msg_ts is the sender's timestamp if the node's clock is trusted and that timestamp is
// within an hour of the arrival time minus the bundle's age. It is never later than the
// arrival. The field clock then names the source of trust: ntp if the kernel reports a
// synchronised clock (NTP or a GPS daemon; gnss is never written), or peer if the clock
// agrees with a time that an admin signed. Otherwise msg_ts is the arrival time minus the
// age, clock is unsynced, and sent holds the sender's timestamp.
//
// A call has a start and an end record, both from one message that the caller sends when
// the call ends. The start time is the end time minus the duration that the caller
// measured. The start record has the hashes of the sender's and the receiver's name, in
// that order, from which an export builds its map of participants. DESIGN.md lists what
// is not recorded.
//
// Below x_outrider every record carries its number and the SHA-256 of the line before it,
// across files: a change, a gap and a removal can be seen (Verify). The archive user's key
// signs the end, so that nobody can rebuild the chain. A record is never split, and is on
// disk (fsync) when Append returns.
//
// A signature is a JSON object in a line of its own:
//
//	{"archive": {...}, "user", "key", "signer", "voucher", "sig"}
//
// archive is a Statement; sig is signer's signature of its bytes, and voucher is the
// archive user's signature of user and signer. Both are Ed25519, in the domains
// archive-seal and archive-signer of mesh/identity.
//
// A power cut can tear the last line. It was never acknowledged, so Open removes it, and
// whoever reads the queue writes it again. Records that the archive has are known by their
// message id, so that none is written twice.
//
// The package knows nothing of chat or the mesh: node translates.
package compliance

import "errors"

// What the format and this program fix.
const (
	DefaultPrefix   = "receivedMessages"
	DefaultMaxBytes = 1_073_741_824 // bytes of a journal file before the next is begun, as other writers of the format do
	MinMaxBytes     = 4096
	MaxRecord       = 1 << 20  // bytes of a line; readers refuse longer ones
	MaxName         = 255      // bytes of a file's name
	recallBytes     = 32 << 20 // of the newest records: what Open looks through for records written before a crash
	attachments     = "attachments"
	attachTemp      = ".part-"  // begins the names of files that are being written
	pruneTemp       = ".prune-" // the same
)

// Errors that callers tell apart.
var (
	// ErrMalformed: the line is no record of the format.
	ErrMalformed = errors.New("malformed record")
	// ErrNoFolder: the folder is not there. It is not made unasked: its disk
	// may only be unmounted.
	ErrNoFolder = errors.New("the archive directory does not exist")
	// ErrOtherMount: the attachments would lie on another file system than
	// the journal, and nobody said so.
	ErrOtherMount = errors.New("the attachments are on another file system")
	// ErrElsewhere: the copies of files lie in a folder that was not named.
	ErrElsewhere = errors.New("the attachments directory must be specified")
	// ErrBusy: another program writes this archive.
	ErrBusy = errors.New("another program writes this archive")
	// ErrDamaged: the end of the journal is not what was written.
	ErrDamaged = errors.New("the journal is damaged")
	// ErrFull: the disk has no room.
	ErrFull = errors.New("the disk of the archive is full")
)
