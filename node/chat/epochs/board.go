package epochs

import (
	"time"

	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A Board holds the restore state of the machine that this device runs on. Here a device is a
// user's keys, and a machine is the hardware that holds them. A restore from a backup can put
// the same device on a second machine. The Board decides whether the device may still send:
// sending stops for good when another machine has been restored from this machine's backup.
type Board struct {
	history.Owner
	recs *history.Records

	Back BackRecord
}

// A BackRecord is a device's stored state about restores from backups.
type BackRecord struct {
	Folder  int64  `cbor:"1,keyasint,omitempty"` // time of the last handled restore of the data directory, in Unix ms
	At      uint32 `cbor:"2,keyasint,omitempty"` // number of this device's last restore, as prekey.RestoredAt returns it
	Retired uint32 `cbor:"3,keyasint,omitempty"` // number of the restore that replaced this machine; 0 if none
	Redo    bool   `cbor:"4,keyasint,omitempty"` // undelivered messages have yet to be re-encrypted
	Old     int64  `cbor:"5,keyasint,omitempty"` // when the machine that this one replaced reappeared, in Unix ms
	Began   int64  `cbor:"6,keyasint,omitempty"` // when this device last reset its keys after a restore, in Unix ms
	Elapsed int64  `cbor:"7,keyasint,omitempty"` // the same moment as Began, in seconds of Clock.Elapsed
}

// Names and name prefixes of the records about restores.
const (
	RecBack      = "back/self"    // the BackRecord
	RecBackAsked = "back/asked/"  // + conversation: the number of this device's restore for which resending was requested
	recBackHeard = "back/heard/"  // + conversation (and user, in groups): the number of this device's restore for which resending is complete
	RecBackGiven = "back/given/"  // + device (and group): that device's last restore that this device has answered
	RecBackSeen  = "back/seen/"   // + device (and group): that device's last restore that this device has noticed
	RecReused    = "back/reused/" // + epoch: reused chain indexes that have yet to be reported

	RecBackRechecked = "back/rechecked/" // + device: the number of this device's restore after which that author has compared all messages
)

// Save applies the given function to a copy of Back, stores the copy, and on success makes it
// current.
func (bd *Board) Save(change func(*BackRecord)) error {
	next := bd.Back
	change(&next)
	b, err := identity.Marshal(next)
	if err == nil {
		err = bd.recs.PutRecord(RecBack, b)
	}
	if err == nil {
		bd.Back = next
	}
	return err
}

// HeardName names the record that a user has finished resending a conversation's messages to
// this restored device.
func HeardName(in identity.Conversation, by identity.UserID) string {
	if in.Kind == identity.Direct {
		return recBackHeard + history.RecordName(in)
	}
	return recBackHeard + history.RecordName(in) + "/" + by.String()
}

// MayWrite returns a ReplacedError if this machine was replaced by a restored one.
func (bd *Board) MayWrite() error {
	if bd.Back.Retired > 0 {
		return &chat.ReplacedError{Since: prekey.RestoreTime(bd.Back.Retired)}
	}
	return nil
}

// doubtTimeout is how long a restored burn-after-reading message stays hidden without an answer
// from its author.
const doubtTimeout = 24 * time.Hour

// Doubts reports whether message r must stay hidden after a restore. That applies to a
// burn-after-reading message that was unread in the backup, because it may have been read and
// erased since. The message is shown when its author has answered the resend request without
// recalling it.
//
// An author whose machine is gone or runs release 1 never answers. The message may never have
// been read, so after a day it is shown even without an answer.
func (bd *Board) Doubts(r *history.Record) bool {
	if bd.Back.Began == 0 || r.Out || r.Read || r.Gone || r.Burn == 0 || r.GotMS >= bd.Back.Began {
		return false
	}
	var heard, rechecked uint32
	bd.recs.Read(RecBackRechecked+r.From.String(), &rechecked)
	bd.recs.Read(HeardName(r.To(), r.By()), &heard)
	return max(heard, rechecked) < bd.Back.At && bd.Elapsed()-bd.Back.Elapsed < int64(doubtTimeout/time.Second)
}
