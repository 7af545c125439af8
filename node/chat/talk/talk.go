// Package talk implements actions on existing messages. Remarks (edits, reactions,
// acknowledgements) go to other users, and marks (mute, pin, block, decline, star,
// delete) to the user's own devices. Both converge in any order of arrival.
//
// Start with [Remarks] and [Marks], which [New] creates. mesh/envelope/ENVELOPE.md, section 14,
// has the rules.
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

// Rows holds callbacks into package delivery, which imports this package.
type Rows struct {
	Show   func(*history.Record) // notifies clients that a message has changed
	Tell   func(chat.Update)     // sends clients any other update
	Erase  func(*history.Tx, *history.Record)
	Recall func(context.Context, *history.Record) error
}

// base holds the dependencies that Remarks and Marks share. The session's lock guards it.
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

// New returns the remarks and marks of a user. rows must be filled in before they are used.
func New(own history.Owner, below epochs.Parts, rs *rooms.Rooms, rows *Rows) (*Remarks, *Marks) {
	b := base{Owner: own, hist: below.Hist, recs: below.Recs, people: below.People, board: below.Board, arch: below.Arch, epochs: below.Epochs, rooms: rs, rows: rows}
	marks := &Marks{base: b, memberships: map[identity.Conversation]membership{}}
	return &Remarks{base: b, marks: marks, stamps: below.Stamps}, marks
}

// Old reports whether user u can be written to, but has a device that does not support the
// given content type.
func (b base) Old(u identity.UserID, kind envelope.Type) bool {
	return !b.Cfg.Roster.Understands(u, uint64(kind)) && b.epochs.Reachable(identity.With(u))
}

// OldArchive reports whether an archive user's release would ignore a content type.
func (b base) OldArchive(kind envelope.Type) bool {
	for _, r := range b.arch.State.Readers {
		if b.Old(r.User, kind) {
			return true
		}
	}
	return false
}

// Author returns the user who wrote a message.
func (b base) Author(r *history.Record) identity.UserID {
	if r.Out {
		return b.User
	}
	return r.By()
}
