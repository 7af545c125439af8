package epochs

import (
	"time"

	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A Board says whether this device may still write: another board may have been
// restored from its copy.
type Board struct {
	history.Owner
	recs *history.Records

	Back BackRecord
}

// A BackRecord is what a device knows of copies of itself.
type BackRecord struct {
	Folder  int64  `cbor:"1,keyasint,omitempty"` // ms: the restore of the folder that was seen to
	At      uint32 `cbor:"2,keyasint,omitempty"` // this device's last start, as prekey.RestoredAt has it
	Retired uint32 `cbor:"3,keyasint,omitempty"` // the restore of the board that goes on for this one
	Redo    bool   `cbor:"4,keyasint,omitempty"` // what is on its way is still to be sealed again
	Old     int64  `cbor:"5,keyasint,omitempty"` // ms: when the board that this one goes on for turned up
	Began   int64  `cbor:"6,keyasint,omitempty"` // ms: when this device started over last
	Elapsed int64  `cbor:"7,keyasint,omitempty"` // the same in s of Clock.Elapsed
}

const (
	RecBack      = "back/self"   // backRecord
	RecBackAsked = "back/asked/" // + conversation: at which restore they were asked to give again
	recBackHeard = "back/heard/" // + conversation, in groups with the person: at which restore they had told all they knew
	RecBackGiven = "back/given/" // + device, in groups with the group: which restore of theirs was seen to
	RecBackSeen  = "back/seen/"  // + the same: which restore of theirs was noticed
	RecReused    = "back/reused/"
)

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

// HeardName is the name of the record that somebody has told this device all there was
// to give again in a conversation.
func HeardName(in identity.Conversation, by identity.UserID) string {
	if in.Kind == identity.Direct {
		return recBackHeard + history.RecordName(in)
	}
	return recBackHeard + history.RecordName(in) + "/" + by.String()
}

// MayWrite refuses what only the board that goes on may do.
func (bd *Board) MayWrite() error {
	if bd.Back.Retired > 0 {
		return &chat.ReplacedError{Since: prekey.RestoreTime(bd.Back.Retired)}
	}
	return nil
}

// doubtful is how long a message that burns waits for its author's word.
const doubtful = 24 * time.Hour

// Doubts tells whether a message that came with a copy may have burned since:
// it burns once read, and was not when the copy was made. It is not shown before
// its author has said so. One who does not answer, because the board is gone or
// runs the first release, holds it back for a day: it may never have been read.
func (bd *Board) Doubts(r *history.Record) bool {
	if bd.Back.Began == 0 || r.Out || r.Read || r.Gone || r.Burn == 0 || r.GotMS >= bd.Back.Began {
		return false
	}
	var heard uint32
	bd.recs.Read(HeardName(r.To(), r.By()), &heard)
	return heard < bd.Back.At && bd.Elapsed()-bd.Back.Elapsed < int64(doubtful/time.Second)
}
