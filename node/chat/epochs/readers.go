package epochs

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// An Archive is who archives, as far as is known here, and what was refused for it.
type Archive struct {
	history.Owner
	recs *history.Records

	State      archiveState
	refusing   []identity.UserID     // who else is in what was refused last
	TurnedAway map[bundle.ID]refusal // what was not let in because of the archive
}

// RecArchive names what this user's device knows of the readers.
const RecArchive = "archive"

// archiveState is who archives, as far as this device has heard. The moment of
// a designation is the earliest that was ever heard.
type archiveState struct {
	Readers []readerRecord    `cbor:"1,keyasint,omitempty"`
	Past    []identity.UserID `cbor:"2,keyasint,omitempty"` // were readers; at most maxPastReaders
}

type readerRecord struct {
	User  identity.UserID `cbor:"1,keyasint"`
	Since int64           `cbor:"2,keyasint"` // ms since 1970
	At    int64           `cbor:"3,keyasint"` // s of Clock.Elapsed when it was heard here
}

const maxPastReaders = 64

// Errors of judgement. What they refuse waits.
var (
	ErrUnarchived    = errors.New("chat: encrypted without the archive user that the network's policy names")
	ErrUnknownReader = errors.New("chat: encrypted for an archive user that no policy known here names")
	ErrReaderSends   = errors.New("chat: from an archive user, who may not send")
)

// Load reads what was known and takes in what is known now.
func (ar *Archive) Load() error {
	ar.recs.Read(RecArchive, &ar.State)
	next := ar.Hear()
	if next == nil {
		return nil
	}
	b, err := identity.Marshal(*next)
	if err == nil {
		err = ar.recs.PutRecord(RecArchive, b)
	}
	if err != nil && !errors.Is(err, chat.ErrFull) { // what a full disk does not take is heard again
		return fmt.Errorf("note who archives: %w", err)
	}
	ar.State = *next
	return nil
}

// Hear compares with the policy; nil if nothing has changed.
func (ar *Archive) Hear() *archiveState {
	if ar.Cfg.Archive == nil {
		return nil
	}
	next := archiveState{Past: slices.Clone(ar.State.Past)}
	for _, r := range ar.Cfg.Archive.Readers() {
		rec := readerRecord{User: r.User, Since: r.Since.UnixMilli(), At: ar.Elapsed()}
		if old := ar.Reader(r.User); old != nil {
			rec.Since, rec.At = min(rec.Since, old.Since), old.At
		}
		next.Readers = append(next.Readers, rec)
	}
	if ar.Cfg.Archive.Lost() {
		for _, old := range ar.State.Readers {
			if !slices.ContainsFunc(next.Readers, func(r readerRecord) bool { return r.User == old.User }) {
				next.Readers = append(next.Readers, old)
			}
		}
	}
	for _, old := range ar.State.Readers {
		gone := !slices.ContainsFunc(next.Readers, func(r readerRecord) bool { return r.User == old.User })
		if gone && !slices.Contains(next.Past, old.User) {
			next.Past = append(next.Past, old.User)
		}
	}
	next.Past = next.Past[max(0, len(next.Past)-maxPastReaders):]
	if slices.Equal(next.Readers, ar.State.Readers) && slices.Equal(next.Past, ar.State.Past) {
		return nil
	}
	return &next
}

func (ar *Archive) Reader(u identity.UserID) *readerRecord {
	for i := range ar.State.Readers {
		if ar.State.Readers[i].User == u {
			return &ar.State.Readers[i]
		}
	}
	return nil
}

// Archives tells whether this session's user is a reader.
func (ar *Archive) Archives() bool { return ar.Reader(ar.User) != nil }

// LacksReader tells whether a roster lacks a reader whom something said at a
// moment needs.
func (ar *Archive) LacksReader(members []envelope.Member, sentMS int64) bool {
	return slices.ContainsFunc(ar.State.Readers, func(r readerRecord) bool {
		return sentMS >= r.Since && !ar.hasReader(members, r.User)
	})
}

// hasReader tells whether a device of the reader is a flagged member. The
// device must be known as the reader's: a made-up one reads nothing.
func (ar *Archive) hasReader(members []envelope.Member, reader identity.UserID) bool {
	return slices.ContainsFunc(members, func(m envelope.Member) bool {
		if m.User != reader || m.Flags&envelope.MemberCompliance == 0 {
			return false
		}
		if m.Device == ar.Device {
			return true
		}
		d, ok := ar.Cfg.Roster.Device(m.Device)
		return ok && d.User == reader
	})
}

// Permit judges the roster of an epoch that somebody else started; sent is by
// its issuer's clock. An epoch may lack a reader if it began before the reader
// was named; a claim to that is believed for as long as honest mail of that
// time can be on its way.
func (ar *Archive) Permit(members []envelope.Member, sent uint64) error {
	sentMS := int64(min(sent, 1<<62))
	for _, r := range ar.State.Readers {
		if slices.ContainsFunc(members, func(m envelope.Member) bool { return m.User == r.User && m.Flags&envelope.MemberCompliance == 0 }) {
			return ErrReaderSends
		}
		late := ar.Elapsed()-r.At > int64(ar.Cfg.MaxDelay/time.Second)
		if !ar.hasReader(members, r.User) && (sentMS >= r.Since || late) {
			return ar.Refused(ErrUnarchived, members)
		}
	}
	before := len(ar.State.Readers) > 0 && !slices.ContainsFunc(ar.State.Readers, func(r readerRecord) bool { return sentMS >= r.Since })
	for _, m := range members {
		known := m.Flags&envelope.MemberCompliance == 0 || m.User == ar.User || ar.Reader(m.User) != nil || slices.Contains(ar.State.Past, m.User) || ar.readsAbroad(m.User)
		if !known && !before {
			return ar.Refused(ErrUnknownReader, members)
		}
	}
	return nil
}

// A refusal is a bundle that waits because of the archive.
type refusal struct {
	Why  error
	From []identity.UserID // who else is in it
}

// Refused keeps in mind who the others are, for NoteRefused.
func (ar *Archive) Refused(err error, members []envelope.Member) error {
	ar.refusing = nil
	for _, m := range members {
		if m.User != ar.User && m.Flags&envelope.MemberCompliance == 0 && !slices.Contains(ar.refusing, m.User) {
			ar.refusing = append(ar.refusing, m.User)
		}
	}
	return err
}

// NoteRefused remembers for people what was just refused.
func (ar *Archive) NoteRefused(id bundle.ID, why error) {
	if len(ar.TurnedAway) < chat.MaxPending {
		ar.TurnedAway[id] = refusal{why, ar.refusing}
	}
}

// LetIn forgets the refusals of a user who has begun an epoch as it should be:
// what counts comes in that.
func (ar *Archive) LetIn(issuer identity.DeviceID) {
	d, ok := ar.Cfg.Roster.Device(issuer)
	if !ok {
		return
	}
	maps.DeleteFunc(ar.TurnedAway, func(_ bundle.ID, r refusal) bool { return slices.Contains(r.From, d.User) })
}
