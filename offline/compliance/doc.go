// Package compliance writes, verifies and searches the archive of a network's messages. Open
// returns a Journal, to which records are appended. Verify checks an archive, and Options.Scan
// searches it.
//
// An archive is a directory. Its journal is one JSON object per line (UTF-8, \n):
//
//	receivedMessages.log                    the file that is being written
//	receivedMessages_20260102T100301.log    rotated files, named by the UTC second of rotation
//	receivedMessages.seals                  the archive user's signatures
//	attachments/attachment_20260102100712044_route.kmz
//	logbook/                                the audit log: see Book
//	index/                                  for searches; may be deleted
//
// Records use the published format of an existing compliance service, so that tools for that
// format can read them. Keys are in alphabetical order and are omitted where they do not apply.
// All of Outrider's additions are under the key x_outrider.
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
// Under x_outrider, every record has its sequence number and the SHA-256 of the previous line.
// This hash chain continues across files, and lets Verify detect changed and missing records.
// The archive user, who receives a copy of every message, signs the last record, so that nobody
// else can rebuild the chain. A record is never split across files, and is on disk (fsync) when
// Append returns.
//
// A signature is a JSON object in a line of its own:
//
//	{"archive": {...}, "user", "key", "signer", "voucher", "sig"}
//
// archive is a Statement; sig is signer's signature of its bytes, and voucher is the
// archive user's signature of user and signer. Both are Ed25519, in the domains
// archive-seal and archive-signer of mesh/identity.
//
// A power cut can leave the last line incomplete. That record was never acknowledged, so Open
// removes it and the archiver appends it again. Append recognises recent records by their
// message id and does not write them twice.
//
// The package does not depend on chat or the mesh. Package node/archive converts messages into
// records.
package compliance

import "errors"

// Defaults, limits and file names.
const (
	DefaultPrefix   = "receivedMessages"
	DefaultMaxBytes = 1_073_741_824 // size at which a journal file is rotated, as in other writers of the format
	MinMaxBytes     = 4096
	MaxRecord       = 1 << 20  // bytes of a line; readers refuse longer ones
	MaxName         = 255      // bytes of a file's name
	recentBytes     = 32 << 20 // bytes of the newest records that Open reads to detect duplicates after a crash
	attachmentsDir  = "attachments"
	attachTemp      = ".part-"  // name prefix of an attachment that is being written
	pruneTemp       = ".prune-" // name prefix of a journal file that Prune is rewriting
)

// Errors that callers tell apart.
var (
	// ErrMalformed means that a record or signature does not follow the format.
	ErrMalformed = errors.New("malformed record")
	// ErrNoFolder means that the directory does not exist. It is not created automatically,
	// because its disk may just be unmounted.
	ErrNoFolder = errors.New("the archive directory does not exist")
	// ErrOtherMount means that the default attachments directory is on a different file system
	// from the journal. Setting Options.Attachments allows that.
	ErrOtherMount = errors.New("the attachments are on another file system")
	// ErrElsewhere means that the attachments are in a directory that Options does not name.
	ErrElsewhere = errors.New("the attachments directory must be specified")
	// ErrBusy means that another process has the archive open for writing.
	ErrBusy = errors.New("another program writes this archive")
	// ErrDamaged means that the end of the journal is corrupt.
	ErrDamaged = errors.New("the journal is damaged")
	// ErrFull means that the disk is full or its quota is exhausted.
	ErrFull = errors.New("the disk of the archive is full")
)
