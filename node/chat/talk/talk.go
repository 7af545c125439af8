// Package talk implements actions on existing messages. Remarks (edits, reactions,
// acknowledgements) go to other users, and marks (mute, pin, block, decline, star,
// delete) to the user's own devices. Both converge in any order of arrival.
//
// mesh/envelope/ENVELOPE.md, section 14, has the rules.
package talk

import (
	"context"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
)

// Rows is what only package delivery can do with a row.
type Rows struct {
	Show   func(*history.Record)
	Tell   func(chat.Update)
	Erase  func(*history.Tx, *history.Record)
	Recall func(context.Context, *history.Record) error
}

// base is what remarks and marks stand on. The session's lock guards it.
type base struct {
	history.Owner
	hist   *history.History
	recs   *history.Records
	people *epochs.People
	board  *epochs.Board
	arch   *epochs.Archive
	epochs *epochs.Epochs
	rooms  *rooms.Rooms
	rows   *Rows
}

// New returns the remarks and marks of a user. rows is filled before they are used.
func New(own history.Owner, below epochs.Parts, rs *rooms.Rooms, rows *Rows) (*Remarks, *Marks) {
	b := base{Owner: own, hist: below.Hist, recs: below.Recs, people: below.People, board: below.Board, arch: below.Arch, epochs: below.Epochs, rooms: rs, rows: rows}
	marks := &Marks{base: b, entries: map[identity.Conversation]entry{}}
	return &Remarks{base: b, marks: marks}, marks
}

// Old tells whether somebody can be written to, and has a device that does not
// understand a kind of content.
func (b base) Old(u identity.UserID, kind envelope.Type) bool {
	return !b.Cfg.Roster.Understands(u, uint64(kind)) && b.epochs.Reachable(identity.With(u))
}

// OldArchive tells whether a reader of the archive would pass over a kind of content.
func (b base) OldArchive(kind envelope.Type) bool {
	for _, r := range b.arch.State.Readers {
		if b.Old(r.User, kind) {
			return true
		}
	}
	return false
}

// Author is who wrote a message.
func (b base) Author(r *history.Record) identity.UserID {
	if r.Out {
		return b.User
	}
	return r.By()
}
