package delivery

import (
	"context"

	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
)

// Names of release 2: see node/COMPATIBILITY.md.

// New leaves Screens.View, Screens.Row, Files.Checked and Changes.Locked for the caller to set.
//
// Deprecated: use [Build].
func New(own history.Owner, below epochs.Parts, pins *Pins, jobs *Jobs) Parts {
	u := Build(own, below, Deps{Pins: pins, Jobs: jobs})
	below.People.Rooms = u.Rooms
	return u
}

// Deprecated: use Parts.Confirmations.
func (ib *inbox) NoteRead(ctx context.Context, r *history.Record) error {
	return ib.confirmations.NoteRead(ctx, r)
}

// Deprecated: use Parts.Recalls.
func (ib *inbox) ForgetRecalls() error { return ib.recalls.ForgetRecalls() }
