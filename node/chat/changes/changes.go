// Package changes implements delta transfer: of a file that was sent to the same
// conversation before, only the differences travel. The sender also keeps the full file,
// and sends it to all recipients if one cannot apply the delta. A recipient rebuilds the
// full file and stores it as its own blob, so no version depends on an earlier one.
// mesh/envelope/FOLDERS.md has the format.
package changes

import (
	"context"
	"io"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/content"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Around is what the rest of a session does for changes.
type Around struct {
	// Write seals a file into the store. It needs no lock.
	Write func(ctx context.Context, d chat.FileDraft, r io.Reader) (body []byte, root blob.Root, err error)
	// Pin and Unpin keep the leaves of a row's Root, and let them go.
	Pin, Unpin func(t *history.Tx, r *history.Record)
	// Check looks whether a file is complete, and Checked notes that it is.
	Check   func(id chat.MessageID)
	Checked func(ctx context.Context, id chat.MessageID, fault error)
	// Withheld names the group whose policy keeps a row from its user.
	Withheld func(r *history.Record) string
	// Reseal sends a message anew.
	Reseal func(ctx context.Context, r *history.Record) error
	// Advance goes on with a message that has waited.
	Advance func(ctx context.Context, r *history.Record) error
	// Run does work beside the session; false if it cannot now.
	Run func(do func(ctx context.Context)) bool
	// Locked is how such work returns: see Changes.Locked.
	Locked func(do func())
}

// Changes are one user's. Methods need the session's lock unless they say otherwise.
type Changes struct {
	history.Owner
	hist   *history.History
	recs   *history.Records
	epochs *epochs.Epochs
	people *epochs.People
	arch   *epochs.Archive
	around Around

	building   map[chat.MessageID]bool
	converting map[chat.MessageID]bool // see FitSuite
	converter  chan struct{}           // held by the conversion that runs
	// Locked does something under the session's lock, unless the user is locked.
	Locked func(do func())
}

// New makes the changes of a session.
func New(own history.Owner, below epochs.Parts, around Around) *Changes {
	return &Changes{
		Owner: own, hist: below.Hist, recs: below.Recs, epochs: below.Epochs, people: below.People, arch: below.Arch,
		around: around, Locked: around.Locked, building: map[chat.MessageID]bool{},
		converting: map[chat.MessageID]bool{}, converter: make(chan struct{}, 1),
	}
}

// earlier returns the version that changes of r refer to, if they may: a file that the same
// device sent to the same conversation, and that the user could open now.
func (c *Changes) earlier(r *history.Record, sent uint64) (*history.Record, content.File) {
	b, err := c.hist.Known(r.From, sent)
	if err != nil || b == nil || b.To() != r.To() || !c.usable(b) {
		return nil, content.File{}
	}
	f, err := content.ParseFile(b.File.Readable())
	if err != nil || f.Changes != nil {
		return nil, content.File{}
	}
	return b, f
}

func (c *Changes) usable(b *history.Record) bool {
	return b.Type == chat.TypeFile && b.File != nil && b.File.Done && b.Burn == 0 && c.Elapsed() < b.Over() && c.around.Withheld(b) == ""
}

// View adds to the description of a row's file what its changes mean.
func View(v chat.File, r *history.Record) chat.File {
	if !r.File.IsChanges() || r.Arch != nil {
		return v
	}
	f, _ := content.ParseFile(r.File.Body) // it was parsed when it came
	if v.Size = f.Size(); r.File.Lacks {
		v.Total = v.Size // about that much is to come
	} else {
		v.Changes = f.Seal.Blob.Length
	}
	return v
}

// holding is a row as Pin and Unpin need it, for one of its blobs.
func holding(r *history.Record, root blob.Root) *history.Record {
	return &history.Record{Msg: r.Msg, File: &history.FileRecord{Root: root}}
}

// Drop adds to a tx the end of what was kept here for a row with a file.
func (c *Changes) Drop(t *history.Tx, r *history.Record) {
	if r.File.Whole != nil {
		c.around.Unpin(t, holding(r, r.File.WholeRoot))
	}
	if r.File.Lacks {
		c.recs.Set(t, askName(r.Msg), nil)
	}
	if !r.Out || r.Synced || r.Type != chat.TypeFile {
		return
	}
	name := c.versionName(r.To(), r.File.Body)
	if newest, _ := c.hist.FindOrNil(history.NameVersion, name...); newest != nil && newest.Msg == r.Msg {
		t.Add(c.hist.DropName(history.NameVersion, name...))
	}
}
