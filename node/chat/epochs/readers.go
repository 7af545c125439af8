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

// An Archive tracks the network's archive users ("readers"), who must get a copy of every
// message. It also lists the bundles that were refused under the archive rules.
type Archive struct {
	history.Owner
	recs *history.Records

	State      archiveState
	refusing   []identity.UserID     // the other members of the most recently refused epoch (period of one key)
	TurnedAway map[bundle.ID]refusal // bundles refused under the archive rules
}

// RecArchive is the record that stores Archive.State.
const RecArchive = "archive"

// archiveState lists the archive users known to this device. Each has the earliest designation
// time that any policy gave.
type archiveState struct {
	Readers []readerRecord    `cbor:"1,keyasint,omitempty"`
	Past    []identity.UserID `cbor:"2,keyasint,omitempty"` // former archive users; at most maxPastReaders
}

type readerRecord struct {
	User  identity.UserID `cbor:"1,keyasint"`
	Since int64           `cbor:"2,keyasint"` // when the user was designated, in Unix ms
	At    int64           `cbor:"3,keyasint"` // when this device learnt of it, in seconds of Clock.Elapsed
}

const maxPastReaders = 64

// Reasons for refusing an epoch or message under the archive rules. A refused bundle is
// normally kept and retried.
var (
	ErrUnarchived    = errors.New("chat: encrypted without the archive user that the network's policy names")
	ErrUnknownReader = errors.New("chat: encrypted for an archive user that no policy known here names")
	ErrReaderSends   = errors.New("chat: from an archive user, who may not send")
)

// Load reads the stored state and updates it from the current policy.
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
	// A full disk is not an error here, because the next Load reads the policy again.
	if err != nil && !errors.Is(err, chat.ErrFull) {
		return fmt.Errorf("note who archives: %w", err)
	}
	ar.State = *next
	return nil
}

// Hear returns the state that follows from the current policy, or nil if it equals State. The
// caller stores it.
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
	// If disk damage has destroyed policies, the list of archive users may be incomplete, so
	// nobody is dropped from it.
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

// Reader returns u's entry if u is an archive user, otherwise nil.
func (ar *Archive) Reader(u identity.UserID) *readerRecord {
	for i := range ar.State.Readers {
		if ar.State.Readers[i].User == u {
			return &ar.State.Readers[i]
		}
	}
	return nil
}

// Archives reports whether this session's user is an archive user.
func (ar *Archive) Archives() bool { return ar.Reader(ar.User) != nil }

// HasArchived reports whether this session's user is or was an archive user.
func (ar *Archive) HasArchived() bool {
	return ar.Archives() || slices.Contains(ar.State.Past, ar.User)
}

// LacksReader reports whether the given members lack an archive user who was already designated
// at sentMS.
func (ar *Archive) LacksReader(members []envelope.Member, sentMS int64) bool {
	return slices.ContainsFunc(ar.State.Readers, func(r readerRecord) bool {
		return sentMS >= r.Since && !ar.hasReader(members, r.User)
	})
}

// hasReader reports whether the given members include a device of the archive user, flagged as
// such. The device must be known to belong to that user, so that an invented one does not
// count. It may have expired, or be the user's placeholder.
func (ar *Archive) hasReader(members []envelope.Member, reader identity.UserID) bool {
	return slices.ContainsFunc(members, func(m envelope.Member) bool {
		if m.User != reader || m.Flags&envelope.MemberCompliance == 0 {
			return false
		}
		if m.Device == ar.Device || ar.isPlaceholder(m) {
			return true
		}
		if d, ok := ar.Cfg.Roster.Device(m.Device); ok {
			return d.User == reader
		}
		return ar.Cfg.ArchiveKeys != nil && ar.Cfg.ArchiveKeys.WasArchiveDevice(reader, m.Device)
	})
}

// Permit checks the members of an epoch that another device started against the archive rules.
// The time argument is the epoch's start by the issuer's clock.
//
// An epoch may lack an archive user if it began before that user was designated. The issuer
// could lie about the start. Such an epoch is therefore accepted only for Config.MaxDelay after
// this device learnt of the archive user, which is as long as honest bundles can be in transit.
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
	predatesArchive := len(ar.State.Readers) > 0 && !slices.ContainsFunc(ar.State.Readers, func(r readerRecord) bool { return sentMS >= r.Since })
	for _, m := range members {
		known := m.Flags&envelope.MemberCompliance == 0 || m.User == ar.User || ar.Reader(m.User) != nil || slices.Contains(ar.State.Past, m.User) || ar.isFederatedArchive(m.User)
		if !known && !predatesArchive {
			return ar.Refused(ErrUnknownReader, members)
		}
	}
	return nil
}

// A refusal is the reason why a bundle waits under the archive rules.
type refusal struct {
	Why  error
	From []identity.UserID // the other members of its epoch
}

// Refused remembers the given members, other than this user, for the next NoteRefused, and
// returns err.
func (ar *Archive) Refused(err error, members []envelope.Member) error {
	ar.refusing = nil
	for _, m := range members {
		if m.User != ar.User && m.Flags&envelope.MemberCompliance == 0 && !slices.Contains(ar.refusing, m.User) {
			ar.refusing = append(ar.refusing, m.User)
		}
	}
	return err
}

// NoteRefused records the bundle that was just refused, for display.
func (ar *Archive) NoteRefused(id bundle.ID, why error) {
	if len(ar.TurnedAway) < chat.MaxPending {
		ar.TurnedAway[id] = refusal{why, ar.refusing}
	}
}

// LetIn forgets the refusals that involve the issuer's user, who has now started a valid epoch.
// Messages that still matter are resent in the new epoch.
func (ar *Archive) LetIn(issuer identity.DeviceID) {
	d, ok := ar.Cfg.Roster.Device(issuer)
	if !ok {
		return
	}
	maps.DeleteFunc(ar.TurnedAway, func(_ bundle.ID, r refusal) bool { return slices.Contains(r.From, d.User) })
}
